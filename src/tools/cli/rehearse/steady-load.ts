/**
 * The rehearsal's steady load, which checks that no record is lost or duplicated, and tests the cost model.
 */

import { defaultStoreOptions } from "../../../base/store-options.ts";
import type { LogRecord } from "../../../client/codec.ts";
import { pause } from "../../../client/pause.ts";
import { formatCount, formatDuration, formatRounded } from "../../../wording/text.ts";
import { TRIAL_RECORD_BYTES } from "../../rehearsal/protocol.ts";
import { type BilledWork, billedWorkOf, fullPriceOf } from "../cost.ts";
import { explainError } from "../failure.ts";
import { runAtFixedRate } from "../measure.ts";
import { checkedFinding, type Finding, measuredFinding, type RehearsalPlan, type Trial } from "./trial.ts";

const APPENDS_PER_S = 4;

/** The connections of the two live readers. Node 20 has no WebSocket. */
const transports = ["WebSocket" in globalThis ? "websocket" : "events", "events"] as const;

/** How long the live readers may take to end once the log is closed. */
const READERS_TIMEOUT_MS = 60_000;

export type WrittenRecord = Pick<LogRecord, "seq" | "data">;

export const steadyAppends = ({ time }: RehearsalPlan): number => Math.ceil((APPENDS_PER_S * time) / 1_000);

/**
 * Appends at a steady rate while live readers follow. Then each of them, and a read, must have exactly what
 * was acknowledged.
 */
export async function steadyLoad({ client, time, signal }: Trial): Promise<readonly Finding[]> {
  // The later split does not move this name, so nobody pays for a copy of these records.
  const log = client.log("steady-load");
  await log.create({}, { signal });
  const faults: string[] = [];
  const note = (error: unknown): void => void faults.push(explainError(error));
  const readers = transports.map((via) => {
    const seen: WrittenRecord[] = [];
    return { via, seen, ended: collectRecords(log.tail({ from: 0, via, signal }), seen).catch(note) };
  });
  const acknowledged: WrittenRecord[] = [];
  let sent = 0;
  await runAtFixedRate({ rate: APPENDS_PER_S, seconds: time / 1_000, signal }, () => {
    const data = String(sent++).padStart(TRIAL_RECORD_BYTES, "0");
    return log
      .append({ data }, { signal })
      .then(({ start }) => void acknowledged.push({ seq: start, data }), note);
  });
  await log.close({ signal });
  const late = pause(READERS_TIMEOUT_MS, signal).then(() => note("A live reader did not end with its log."));
  await Promise.race([Promise.all(readers.map(({ ended }) => ended)), late]);
  const stored = { via: "a read", seen: await collectRecords(log.read({ signal })) };
  for (const { via, seen } of [stored, ...readers]) {
    const fault = firstDifference(acknowledged, seen);
    if (fault !== null) faults.push(`By ${via}: ${fault}`);
  }
  const summary =
    `${formatRounded(acknowledged.length)} of ${formatCount(sent, "record")} ` +
    `acknowledged in ${formatDuration(time)}`;
  const rest =
    faults.length === 0
      ? `a read and ${readers.length} live readers have each once, in order`
      : `${formatCount(faults.length, "fault")}: ${[...new Set(faults)].slice(0, 5).join(" ")}`;
  return [checkedFinding("writers and live readers", faults.length === 0, `${summary}; ${rest}`)];
}

export async function collectRecords(
  records: AsyncIterable<WrittenRecord>,
  seen: WrittenRecord[] = [],
): Promise<readonly WrittenRecord[]> {
  for await (const record of records) seen.push(record);
  return seen;
}

/**
 * The first difference between all acknowledged appends of a log and what a reader saw; null if there is
 * none.
 */
export function firstDifference(
  acknowledged: readonly WrittenRecord[],
  seen: readonly WrittenRecord[],
): string | null {
  const stray = seen.findIndex(({ seq }, at) => seq !== at);
  if (stray !== -1) return `record ${seen[stray]?.seq} came in the place of record ${stray}.`;
  const lost = acknowledged.find(({ seq, data }) => seen[seq]?.data !== data);
  if (lost !== undefined) return `record ${lost.seq} was acknowledged, and is missing or has other data.`;
  const extra = seen.length - acknowledged.length;
  return extra === 0 ? null : `${formatCount(extra, "record")} more than acknowledged.`;
}

/** The work of the steady load, by the model of `npm run cost`. */
export function steadyWork({ time, regions }: RehearsalPlan, roundTripMs: number): BilledWork {
  // The live readers come from one place, so they share a node.
  const { requests, rows, activeS } = billedWorkOf({
    appendsPerS: APPENDS_PER_S,
    readers: 1,
    nodes: regions.length,
    roundTripMs,
  });
  const seconds = time / 1_000;
  // A new node also inserts each row of its Raft log, until it can reuse them.
  const inserted = regions.length * Math.min(APPENDS_PER_S * seconds, defaultStoreOptions.replayMax.rows);
  return { requests: requests * seconds, rows: rows * seconds + inserted, activeS: activeS * seconds };
}

/** Compares what the platform counted with the model. */
export function billFindings(billed: BilledWork, model: BilledWork): readonly Finding[] {
  const both = (part: keyof BilledWork): string =>
    `${formatRounded(billed[part])}; the model says ${formatRounded(model[part])}`;
  const price = fullPriceOf(billed);
  const expected = fullPriceOf(model);
  const off = ((expected / price - 1) * 100).toFixed(0);
  return [
    measuredFinding("billed: requests", both("requests")),
    measuredFinding("billed: rows written", both("rows")),
    measuredFinding("billed: active seconds", both("activeS")),
    measuredFinding(
      "billed: price",
      `$${price.toFixed(4)}; the model says $${expected.toFixed(4)}, ${off} % off`,
    ),
  ];
}
