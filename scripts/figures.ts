/** The command `npm run figures`, which measures the published figures and writes them into the docs. */

import { writeFileSync } from "node:fs";
import { keepFigures, keptFigures } from "./bench/figures.ts";
import { withConditions } from "./figures/conditions.ts";
import { filesOf, root } from "./figures/files.ts";
import { type PartName, parts } from "./figures/parts.ts";
import { parseCommandLine, runProgram, UsageError } from "./options.ts";

const partNames = Object.keys(parts) as PartName[];
const usualParts = partNames.filter((name) => name !== "live-bill");

const USAGE = `Usage: npm run figures -- [options]

Measures the figures of the README and the docs, and writes them and their chart. It takes about half an hour, and needs an idle
machine. Each part is saved in scripts/bench/figures.json as soon as it ends, with its commit, date and machine.
The part live-bill takes another 40 minutes, so it only runs if you name it.

  --only PARTS  Measures only these, and keeps the others: ${partNames.join(", ")}
  --quick       One round instead of five, for throughput and processor time
  --saved       Measures nothing, and writes the pages from the saved results
  --help        Shows this help`;

// An interrupted run stops its servers, and removes their storage.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      only: { type: "string", default: usualParts.join() },
      quick: { type: "boolean", default: false },
      saved: { type: "boolean", default: false },
    },
  });
  const names = values.only.split(",").map(partNamed);
  if (!values.saved) for (const name of names) await measure(name, values.quick ? 1 : 5);
  for (const [path, text] of filesOf(keptFigures())) {
    writeFileSync(new URL(path, root), text);
    console.log(`Wrote ${path}.`);
  }
});

function partNamed(text: string): PartName {
  const name = partNames.find((known) => known === text);
  if (name === undefined) throw new UsageError(`--only knows no "${text}"`);
  return name;
}

/** A part that fails keeps its earlier results, and does not hold up the others. */
async function measure(name: PartName, rounds: number): Promise<void> {
  console.log(`Measuring ${name}`);
  const beganAt = performance.now();
  try {
    const part = await withConditions<object>(() => parts[name](rounds));
    keepFigures({ ...keptFigures(), [name]: part });
    const seconds = Math.round((performance.now() - beganAt) / 1_000);
    console.log(
      `Saved ${name} after ${seconds} s.${part.conditions.wasBusy ? " The machine was busy." : ""}`,
    );
  } catch (error) {
    console.error(`Could not measure ${name}:`, error);
    process.exitCode = 1;
  }
}
