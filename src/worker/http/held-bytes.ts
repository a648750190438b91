import { viewOf } from "../../base/bytes.ts";
import { memoize } from "../../isolate/memoize.ts";
import { PermitPool } from "../../isolate/rate-limiter.ts";
import { Clock } from "../../isolate/time.ts";
import type { Api } from "../../routing/context.ts";
import { type Permit, SMALL_BYTES } from "./account.ts";
import { BODY_TIMEOUT_MS } from "./body.ts";

/**
 * The most that one tenant holds in an isolate, in bytes. The largest page fits: 4 MiB of control characters
 * are 24 MiB of JSON.
 */
export const HELD_BYTES_MAX = 32 * 1_048_576;

/** How long a permit may make no progress before it expires, in ms. No body takes longer. */
const STALL_MS_MAX = BODY_TIMEOUT_MS;

/** Who pays for a request. */
export interface Sender {
  readonly tenant: string;
  /** The IP address, which distinguishes anonymous readers. */
  readonly address?: string | undefined;
}

/** The bytes of a response that several requests of one tenant may be sending. */
interface SharedBuffer {
  readonly key: string;
  readonly bytes: Uint8Array;
  /** The reference counts, by address. */
  readonly references: Map<Sender["address"], number>;
}

interface Reservation extends Sender {
  readonly drop: () => void;
  /** The bytes that the permit holds in addition to `shared`. */
  bytes: number;
  shared: SharedBuffer | null;
  expiresAt: number;
  isClosed: boolean;
}

/**
 * Shares the memory of one isolate between tenants: bodies, pages, and responses that are not read yet. When
 * a client disconnects, its request may never run again, not even a timer, so it can't release its permit.
 * Permits therefore expire, and the next request that finds no room reclaims them.
 */
export class HeldBytes {
  readonly #tenants = new PermitPool(HELD_BYTES_MAX);
  /** A shared buffer counts for each of its addresses, so the total of this pool means nothing. */
  readonly #addresses = new PermitPool(HELD_BYTES_MAX);
  /** The permits that hold bytes now. */
  readonly #reservations = new Set<Reservation>();
  /** The newest buffer with each key. So a response is compared with one buffer at most. */
  readonly #buffers = new Map<string, SharedBuffer>();
  readonly #clock: Clock;

  constructor(now: () => number) {
    this.#clock = new Clock(now);
  }

  /** What all tenants hold, in bytes. */
  get total(): number {
    return this.#tenants.total;
  }

  /** Opens an empty permit. `drop` is called if it expires. */
  permit({ tenant, address }: Sender, drop: () => void = () => {}): Permit {
    const permit = { tenant, address, drop, bytes: 0, shared: null, expiresAt: 0, isClosed: false };
    return {
      hold: (bytes) => this.#hold(permit, bytes),
      share: (bytes) => this.#share(permit, bytes),
      close: () => this.#close(permit),
    };
  }

  #hold(permit: Reservation, bytes: number): boolean {
    if (permit.isClosed) return false;
    permit.expiresAt = this.#clock.now() + STALL_MS_MAX;
    if (permit.shared !== null && bytes > 0) return true;
    // A larger response counts as the limit, because otherwise it would never be served.
    const counted = bytes <= SMALL_BYTES ? 0 : Math.min(bytes, HELD_BYTES_MAX);
    const more = counted - permit.bytes;
    if (more > 0 && !this.#reclaimUntil(() => this.#fits(permit, more, more))) return false;
    this.#resize(permit, counted);
    return true;
  }

  #share(permit: Reservation, bytes: Uint8Array): Uint8Array | null {
    if (!this.#hold(permit, 0)) return null;
    const { tenant, address } = permit;
    const key = `${bytes.length} ${bytes.subarray(0, 64)} ${tenant}`;
    const known = this.#buffers.get(key);
    const same = known !== undefined && isEqual(known.bytes, bytes) ? known : null;
    const references: SharedBuffer["references"] = same?.references ?? new Map();
    const ofTenant = (): number => (references.size > 0 ? 0 : sizeOf(bytes));
    const ofAddress = (): number => (references.has(address) ? 0 : sizeOf(bytes));
    // Each reader also has one piece of its own in the runtime.
    const fits = () => this.#fits(permit, ofTenant() + SMALL_BYTES, ofAddress() + SMALL_BYTES);
    if (!this.#reclaimUntil(fits)) return null;
    this.#resize(permit, SMALL_BYTES);
    this.#tenants.take(tenant, ofTenant());
    if (address !== undefined) this.#addresses.take(address, ofAddress());
    references.set(address, (references.get(address) ?? 0) + 1);
    // Copy, because `bytes` may be a view on a much larger buffer.
    permit.shared = same ?? { key, bytes: bytes.slice(), references };
    this.#buffers.set(key, permit.shared);
    return permit.shared.bytes;
  }

  /**
   * The rule of `PermitPool` holds for an address too: it never takes more than it leaves to the rest of its
   * tenant.
   */
  #fits({ tenant, address }: Sender, ofTenant: number, ofAddress: number): boolean {
    const left = address === undefined ? 0 : this.#addresses.heldBy(address) + ofAddress;
    return this.#tenants.hasRoom(tenant, ofTenant + left);
  }

  #reclaimUntil(fits: () => boolean): boolean {
    if (fits()) return true;
    const now = this.#clock.now();
    for (const permit of this.#reservations) {
      if (permit.expiresAt > now) continue;
      this.#close(permit);
      permit.drop();
    }
    return fits();
  }

  #close(permit: Reservation): void {
    permit.isClosed = true;
    this.#resize(permit, 0);
  }

  #resize(permit: Reservation, bytes: number): void {
    if (bytes === permit.bytes) return;
    const { tenant, address, shared } = permit;
    if (shared !== null) this.#release(permit, shared);
    this.#tenants.take(tenant, bytes);
    this.#tenants.giveBack(tenant, permit.bytes);
    if (address !== undefined) {
      this.#addresses.take(address, bytes);
      this.#addresses.giveBack(address, permit.bytes);
    }
    permit.bytes = bytes;
    permit.shared = null;
    if (bytes > 0) this.#reservations.add(permit);
    else this.#reservations.delete(permit);
  }

  #release({ tenant, address }: Sender, shared: SharedBuffer): void {
    const { key, bytes, references } = shared;
    const left = (references.get(address) ?? 0) - 1;
    references.set(address, left);
    if (left > 0) return;
    references.delete(address);
    if (address !== undefined) this.#addresses.giveBack(address, sizeOf(bytes));
    if (references.size > 0) return;
    this.#tenants.giveBack(tenant, sizeOf(bytes));
    if (this.#buffers.get(key) === shared) this.#buffers.delete(key);
  }
}

const sizeOf = ({ length }: Uint8Array): number => Math.min(length, HELD_BYTES_MAX - SMALL_BYTES);

/** Compares arrays of the same length, four bytes at a time. The first word may overlap the second. */
function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  const a = viewOf(one);
  const b = viewOf(other);
  for (let at = one.length - 4; at > 0; at -= 4)
    if (a.getInt32(at, true) !== b.getInt32(at, true)) return false;
  return a.getInt32(0, true) === b.getInt32(0, true);
}

/** The bytes that all requests of an isolate hold, in front of the cache and behind it. */
export const heldBytesOf = memoize((api: Api) => new HeldBytes(() => api.world.now()));
