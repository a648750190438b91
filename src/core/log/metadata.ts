import { TENANTS_LOG } from "./limits.ts";
import type { ConsumerOffset, Lease } from "./outcome.ts";
import { nullable, pack, toBytes, toNatural, toPosition, toText, tuple, unpack } from "./packed.ts";
import type { AppSnapshot, LogId, SetMetadataEntry } from "./types.ts";
import type { LogView, MetadataEntry } from "./view.ts";

/** The part of a consumer that its metadata entry holds. That entry's version is the consumer's. */
type StoredConsumer = Omit<ConsumerOffset, "version">;

/** A new leader's clock may be behind by a tenth of the lease. */
const CLOCK_TOLERANCE = 1.1;

/**
 * Whether a lease of `ms` that ends at `until` is in force. If its end is much further away than `ms`, the
 * leader that gave the lease had a clock that was ahead. Such a lease counts as over. So no wrong clock can
 * make a lease last much longer than was asked for.
 */
export const isInForce = ({ until, ms }: Pick<Lease, "until" | "ms">, now: number): boolean =>
  now < until && until - now <= ms * CLOCK_TOLERANCE;

/** The prefix of the keys of a log's consumers. */
export const CONSUMER_PREFIX = "c:";

export const consumerKey = (consumer: string): string => `${CONSUMER_PREFIX}${consumer}`;

const consumerCodec = tuple<StoredConsumer>({
  position: toPosition,
  lease: nullable(tuple({ holder: toText, until: toNatural, ms: toNatural })),
});

export const encodeConsumer = (consumer: StoredConsumer): Uint8Array => pack(consumerCodec.write(consumer));

/** The consumer that a metadata entry holds. Throws `CodecError`. */
export function consumerIn({ value, version }: MetadataEntry): ConsumerOffset {
  return { ...decodeConsumer(value), version };
}

/** Decodes what `encodeConsumer` gave. Throws `CodecError`. */
export const decodeConsumer = (value: Uint8Array): StoredConsumer => consumerCodec.read(unpack(value));

/** The key of a log's snapshot. No name of a log has a `#`, so no alias has this key. */
export const APP_SNAPSHOT_KEY = "#snapshot";

const snapshotCodec = tuple<AppSnapshot>({ before: toPosition, value: toBytes });

export const encodeAppSnapshot = (snapshot: AppSnapshot): Uint8Array => pack(snapshotCodec.write(snapshot));

/** Decodes what `encodeAppSnapshot` gave. The value is a view on `bytes`. Throws `CodecError`. */
export const decodeAppSnapshot = (bytes: Uint8Array): AppSnapshot => snapshotCodec.read(unpack(bytes));

/** A snapshot, and when it was stored, ms since the epoch. */
export interface StoredAppSnapshot extends AppSnapshot {
  readonly timestamp: number;
}

/** The snapshot of an incarnation; null if it has none. A fork does not have its source's snapshot. */
export function appSnapshotOf(log: LogId, view: LogView): StoredAppSnapshot | null {
  const metadata = view.metadata(log, APP_SNAPSHOT_KEY);
  return metadata && { ...decodeAppSnapshot(metadata.value), timestamp: metadata.timestamp };
}

/** What a tenant may use. Null: no such limit. */
export interface TenantLimits {
  /** Counts batches, not records. The appends of a whole second may come at once. */
  readonly appendsPerSecond: number | null;
  /** See `Usage`. */
  readonly bytes: number | null;
  readonly logs: number | null;
}

export const noLimits: TenantLimits = { appendsPerSecond: null, bytes: null, logs: null };

export const hasLimits = (limits: TenantLimits): boolean =>
  Object.values(limits).some((limit) => limit !== null);

/** Limits for everything whose name begins with a prefix. */
export interface Quota extends TenantLimits {
  readonly prefix: string;
}

/** What the logs with one prefix hold. */
export interface Usage {
  readonly logs: number;
  /**
   * The records that can still be read, also through forks, the snapshots, and what `ITEM_BYTES` and
   * `producerBytes` count.
   */
  readonly bytes: number;
}

/** The bytes that each log, alias and consumer counts as. A deleted one keeps a row, and so still counts. */
export const ITEM_BYTES = 1_024;

/**
 * The bytes that a producer counts as once its last batch has lost its records. That row has the id in its
 * data, a column and an index.
 */
export const producerBytes = (id: string): number => 128 + 3 * id.length;

/**
 * The bytes that an entry adds to a log's metadata. Only a snapshot counts with its size, so only it can add
 * less than 0.
 */
export function metadataGrowth({ log, key, value }: SetMetadataEntry, view: LogView): number {
  if (value === null) return 0;
  const old = view.metadata(log, key);
  const grown = key === APP_SNAPSHOT_KEY ? value.length - (old?.value.length ?? 0) : 0;
  // A removed metadata entry has counted all along.
  return grown + (old === null && view.metadataChangedAt(log, key) === 0 ? ITEM_BYTES : 0);
}

const bound = nullable(toNatural);
const limitsCodec = tuple<TenantLimits>({
  appendsPerSecond: bound,
  bytes: bound,
  logs: bound,
});

/**
 * Limits as the value of a metadata entry. Its key in `TENANTS_LOG` is the prefix that the limits apply to.
 */
export const encodeLimits = (limits: TenantLimits): Uint8Array => pack(limitsCodec.write(limits));

/** Decodes what `encodeLimits` gave. Throws `CodecError`. */
export const decodeLimits = (value: Uint8Array): TenantLimits => limitsCodec.read(unpack(value));

/**
 * The stored quotas that apply to a tenant, the widest first: `acme/alice/` is also within the quota of
 * `acme/`.
 */
export function storedQuotas(tenant: string, view: LogView): readonly Quota[] {
  const incarnation = tenant === "" ? null : view.incarnation(TENANTS_LOG);
  if (incarnation === null) return [];
  return Array.from(tenant, (_, at) => tenant.slice(0, at + 1)).flatMap((prefix) => {
    const metadata = view.metadata(incarnation.id, prefix);
    const limits = metadata === null ? noLimits : decodeLimits(metadata.value);
    return hasLimits(limits) ? { prefix, ...limits } : [];
  });
}
