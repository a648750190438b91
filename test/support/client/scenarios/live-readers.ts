import { isProblem } from "../../../../src/client/errors.ts";
import type { TailOptions } from "../../../../src/client/live-reader.ts";
import { clientOf, crashLeader, expectEqual, type Scenario } from "./scenario.ts";

type Via = Pick<TailOptions, "via">;

/** A live reader sees each record once and in order while leaders crash, and ends when the log is closed. */
export function followWhileLeadersCrash(options: Via = {}): Scenario {
  return async (setting) => {
    const log = clientOf(setting).log(`scenario-readers-${options.via}`);
    await log.create();
    const read = async (): Promise<readonly unknown[]> => {
      const seen: unknown[] = [];
      for await (const { json } of log.tail({ from: "earliest", ...options })) seen.push(json);
      return seen;
    };
    const write = async (): Promise<void> => {
      for (let json = 0; json < 60; json++) {
        if (json % 20 === 10) await crashLeader(setting);
        await log.append({ json });
      }
      await log.close();
    };
    const [seen] = await Promise.all([read(), write()]);
    expectEqual(
      seen,
      Array.from({ length: 60 }, (_, i) => i),
      "the records",
    );
  };
}

/** A live reader that waits learns that its log is deleted. A reader that stops leaves nothing behind. */
export function readersEnd(options: Via = {}): Scenario {
  return async (setting) => {
    const log = clientOf(setting).log(`scenario-end-${options.via}`);
    await log.create();
    await log.append([{ json: 1 }, { json: 2 }]);
    for await (const { json } of log.tail({ from: 1, ...options })) {
      expectEqual(json, 2, "the first record");
      break;
    }
    const records = log.tail({ from: { last: 1 }, ...options })[Symbol.asyncIterator]();
    expectEqual((await records.next()).value?.json, 2, "the last record");
    const next = records.next();
    const rest = Promise.allSettled([next, records.next()]);
    await log.append({ json: 3 });
    // A deletion may overtake a record that the reader has not got yet.
    expectEqual((await next).value?.json, 3, "the new record");
    await log.delete();
    const [, end] = await rest;
    if (end.status === "fulfilled" || !isProblem(end.reason, "log-not-found"))
      throw new Error(`another end: ${JSON.stringify(end)}`);
  };
}
