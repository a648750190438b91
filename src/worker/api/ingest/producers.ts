// Every upload has a producer, so the Worker can repeat a batch whose answer was lost (decision 83).

import { dataViewOf } from "../../../base/bytes.ts";
import { timeSortedId } from "../../../client/appending.ts";
import { isolateLocal } from "../../../isolate/isolate-local.ts";
import { fingerprintOf } from "../../../log/fingerprint.ts";
import type { ProducerTuple } from "../../../log/types.ts";
import type { Syntax } from "./records.ts";

/** An upload numbers its batches from 0. */
export type UploadProducer = Omit<ProducerTuple, "seq">;

/**
 * The producer of a key. Its fingerprint covers all that the cuts depend on. This must never change.
 *
 * The nonce comes from the fingerprint, because a trimmed batch has lost its own. Suppose that a key is
 * reused for another, shorter body. Its batches would all be `batch-trimmed`, and we would report them as
 * stored. But the log compares the nonce with that of the producer's last batch, which it still knows.
 */
export function producerOfKey(key: string, body: Uint8Array, syntax: Syntax): UploadProducer {
  const fingerprint = fingerprintOf(new TextEncoder().encode(`${syntax} ${fingerprintOf(body)}`));
  const hash = dataViewOf(Uint8Array.from(atob(fingerprint), (byte) => byte.charCodeAt(0)));
  return { id: key, epoch: 0, fingerprint, nonce: Number(BigInt.asUintN(53, hash.getBigUint64(0))) };
}

/** The producers that no upload is using, each with an epoch that was never used. */
const idleProducers = isolateLocal((): UploadProducer[] => []);

/**
 * Lends one of this isolate's producers to an upload without a key. A log remembers a producer for a week. So
 * a new one for each upload would fill the shard of a sender that posts line by line, whatever its retention.
 */
export async function withOwnProducer<T>(upload: (producer: UploadProducer) => Promise<T>): Promise<T> {
  const idle = idleProducers();
  // A client's id has no comma. Otherwise, one that saw this id in an export could fence other senders off.
  const { id, epoch } = idle.pop() ?? { id: `${timeSortedId()},i`, epoch: 0 };
  try {
    return await upload({ id, epoch });
  } finally {
    idle.push({ id, epoch: epoch + 1 });
  }
}
