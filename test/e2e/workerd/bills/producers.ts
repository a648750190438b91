/** What a producer or an id adds to a lone record of 100 bytes (decisions 83 and 86). */

import type { Figure } from "../../../../scripts/bench/storage/figure.ts";
import { appendCommand, createCommand } from "../../../../src/log/state.ts";
import type { ProducerTuple } from "../../../../src/log/types.ts";
import { BilledShard } from "../billed-shard.ts";
import { idAt, recordOf, runAll, steadyBill } from "./load.ts";
import { loadPast, tupleOf } from "./past.ts";

const record = recordOf("x".repeat(98));

/** One append. `isolate` and `random` are in [0, 1), and `nth` counts the appends. */
type Append = Readonly<Record<"isolate" | "nth" | "random", number>>;

const WITH_ID = "no producer, but an id in the Raft log";

const producers: Record<string, (append: Append) => ProducerTuple | null> = {
  "no producer": () => null,
  [WITH_ID]: () => null,
  // Eleven characters hold 64 bits. Two isolates with the same id would lose records.
  "the shortest reused id": ({ isolate, nth }) => ({ id: idAt(isolate).slice(0, 11), epoch: nth, seq: 0 }),
  "an upload with a UUID as its key": ({ random }) => ({ ...tupleOf(idAt(random)), nonce: 2 ** 52 }),
};

const loads = [
  { name: "one log and one isolate", logs: 1, isolates: 1 },
  { name: "1,000 logs and 50 isolates", logs: 1_000, isolates: 50 },
];

export async function costsOfProducers(
  newDisk: () => Promise<DurableObjectStorage>,
  checkpoints: number,
): Promise<readonly Figure[]> {
  const figures: Figure[] = [];
  for (const { name, logs, isolates } of loads)
    for (const [kind, producerOf] of Object.entries(producers)) {
      const shard = await withAgedLogs(await newDisk(), logs);
      const { random } = shard.world;
      const before = await storedBytes(shard);
      let appends = 0;
      const { rowsWritten } = await steadyBill(shard, checkpoints, (at) => {
        const isolate = Math.floor(random() * isolates) / isolates;
        const producer = producerOf({ isolate, nth: appends++, random: random() });
        const command = appendCommand(`in/${at % logs}`, record, { producer });
        shard.ask({ kind: "command", command, ...(kind === WITH_ID && { id: `${appends}`.padStart(16) }) });
        return shard.pass(100);
      });
      const value = ((await storedBytes(shard)) - before) / appends;
      const detail = `${rowsWritten.toFixed(2)} rows, ${appends} appends`;
      figures.push({ what: `bytes in a node: ${name}, ${kind}`, value, goal: undefined, detail });
    }
  return figures;
}

async function withAgedLogs(disk: DurableObjectStorage, length: number): Promise<BilledShard> {
  const shard = await BilledShard.start(disk, []);
  const names = Array.from({ length }, (_, at) => `in/${at}`);
  await runAll(
    shard,
    names.map((name) => createCommand(name, { batch: record })),
  );
  await loadPast(
    shard,
    names.map((name) => ({ name, kept: 200, records: record.records })),
  );
  return shard;
}

async function storedBytes(shard: BilledShard): Promise<number> {
  await shard.checkpoint();
  return Number(shard.world.disk.sql.exec("SELECT sum(length(data)) AS bytes FROM pages_1").one().bytes);
}
