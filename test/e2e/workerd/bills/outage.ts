/** The shop while one of its regions is gone for hours. */

import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import type { ErasurePosition } from "../../../../src/protocol/transport/erasure.ts";
import type { Database } from "../../../../src/store/database.ts";
import { directoryBytes, logRowCount, rowsWithText } from "../../../support/node/database/tables.ts";
import type { BilledShard } from "../billed-shard.ts";
import { checkHandled, recordOf, runAll } from "./load.ts";
import { Shop } from "./shop.ts";

const SECRET = "a customer who has left";

/** The outage has this many parts. In each, these customers are erased, and then the nodes restart. */
const PARTS = 5;
const ERASURES_PER_PART = 6;

const CATCH_UP_MS_MAX = 1_200_000;

/** Throws if a request fails, or if the node does not catch up. */
export async function shopInOutage(disk: DurableObjectStorage, outageMs: number, customers: number) {
  const shop = await Shop.open(disk, { customers });
  const { shard } = shop;
  const { now } = shard.world;
  const leavers = Array.from({ length: PARTS * ERASURES_PER_PART }, (_, at) => `leavers/${at}`);
  await runAll(
    shard,
    leavers.map((name) => createCommand(name, { batch: recordOf(SECRET) })),
  );
  const wakeRowsBefore = await rowsOfWake(shard);
  shard.machine(3).isDown = true;
  shard.machine(3).evict();
  for (const [at, name] of leavers.entries()) {
    shard.ask({ kind: "command", command: appendCommand(name, recordOf(SECRET)) }, undefined, () =>
      erase(shard, name),
    );
    await sell(shop, outageMs / leavers.length);
    if ((at + 1) % ERASURES_PER_PART === 0) await changeLeaderAndRestart(shard);
  }
  const erasedInPages = rowsWithSecret(shard, [1, 2], "pages");
  const wakeRows = await rowsOfWake(shard);
  const { log } = storeOf(shard, 1);
  const during = {
    kept: log.sizeOf(log.compacted.index, log.lastIndex),
    wakeRows,
    wakeRowsBefore,
    directoryBytes: mostOf(shard, [1, 2], directoryBytes),
    erasedInPages,
    erasedInLog: rowsWithSecret(shard, [1, 2], "wal"),
  };

  const [backAt, missed] = [now(), log.lastIndex];
  shard.machine(3).isDown = false;
  while (storeOf(shard, 3).appliedIndex < missed) {
    if (now() > backAt + CATCH_UP_MS_MAX) throw new Error("The node does not catch up.");
    await shop.order();
  }
  const catchUpS = (now() - backAt) / 1_000;
  await sell(shop, 60_000);
  const after = {
    snapshots: Number(storeOf(shard, 3).stored.snapshot.consistentIndex > 0),
    rowsAfter: mostOf(shard, [1, 2, 3], logRowCount),
    erasedAfter: rowsWithSecret(shard, [1, 2, 3], "pages") + rowsWithSecret(shard, [1, 2, 3], "wal"),
  };
  await makeLeader(shard, 1);
  checkHandled(shard);
  return { ...during, catchUpS, ...after };
}

/** It begins with a checkpoint, because the rows to replay have nothing to do with the log's length. */
async function rowsOfWake(shard: BilledShard): Promise<number> {
  await shard.checkpoint();
  shard.evict();
  const { rowsRead } = await shard.billOf(() => shard.machine(1).node.alarm());
  return rowsRead;
}

async function sell(shop: Shop, ms: number): Promise<void> {
  const { now } = shop.shard.world;
  for (const end = now() + ms; now() < end; ) await shop.order();
}

function erase(shard: BilledShard, name: string): void {
  const step = (position: ErasurePosition): void =>
    shard.ask({ kind: "erase", name, isPrefix: false, position }, undefined, (answer) => {
      if (answer.kind === "erase" && answer.next !== null) step(answer.next);
      else if (position.pass === "logs") step({ pass: "copies", after: "", nonce: null });
    });
  step({ pass: "logs", after: "", nonce: null });
}

async function changeLeaderAndRestart(shard: BilledShard): Promise<void> {
  await makeLeader(shard, shard.machine(1).node.status()?.role === "leader" ? 2 : 1);
  shard.evict();
}

/** The shard sleeps before and after. */
async function makeLeader(shard: BilledShard, to: number): Promise<void> {
  await shard.rest();
  shard.ask({ kind: "transfer", to });
  await shard.rest();
}

function storeOf(shard: BilledShard, id: number) {
  const { deps } = shard.machine(id).node;
  if (deps === null) throw new Error(`Node ${id} is no member.`);
  return deps.storage.store;
}

const mostOf = (
  shard: BilledShard,
  ids: readonly number[],
  measure: (database: Database) => number,
): number => Math.max(...ids.map((id) => measure(shard.machine(id).database)));

const rowsWithSecret = (shard: BilledShard, ids: readonly number[], table: "pages" | "wal"): number =>
  mostOf(shard, ids, (database) => rowsWithText(database, table, SECRET));
