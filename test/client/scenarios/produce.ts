import { isProblem } from "../../../src/client/errors.ts";
import { clientOf, crashLeader, expectEqual, type Setting } from "./scenario.ts";

const count = 10_000;

/**
 * The leader crashes five times while a producer has many batches in flight: each record is there once, in
 * order.
 */
export async function producesWhileLeadersCrash(setting: Setting): Promise<void> {
  const log = clientOf(setting).log("scenario-producer");
  await log.create();
  const producer = log.producer({ batchRecords: 50 });
  const expected = Array.from({ length: count }, (_, i) => i);
  const positions: Promise<{ readonly seq: number }>[] = [];
  for (let begin = 0; begin < count; begin += count / 5) {
    const some = expected.slice(begin, begin + count / 5).map((json) => producer.append({ json }));
    positions.push(...some);
    await some[0];
    await crashLeader(setting);
  }
  await producer.close();
  const seqs = (await Promise.all(positions)).map(({ seq }) => seq);
  expectEqual(seqs, expected, "the positions");
  const stored: unknown[] = [];
  for await (const { json } of log.read()) stored.push(json);
  expectEqual(stored, expected, "the records");
}

/**
 * A program that starts again goes on after the last record that the one before it has stored, and ends that
 * one.
 */
export async function producerGoesOnAfterRestart(setting: Setting): Promise<void> {
  const log = clientOf(setting).log("scenario-restart");
  await log.create();
  const empty = await log.page({ from: { last: 1 } });
  const before = log.producer({ name: "importer", expectedSeq: empty.tail });
  await Promise.all([1, 2, 3].map((json) => before.append({ json })));
  const { tail, records } = await log.page({ from: { last: 1 } });
  const after = log.producer({ name: "importer", expectedSeq: tail });
  await after.append({ json: Number(records[0]?.json) + 1 });
  const late = await before.append({ json: "late" }).catch((error: unknown) => error);
  if (!isProblem(late, "stale-producer-epoch")) throw new Error(`not ended: ${late}`);
  await after.close();
  await before.close().catch(() => {});
  const stored: unknown[] = [];
  for await (const { json } of log.read()) stored.push(json);
  expectEqual(stored, [1, 2, 3, 4], "the records");
}
