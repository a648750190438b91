/**
 * The bills of common loads between two checkpoints. They run in simulated time, because a machine that
 * stalls changes a bill: records pile up and share entries, and alarms and elections add rows.
 * `goals.slow.test.ts` includes checkpoints, and `npm run cost -- --check` bills a real cluster.
 */

import { expect, test } from "vitest";
import { regions } from "../../../scripts/bench/reference/workload.ts";
import { compare, distancesOf, scaled, TOLERANCE } from "../../../scripts/cost/month.ts";
import { CALL_HEADER } from "../../../src/log/limits.ts";
import { appendCommand, createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import { type BilledWork, billedWorkOf, type Workload } from "../../../src/tools/cli/cost.ts";
import { inObject } from "./bare.ts";
import { BilledShard } from "./billed-shard.ts";
import { checkHandled, handler, idAt, type Run, recordOf, runAll } from "./bills/load.ts";
import { tupleOf } from "./bills/past.ts";

interface Load extends Partial<Workload> {
  readonly what: string;
  readonly appendsPerS: number;
  /** The regions of the producers. By default, they are beside the leader. */
  readonly from?: readonly string[];
  readonly hasIds?: boolean;
  readonly createsLogs?: boolean;
  readonly keptRecords?: number;
}

const WARM_UP = 15;
const BILLED = 64;
const shop = { handlers: 1, emitting: 1 };

test.for<Load & { readonly most: number }>([
  { what: "an append to one log", appendsPerS: 10, most: 3 },
  { what: "an append by a new producer", appendsPerS: 10, hasIds: true, most: 3 },
  { what: "an append to one of ten logs", appendsPerS: 10, logs: 10, most: 3 },
  { what: "a log's only append", appendsPerS: 10, logs: 100, most: 3 },
  { what: "an append that creates its log", appendsPerS: 10, logs: 100, createsLogs: true, most: 3 },
  { what: "an order with its invoice", appendsPerS: 5, ...shop, most: 8 },
  { what: "a lone order with its invoice", appendsPerS: 0.4, ...shop, most: 15 },
])("$what writes at most $most rows", (load) =>
  inObject(async ({ storage }) => {
    const { rows } = await billOfEach(storage, load);
    expect(rows).toBeGreaterThan(2);
    expect(rows).toBeLessThanOrEqual(load.most);
  }),
);

const calls = { handlers: 1, areCalls: true, hasState: true, setsTimers: true };

// At five appends a second, a shard counts as busy half of the time (`node/shared-cycles.ts`), and a few
// milliseconds decide whether a commit shares a cycle. The model takes the dearer case there.
test.for<Load>([
  { what: "ten logs", appendsPerS: 10, logs: 10 },
  { what: "distant orders that wait", appendsPerS: 4, logs: 40, waitMs: 200, from: regions, ...shop },
  { what: "a busy shard's orders", appendsPerS: 10, logs: 40, from: regions, ...shop },
  { what: "lone orders in one region", appendsPerS: 0.4, nodes: 1, ...shop },
  { what: "retention", appendsPerS: 4, handlers: 1, keptRecords: 10 },
  { what: "calls with state and timers", appendsPerS: 4, logs: 40, ...calls },
])("the cost model is within 10 % of the bill for $what", (terms) =>
  inObject(async ({ storage }) => {
    const places = { nodes: regions.slice(0, terms.nodes), producers: terms.from ?? [regions[0]] };
    const load = { readers: 0, ...terms, ...distancesOf(places) };
    const counted = scaled(await billOfEach(storage, load), load.appendsPerS);
    const { text, off } = compare(billedWorkOf(load), counted, load);
    expect(Math.abs(off), text).toBeLessThanOrEqual(TOLERANCE);
  }),
);

/** The mean bill of an append. The load is running at both ends of the bill, as it is all month. */
async function billOfEach(disk: DurableObjectStorage, load: Load): Promise<BilledWork> {
  const { logs = 1, from = [regions[0]], areCalls } = load;
  const shard = await startShard(disk, load);
  const batch = recordOf(1, areCalls ? { headers: [[CALL_HEADER, "h"]] } : {});
  const call = areCalls && { call: { handler: "h", waitMs: 5_000 } };
  const append = async (first: number, count: number): Promise<void> => {
    for (let at = first; at < first + count; at += 1) {
      const producer = load.hasIds
        ? tupleOf(idAt(shard.world.random()))
        : tupleOf("p", Math.floor(at / logs));
      const command = appendCommand(`in/${at % logs}`, batch, { producer, creates: "untyped" });
      shard.ask({ kind: "command", command, ...call }, from[at % from.length]);
      await shard.pass(1_000 / load.appendsPerS);
    }
  };
  await append(0, WARM_UP);
  const bill = await shard.billOf(() => append(WARM_UP, BILLED));
  await shard.rest();
  checkHandled(shard);
  // A young node inserts each row of its Raft log once, and reuses it from then on.
  return scaled({ ...bill, rows: bill.rowsWritten - bill.rowsInserted }, 1 / BILLED);
}

async function startShard(disk: DurableObjectStorage, load: Load): Promise<BilledShard> {
  const { logs = 1, waitMs, keptRecords = null } = load;
  const run: Run = async ({ seq }, { emit, state }) => {
    if (waitMs) await new Promise<void>((resolve) => shard.world.resumeAfter(waitMs, resolve));
    if (load.emitting) emit("out", { json: seq });
    // It is due between two appends, so that it can't fire in the cycle of one by luck.
    if (load.setsTimers) emit("out", { json: seq }, { delay: 1_100 });
    if (load.hasState) (state as { count: number }).count += 1;
  };
  const handlers = load.handlers ? [handler(run, load.hasState ? { state: { count: 0 } } : {})] : [];
  const shard = await BilledShard.start(disk, handlers, load.nodes);
  const settings = { ...defaultSettings, retention: { ...keepAll, records: keptRecords } };
  const creations = Array.from({ length: logs }, (_, at) => createCommand(`in/${at}`, { settings }));
  if (!load.createsLogs) await runAll(shard, creations);
  return shard;
}
