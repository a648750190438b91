/** The billed loads and events besides the shop. Each needs an empty database. */

import { regions } from "../../../../scripts/bench/reference/workload.ts";
import { type CopyPosition, copyStart } from "../../../../src/backup/changes.ts";
import { reportedHandlers } from "../../../../src/handlers/wire/envelope.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { noLimits } from "../../../../src/log/metadata.ts";
import { NEVER } from "../../../../src/log/splits.ts";
import { appendCommand, createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import { identityFor } from "../../../../src/node/tasks/replacer.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { hasPages } from "../../../support/node/database/tables.ts";
import { BilledShard } from "../billed-shard.ts";
import { checkHandled, clientId, DAY_MS, handler, type Run, recordOf, runAll, steadyBill } from "./load.ts";
import { loadPast, type Past, tupleOf } from "./past.ts";
import { Shop } from "./shop.ts";
import type { Bill } from "./world.ts";

const inputs = (length: number): string[] => Array.from({ length }, (_, at) => `in/${at}`);
const record = recordOf({ price: 50 });

/** Appends to logs in turn, from beside the leader. Each has a new id from the client. */
export interface SteadyLoad {
  readonly logs: number;
  readonly everyMs: number;
  /** What a handler does with each record. */
  readonly effect?: "output" | "timer" | "call";
  readonly stateBytes?: number;
  /** How many such appends each log has had before. */
  readonly kept?: number;
}

const effects = {
  output: ({ seq }, { emit }) => emit("out", { json: seq }),
  // It is due between two appends, so that it can't fire in the cycle of one by luck.
  timer: ({ seq }, { emit }) => emit("out", { json: seq }, { delay: 5_050 }),
  call: (_, { state }) => ++(state as { balance: number }).balance,
} satisfies Record<string, Run>;

const ledger = (stateBytes = 0) =>
  handler(effects.call, { state: { balance: 0, notes: "x".repeat(stateBytes) } });

export async function billOfAppend(
  disk: DurableObjectStorage,
  load: SteadyLoad,
  checkpoints: number,
): Promise<Bill> {
  const { logs, everyMs, effect, kept = 0 } = load;
  const isCall = effect === "call";
  const shard = await BilledShard.start(
    disk,
    effect ? [isCall ? ledger(load.stateBytes) : handler(effects[effect])] : [],
  );
  const { now, random } = shard.world;
  const batch = isCall ? recordOf({ price: 50 }, { headers: [[CALL_HEADER, "h"]] }) : record;
  await runAll(
    shard,
    inputs(logs).map((name) => createCommand(name, { batch: record })),
  );
  const pastOf = (name: string, log: number): Past => {
    const times = Array.from({ length: kept }, (_, back) => now() - ((back + 1) * logs - log) * everyMs);
    const producers = times.map((at, back) => ({ id: clientId(at, random()), back, at }));
    return {
      name,
      kept,
      records: batch.records,
      producers,
      ...(isCall && { results: { handler: "h", times } }),
    };
  };
  if (kept > 0) await loadPast(shard, pastsOf(logs, pastOf));
  return steadyBill(shard, checkpoints, (at) => {
    const command = appendCommand(`in/${at % logs}`, batch, { producer: tupleOf(clientId(now(), random())) });
    shard.ask({ kind: "command", command, ...(isCall && { call: { handler: "h", waitMs: 5_000 } }) });
    return shard.pass(everyMs);
  });
}

/** All of them would not fit into memory. */
function* pastsOf(logs: number, pastOf: (name: string, log: number) => Past): Generator<Past> {
  for (const [log, name] of inputs(logs).entries()) yield pastOf(name, log);
}

/** The rows that nodes with empty caches read among idle logs, which have retention and a handler. */
export async function readsAmongIdleLogs(disk: DurableObjectStorage, logs: number) {
  const shard = await BilledShard.start(disk, [handler(() => {})]);
  const settings = { ...defaultSettings, retention: { ...keepAll, ageMs: 30 * DAY_MS } };
  await runAll(
    shard,
    inputs(logs).map((name) => createCommand(name, { settings, batch: record })),
  );
  const append = { kind: "command", command: appendCommand("in/0", record) } as const;
  const readsOf = async (event: () => void): Promise<number> => {
    shard.evict();
    const { rowsRead } = await shard.billOf(() => {
      event();
      return shard.pass(20_000);
    });
    return rowsRead;
  };
  const firstAppend = await readsOf(() =>
    shard.ask({ ...append, tenant: "in/", limits: { ...noLimits, bytes: 1e10 } }),
  );
  shard.machine(1).isDown = true;
  const failover = await readsOf(() =>
    shard.ask({ kind: "read-index" }, regions[1], () => shard.ask(append, regions[1])),
  );
  const [status] =
    reportedHandlers(shard.machine(2).node.report()) ??
    reportedHandlers(shard.machine(3).node.report()) ??
    [];
  if (status?.lag !== 0) throw new Error("No new leader has handled the append.");
  return { firstAppend, failover };
}

/** The bill includes the deletion of the old node's rows. */
export async function billOfReplacement(disk: DurableObjectStorage, states: number): Promise<Bill> {
  const shard = await BilledShard.start(disk, [ledger()]);
  await runAll(
    shard,
    inputs(states).map((name) => createCommand(name, { batch: record })),
  );
  checkHandled(shard);
  return shard.billOf(async () => {
    const hasEnded = copies.replacement(shard);
    await shard.pass(COPY_MS_MAX);
    if (!hasEnded()) throw new Error("The node was not replaced.");
  });
}

/** Each begins a copy, and returns a function that tells whether it has ended. */
const copies = {
  replacement(shard) {
    const { deps } = shard.leader;
    const { node } = shard.machine(4, regions[2]);
    if (deps !== null && node.prepare(identityFor(deps, 4, regions[2]))) node.start();
    shard.ask({
      kind: "members",
      change: { add: [{ id: 4, region: regions[2] }], remove: [3], expectedIndex: null },
    });
    return () => !hasPages(shard.machine(3).database, 2) && hasPages(shard.machine(4).database, 50);
  },
  backup(shard) {
    let hasEnded = false;
    const read = (from: CopyPosition): void => {
      const query = { kind: "backup", from, bytesMax: 1_000_000 } as const;
      shard.ask(
        { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) },
        regions[0],
        (answer) => {
          if (answer.kind !== "result" || answer.result.kind !== "backup")
            throw new Error("This is no backup.");
          const { to } = answer.result.changes;
          hasEnded = to.key === null;
          if (!hasEnded) read(to);
        },
      );
    };
    read(copyStart);
    return () => hasEnded;
  },
  split(shard) {
    shard.ask({ kind: "split" });
    return () => shard.leader.deps?.splits.all.some(({ steps }) => steps.cleared !== NEVER) === true;
  },
} satisfies Record<string, (shard: BilledShard) => () => boolean>;

