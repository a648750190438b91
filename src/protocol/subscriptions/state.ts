import type { Limits } from "../../core/log/metadata.ts";
import { CodecError, pack, unpack } from "../../core/log/packed.ts";

/** The configuration of a subscription (Durable Streams §6.2), normalized. */
export interface SubscriptionConfiguration {
  readonly type: "webhook" | "pull-wake";
  readonly pattern: string | null;
  /** Sorted, without repeats. */
  readonly streams: readonly string[];
  readonly webhookUrl: string | null;
  readonly wakeStream: string | null;
  readonly leaseTtlMs: number;
  readonly description: string | null;
}

/** The state of a subscription: one replicated metadata entry. */
export interface Subscription {
  /** The id begins with the prefix of the tokens that may use it. */
  readonly id: string;
  /** The prefix of the token that made it. The names of all its streams begin with it. */
  readonly prefix: string;
  /** The limits in that token. They apply to the events in its wake stream. */
  readonly limits?: Limits;
  /** Tells apart successive subscriptions with the same id. The tokens of one are not valid for another. */
  readonly incarnation: string;
  readonly configuration: SubscriptionConfiguration;
  readonly configurationHash: string;
  /** Ms since the epoch. */
  readonly createdAt: number;
  /** The URL of the stream root, as the creator reached it. Callbacks go below it. */
  readonly streamRoot: string;
  readonly links: readonly Link[];
  /**
   * Some matching streams with records do not fit among the links. These streams cause no wakes. `since-creation`: it was to begin
   * with their first records, so even their restored records are pending.
   */
  readonly overflows: boolean | "since-creation";
  /** Counts wakes (§7.3). */
  readonly generation: number;
  /** Null while it is idle. */
  readonly wake: Wake | null;
  /** Null unless the last delivery failed, or the last wake ended without progress. */
  readonly retry: Retry | null;
}

/** A cursor on one stream. Positions are the sequence number of the next record. */
export interface Link {
  readonly path: string;
  /** Whether it is linked by name. If not, the pattern matches it. */
  readonly isExplicit: boolean;
  readonly acked: number;
  /** The incarnation of the stream to which the cursor belongs; null: there was no stream when it was linked. */
  readonly log: number | null;
  /** The tail, as the wake in flight reports it. */
  readonly tail: number;
}

/** How far a stream was processed: `offset` is where reading continues (§7). */
export interface Ack {
  readonly stream: string;
  readonly offset: string;
}

/** A wake in flight. */
export interface Wake {
  readonly id: string;
  /** A stream that had new records. */
  readonly stream: string;
  /** When it was issued, ms since the epoch. */
  readonly at: number;
  /** Whether the webhook accepted it, or the wake stream holds it. */
  readonly isDelivered: boolean;
  /** Whether a cursor has moved since it was issued. */
  readonly hasProgress: boolean;
  /** Null while no worker has claimed it. */
  readonly lease: WakeLease | null;
}

interface WakeLease {
  /** The worker that claimed; null for a webhook. */
  readonly holder: string | null;
  /** Ms since the epoch. */
  readonly until: number;
}

/** Failures in a row: failed deliveries, and wakes that ended without progress. */
export interface Retry {
  /** How many failures there were. */
  readonly attempts: number;
  /** How many of them were wakes without progress. */
  readonly idleWakes: number;
  /** When the first failure was, ms since the epoch. */
  readonly since: number;
  /** The earliest time of the next attempt, ms since the epoch. */
  readonly nextAttemptAt: number;
  /** Why the last delivery failed. Undefined: a wake ended without progress. */
  readonly error?: string;
}

export interface WakeRef {
  readonly generation: number;
  readonly wakeId: string;
}

/** A wake's id is never repeated, and can't be guessed. */
export const newWakeId = (): string => `w_${crypto.randomUUID()}`;

/**
 * Encodes a subscription as a map, so that a later version can add fields. A random id follows, because `Store.put` needs
 * each value to be unique.
 */
export function encodeSubscription(subscription: Subscription): Uint8Array {
  return pack([subscription, crypto.randomUUID()]);
}

/** Decodes what `encodeSubscription` gave. Throws `CodecError`. */
export function decodeSubscription(value: Uint8Array): Subscription {
  const [subscription] = unpack(value);
  if (typeof subscription === "object" && subscription !== null && "incarnation" in subscription)
    return subscription as Subscription;
  throw new CodecError("a metadata entry is not a subscription");
}
