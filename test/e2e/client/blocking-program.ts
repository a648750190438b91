/** A program whose jobs block its thread, as `execSync` does. It notes the number of each in a file. */

import { appendFileSync } from "node:fs";
import { Timberline } from "../../../src/client/index.ts";

const [url = "", name = "", file = "", role, jobMs, lease = "30000"] = process.argv.slice(2);
const log = new Timberline({ url }).log(name);
const stop = new AbortController();
const { signal } = stop;
process.on("SIGTERM", () => stop.abort());

function job(seq: number): void {
  appendFileSync(file, `${seq}\n`);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(jobMs));
}

try {
  if (role === "consume")
    for await (const { seq } of log.consume("c", { lease: Number(lease), signal })) job(seq);
  else if (role === "tail") for await (const { seq } of log.tail({ from: 0, signal })) job(seq);
  else {
    const producer = log.producer({ signal });
    for (let seq = 0; seq < 500 && !signal.aborted; seq += 1) {
      job(seq);
      producer.append({ json: seq });
      await producer.ready();
    }
  }
} catch (error) {
  if (!signal.aborted) throw error;
}