const COPY_MS_MAX = 1_200_000;

/**
 * Makes each kind of copy under the shop's load, with this many further MB on each node. Throws if one does
 * not end, or if an append fails. Work takes no simulated time, so the seconds only count round trips.
 */
export async function copyUnderLoad(disk: DurableObjectStorage, megabytes: number, customers: number) {
  const shop = await Shop.open(disk, { customers });
  const { shard } = shop;
  const { records } = recordOf("x".repeat(2_000));
  await runAll(
    shard,
    inputs(megabytes).map((name) => createCommand(name)),
  );
  await loadPast(
    shard,
    inputs(megabytes).map((name) => ({ name, kept: 500, records })),
  );
  const { databaseSize: bytes } = shard.machine(1).database.sql;
  const term = (): number => shard.leader.status()?.currentTerm ?? Number.NaN;
  const results = [];
  for (const [what, begin] of Object.entries(copies)) {
    const [beganAt, termBefore] = [shard.world.now(), term()];
    for (const hasEnded = begin(shard); !hasEnded(); await shop.order())
      if (shard.world.now() > beganAt + COPY_MS_MAX) throw new Error(`The ${what} does not end.`);
    results.push({
      what,
      bytes,
      seconds: (shard.world.now() - beganAt) / 1_000,
      elections: term() - termBefore,
    });
  }
  await shard.rest();
  checkHandled(shard);
  return results;
}
