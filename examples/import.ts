/**
 * Imports a file into a log of its own, a record for each line. However it is interrupted, start it again: it
 * goes on after the last line that is stored, and no line is there twice.
 *
 *     node examples/import.ts README.md
 */
import { open } from "node:fs/promises";
import { basename } from "node:path";
import { Timberline } from "timberline/client";

const { TIMBERLINE_URL: url = "http://127.0.0.1:8787", TIMBERLINE_TOKEN: token } = process.env;
const [path = "README.md"] = process.argv.slice(2);
const log = new Timberline({ url, token }).log(`files/${basename(path)}`);
await log.create();

/** The lines that are there already. */
const { tail: done } = await log.describe();
// If the run before has not ended, one of the two is refused.
const producer = log.producer({ name: "import", expectedSeq: done });
let count = 0;
for await (const line of (await open(path)).readLines()) {
  count += 1;
  if (count <= done) continue;
  producer.append({ data: line });
  await producer.ready();
}
await producer.close();
console.log(count - done, "lines were missing; now there are", count);
