import { clientOf, expectEqual, type Setting } from "./scenario.ts";

/** A worker that ends leaves its position to the next one, and gives its lease back. */
export async function workersTakeTurns(setting: Setting): Promise<void> {
  const log = clientOf(setting).log("scenario-turns");
  for (const json of [1, 2]) {
    await log.append({ json });
    const done: unknown[] = [];
    for await (const record of log.consume("turns", { follow: false })) done.push(record.json);
    expectEqual(done, [json], "the work");
  }
  const consumers: string[] = [];
  for await (const { name, lease } of log.consumers()) consumers.push(`${name} ${lease}`);
  expectEqual(consumers, ["turns null"], "the consumers");
  await log.consumer("turns").delete();
}
