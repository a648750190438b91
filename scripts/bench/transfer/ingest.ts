/** Compares the cluster's processor time for a body of lines with that for the same records in batches. */

import { Timberline } from "../../../src/client/timberline.ts";
import { formatCount } from "../../../src/wording/text.ts";
import { LOG, recordsPath, withTimberline } from "../cluster.ts";
import { processorUs } from "../processor.ts";
import { batchBodies, jsonAt, postLines } from "./fill.ts";
import { compared, type Row, type Trial } from "./trial.ts";

/** A checkpoint comes about every other time, and must not always fall to the same side. */
const REPEATS = 3;

export function ingest({ directory, rounds, scale }: Trial): Promise<readonly Row[]> {
  const length = 50_000 * scale;
  const lines = Array.from({ length }, (_, seq) => `${jsonAt(seq)}\n`).join("");
  return withTimberline(directory, {}, async ({ url, pid }) => {
    const log = new Timberline({ url }).log(LOG);
    const sending = (path: string, bodies: readonly string[]) => async () => {
      const { tail } = await log.describe();
      const beforeUs = await processorUs([pid()]);
      for (let time = 0; time < REPEATS; time += 1)
        for (const body of bodies) await postLines(new URL(path, url), body);
      const usedUs = (await processorUs([pid()])) - beforeUs;
      const stored = (await log.describe()).tail - tail;
      if (stored !== REPEATS * length) throw new Error(`${path} stored ${stored} records`);
      return usedUs / 1e6 / REPEATS;
    };
    const asLines = sending(`/v1/logs/${LOG}/ingest`, [lines]);
    const inBatches = sending(recordsPath(LOG), [...batchBodies(length)]);
    const figure = `processor time of ingesting ${formatCount(length, "line")} / batches on /records`;
    return [{ figure, goal: "≤ 1.5", ...(await compared(rounds, asLines, inBatches)) }];
  });
}
