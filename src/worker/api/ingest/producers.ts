// An upload with a key has a producer, so that a retry stores only the missing batches (decision 78).

import { dataViewOf } from "../../../base/bytes.ts";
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
