/** The keys of the shop's past. Loading them is much faster than deciding millions of orders. */
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { toSeq } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { toProducerBatch, zoneOf } from "../../../src/node/state-machine/producers.ts";
import { type LoggedBatch, schema } from "../../../src/node/state-machine/schema.ts";
import type { MapPut } from "../../../src/node/store/keys.ts";
import { CUSTOMERS, ordersRetention, producers, type RandomSource } from "../reference/workload.ts";
import type { Log } from "./engine.ts";
import { type KeyWrite, TERM } from "./keys.ts";
import { idAt, OPENED_AT, ORDERS_PER_SECOND, producerId, recordOf, tupleOf } from "./shop.ts";

/** A Raft index of the usual size. */
const INDEX = toIndex(10_000_000);
const WEEK_OF_IDS = (ORDERS_PER_SECOND * PRODUCER_MEMORY_MS) / 1_000;

const order = recordOf({ price: 50 });
const producer = tupleOf(producerId(0), 1_000);

const toWrite = ({ key, value }: MapPut): KeyWrite => [key, value];

/** The batch that comes `skipped` equal ones after the log's tail. */
const batchAfter = ({ tail }: Log, skipped: number, records: Uint8Array): LoggedBatch => ({
  index: INDEX,
  term: TERM,
  start: toSeq(tail.seq + skipped),
  count: 1,
  timestamp: OPENED_AT,
  bytes: tail.bytes + (skipped + 1) * records.length,
  producer: records === order ? producer : null,
  records,
});

/** Adds `count` batches to a log. Their records may be equal, since nothing is compressed. */
export function* pastBatches(log: Log, count: number, records: Uint8Array): Generator<KeyWrite> {
  const batches = schema.batches(log.id);
  for (let skipped = 0; skipped < count; skipped += 1) {
    const batch = batchAfter(log, skipped, records);
    yield toWrite(batches.at(batch.start + 1).put(batch));
  }
  const { start, bytes, timestamp } = batchAfter(log, count - 1, records);
  yield toWrite(schema.tail(log.id).put({ seq: toSeq(start + 1), bytes, timestamp }));
}

/** The log is full, and all orders before these have been trimmed. */
export function* pastOrders(log: Log): Generator<KeyWrite> {
  const { id, name } = log;
  const state = { ...log.state, start: toSeq(0) };
  yield* pastBatches(log, ordersRetention.records, order);
  yield toWrite(schema.incarnation(id).put({ id, name, state, deleted: false, index: INDEX }));
}

/** The key of a producer whose last order has been trimmed. */
function pastProducer(log: Log, id: string, timestamp: number): KeyWrite {
  const batch = { ...batchAfter(log, -1, order), timestamp };
  const key = schema.producers(log.id).at([id, zoneOf(batch)]);
  return toWrite(key.put(toProducerBatch(batch, producer)));
}

export const pastProducers = (log: Log): Iterable<KeyWrite> =>
  producers.map(({ id }) => pastProducer(log, producerId(id), OPENED_AT));

/** A customer's share of a week of random ids. A daily pass finds that one in eight has expired. */
export function* pastIds(log: Log, customer: number, random: RandomSource): Generator<KeyWrite> {
  const count = (WEEK_OF_IDS * Math.log((customer + 2) / (customer + 1))) / Math.log(CUSTOMERS + 1);
  const gap = (): number => -Math.log(1 - random()) / count;
  for (let share = gap(); share < 1; share += gap())
    yield pastProducer(log, idAt(share), random() < 1 / 8 ? OPENED_AT - PRODUCER_MEMORY_MS - 1 : OPENED_AT);
}
