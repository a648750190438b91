import { isProblem } from "../../../../src/client/errors.ts";
import { clientOf, expectEqual, type Setting } from "./scenario.ts";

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
