/** The command `npm run golden`. It makes the golden files of new format numbers, and changes no others. */

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GoldenRow } from "../../../src/base/golden-row.ts";
import { handlerRows } from "../../../src/handlers/map/golden-rows.ts";
import { goldenRows } from "../../../src/node/database/golden-rows.ts";
import { controlLines } from "./control.ts";
import { decoders } from "./decode.ts";
import {
  base64,
  decodedName,
  HASHES,
  hashLine,
  type Kind,
  linesOf,
  names,
  pathOf,
  recordedHashes,
} from "./files.ts";
import { goldenMessages } from "./messages.ts";
import { goldenShard } from "./shard.ts";

const textOf = (rows: Readonly<Record<string, GoldenRow>>): string =>
  Object.entries(rows)
    .map(([name, row]) => `${name} ${base64(row.write())}\n`)
    .join("");

function sourceOf(constant: string, own: Readonly<Record<string, GoldenRow>>): string {
  const rows = linesOf(names.rows).flatMap((line) => {
    const [name = "", bytes = ""] = line.split(" ");
    if (!(name in own)) return [];
    return `  ${name}: \`${bytes.replace(/.{1,100}/g, "\n    $&")}\`,`;
  });
  return [
    "/** The bytes of `golden-rows.ts`, in Base64. `npm run golden` writes this file. */",
    `export const ${constant}: Readonly<Record<string, string>> = {`,
    ...rows,
    "};\n",
  ].join("\n");
}

const contents = {
  rows: textOf({ ...goldenRows(), ...handlerRows() }),
  wire: textOf(goldenMessages),
  control: `${(await controlLines()).join("\n")}\n`,
  ...(await goldenShard()),
};

mkdirSync(pathOf(""), { recursive: true });
for (const kind of Object.keys(names) as Kind[]) {
  if (recordedHashes(kind).length > 0) {
    console.log(`${names[kind]} stays. To change it, raise the number of its format.`);
    continue;
  }
  writeFileSync(pathOf(names[kind]), contents[kind]);
  if (kind !== "rows" && kind !== "wire" && kind !== "control")
    writeFileSync(pathOf(decodedName(kind)), `${(await decoders[kind]()).join("\n")}\n`);
  appendFileSync(pathOf(HASHES), `${hashLine(kind)}\n`);
  console.log(`${names[kind]} is new.`);
}
const src = join(import.meta.dirname, "../../../src");
writeFileSync(join(src, "node/database/golden-bytes.ts"), sourceOf("goldenBytes", goldenRows()));
writeFileSync(join(src, "handlers/map/golden-bytes.ts"), sourceOf("handlerBytes", handlerRows()));
