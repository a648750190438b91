/** The command `npm run golden`. It makes the golden files of new format numbers, and changes no others. */

import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GoldenRow } from "../../../../src/base/golden-row.ts";
import { handlerRows } from "../../../../src/handlers/map/golden-rows.ts";
import { goldenRows } from "../../../../src/node/database/golden-rows.ts";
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
import { type Transcript, transcripts } from "./transcripts.ts";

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
  ...(await goldenShard()),
};

const isTranscript = (kind: Kind): kind is Transcript => kind in transcripts;

mkdirSync(pathOf(""), { recursive: true });
for (const kind of Object.keys(names) as Kind[]) {
  if (recordedHashes(kind).length > 0) {
    console.log(`${names[kind]} stays. To change it, raise the number of its format.`);
    continue;
  }
  const content = isTranscript(kind) ? `${(await transcripts[kind]()).join("\n")}\n` : contents[kind];
  writeFileSync(pathOf(names[kind]), content);
  if (kind !== "rows" && kind !== "wire" && !isTranscript(kind))
    writeFileSync(pathOf(decodedName(kind)), `${(await decoders[kind]()).join("\n")}\n`);
  appendFileSync(pathOf(HASHES), `${hashLine(kind)}\n`);
  console.log(`${names[kind]} is new.`);
}
const src = join(import.meta.dirname, "../../../../src");
writeFileSync(join(src, "node/database/golden-bytes.ts"), sourceOf("goldenBytes", goldenRows()));
writeFileSync(join(src, "handlers/map/golden-bytes.ts"), sourceOf("handlerBytes", handlerRows()));
