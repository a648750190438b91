import type { Consumer, Lease } from "./outcome.ts";
import { pack, toList, toNatural, toNullable, toPosition, toText, unpack } from "./packed.ts";
import type { Document } from "./view.ts";

/** The part of a consumer that its document holds. Its version is the document's. */
export type StoredConsumer = Omit<Consumer, "version">;

/** A new leader's clock may be behind by a tenth of the lease. */
const clockTolerance = 1.1;

/**
 * Whether a lease of `ms` until `until` is in force. One whose end is much further away was taken by a clock that was ahead, and is
 * over: no wrong clock can make a lease last much longer than it was asked for.
 */
export const isInForce = ({ until, ms }: Pick<Lease, "until" | "ms">, now: number): boolean =>
  now < until && until - now <= ms * clockTolerance;

/** The prefix of the keys of a log's consumers. */
export const CONSUMER_PREFIX = "c:";

/** The key of the document of a log's consumer. */
export const consumerKey = (consumer: string): string => `${CONSUMER_PREFIX}${consumer}`;

export function encodeConsumer({ position, lease }: StoredConsumer): Uint8Array {
  return pack([position, lease && [lease.holder, lease.until, lease.ms]]);
}

/** The consumer that a document holds. Throws `CodecError`. */
export function consumerIn({ value, version }: Document): Consumer {
  return { ...decodeConsumer(value), version };
}

/** Decodes what `encodeConsumer` gave. Throws `CodecError`. */
export function decodeConsumer(value: Uint8Array): StoredConsumer {
  const [position, lease] = unpack(value);
  return { position: toPosition(position), lease: toNullable(lease, toLease) };
}

function toLease(value: unknown): Lease {
  const [holder, until, ms] = toList(value);
  return { holder: toText(holder), until: toNatural(until), ms: toNatural(ms) };
}
