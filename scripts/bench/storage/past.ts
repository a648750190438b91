/** The keys of the shop's past. Loading them is much faster than deciding millions of orders. */
import { PRODUCER_MEMORY_MS } from "../../../src/core/log/limits.ts";
import { pack } from "../../../src/core/log/packed.ts";
import { toSeq } from "../../../src/core/log/types.ts";
import { CUSTOMERS, ordersRetention, producers, type RandomSource } from "../reference/workload.ts";
import type { Log } from "./engine.ts";
import { batchValue, type KeyWrite, keys, producerValue } from "./keys.ts";
import { appendTo, idAt, OPENED_AT, ORDERS_PER_SECOND, producerId, recordOf, tupleOf } from "./shop.ts";

/** A Raft index of the usual size. */
const INDEX = 10_000_000;
const WEEK_OF_IDS = (ORDERS_PER_SECOND * PRODUCER_MEMORY_MS) / 1_000;

const order = recordOf({ price: 50 });
const producer = tupleOf(producerId(0), 1_000);

/** Adds `count` batches to a log. They only differ in their keys, since nothing is compressed. */
export function* pastBatches(log: Log, count: number, records: Uint8Array): Generator<KeyWrite> {
  const value = batchValue(appendTo(log, OPENED_AT, records, records === order ? producer : null), INDEX);
  const end = toSeq(log.tail.seq + count);
  for (let seq = log.tail.seq + 1; seq <= end; seq += 1) yield [keys.batch(log.id, seq), value];
  yield [keys.head(log.id), pack([end, log.tail.bytes + count * records.length, OPENED_AT])];
}

export const pastOrders = (log: Log): Iterable<KeyWrite> => pastBatches(log, ordersRetention.records, order);

const storedAt = (log: Log, time: number): Uint8Array =>
  producerValue(appendTo(log, time, order, producer), INDEX);

export function pastProducers(log: Log): Iterable<KeyWrite> {
  const value = storedAt(log, OPENED_AT);
  return producers.map(({ id }) => [keys.producer(log.id, producerId(id)), value]);
}

/** A customer's share of a week of random ids. A daily pass finds that one in eight has expired. */
export function* pastIds(log: Log, customer: number, random: RandomSource): Generator<KeyWrite> {
  const count = (WEEK_OF_IDS * Math.log((customer + 2) / (customer + 1))) / Math.log(CUSTOMERS + 1);
  const [fresh, expired] = [storedAt(log, OPENED_AT), storedAt(log, OPENED_AT - PRODUCER_MEMORY_MS)];
  const gap = (): number => -Math.log(1 - random()) / count;
  for (let share = gap(); share < 1; share += gap())
    yield [keys.producer(log.id, idAt(share)), random() < 1 / 8 ? expired : fresh];
}
