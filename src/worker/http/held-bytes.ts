import { dataViewOf } from "../../base/bytes.ts";
import { memoize } from "../../isolate/memoize.ts";
import { holdsLargeShare } from "../../isolate/permit-pool.ts";
import type { Sender } from "../../isolate/sender.ts";
import { Clock, REQUEST_LAG_MS_MAX } from "../../isolate/time.ts";
import type { Api } from "../../routing/context.ts";
import { type Permit, SMALL_BYTES } from "./account.ts";
import { BODY_TIMEOUT_MS } from "./body.ts";
import { noteRefusal } from "./unreported-refusals.ts";

/**
 * The most that one tenant holds in an isolate, in bytes. The largest page fits: 4 MiB of control characters
 * are 24 MiB of JSON.
 */
export const HELD_BYTES_MAX = 32 * 1_048_576;

/** What tokens for all logs can always hold, so that no tenants can lock the operator out. */
const OWNER_BYTES_MIN = 8 * 1_048_576;

/** What a tenant's small bodies may hold beyond that limit, so that its large ones can't lock them out. */
const SMALL_RESERVE_BYTES = 4 * 1_048_576;

/** What a user's small bodies may hold, whatever that user's large requests do. */
const USER_RESERVE_BYTES = 1_048_576;

/** Permits grow in these steps. That bounds their number, and how often a body of tiny chunks needs room. */
const STEP_BYTES = 8_192;

/** While all tenants together hold no more than this, no rule can refuse anybody. */
const UNCONTENDED_BYTES = HELD_BYTES_MAX / 2;

/** How long a permit may make no progress before it expires, in ms. No body takes longer. */
const STALL_MS_MAX = BODY_TIMEOUT_MS;

/** Who pays for a request. */
export interface HttpSender extends Sender {
  readonly tenant: string;
  /** The IP address, which distinguishes anonymous readers. */
  readonly address?: string | undefined;
}

/** The bytes of a response that several requests of one tenant may be sending. */
interface SharedBuffer {
  readonly key: string;
  readonly bytes: Uint8Array;
}

interface Reservation extends HttpSender {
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
 *
 * There are no exact running totals, because a request that is stopped between two of them would leave them
 * wrong for good (decision 71). An upper bound spares most requests the adding up.
 */
export class HeldBytes {
  /** The permits that hold bytes now. */
  readonly #reservations = new Set<Reservation>();
  /** At least `total`. It grows with each permit, until somebody adds them up again. */
  #totalMax = 0;
  readonly #clock: Clock;
  readonly #onRefusal: ((user: Sender) => void) | undefined;

  /** For `onRefusal`, see `PermitPool`. */
  constructor(now: () => number, onRefusal?: (user: Sender) => void) {
    this.#onRefusal = onRefusal;
    this.#clock = new Clock(now, REQUEST_LAG_MS_MAX);
  }

  /** What all tenants hold, in bytes. */
  get total(): number {
    return sumOf([...this.#reservations]);
  }

  /** Opens an empty permit. `drop` is called if it expires. */
  permit({ tenant, subject, address }: HttpSender, drop: () => void = () => {}): Permit {
    const permit = { tenant, subject, address, drop, bytes: 0, shared: null, expiresAt: 0, isClosed: false };
    return {
      hold: (bytes, hasBody) => this.#hold(permit, bytes, hasBody),
      share: (bytes) => this.#share(permit, bytes),
      close: () => this.#close(permit),
    };
  }

  #hold(permit: Reservation, bytes: number, hasBody = false): boolean {
    if (permit.isClosed) return false;
    permit.expiresAt = this.#clock.now() + STALL_MS_MAX;
    if (permit.shared !== null && bytes > 0) return true;
    // A larger response counts as the limit, because otherwise it would never be served.
    const rounded = Math.max(1, Math.ceil(bytes / STEP_BYTES)) * STEP_BYTES;
    const counted = bytes <= SMALL_BYTES && !hasBody ? 0 : Math.min(rounded, HELD_BYTES_MAX);
    if (counted > permit.bytes && !this.#makeRoom(permit, counted, null)) return false;
    this.#resize(permit, counted, null);
    return true;
  }

  #share(permit: Reservation, bytes: Uint8Array): Uint8Array | null {
    if (!this.#hold(permit, 0)) return null;
    const key = `${bytes.length} ${bytes.subarray(0, 64)} ${permit.tenant}`;
    // Only the newest buffer with this key counts, so a response is compared with one buffer at most.
    const known = [...this.#reservations].findLast(({ shared }) => shared?.key === key)?.shared;
    const same = known && isEqual(known.bytes, bytes) ? known : null;
    // Each reader also has one piece of its own in the runtime.
    if (!this.#makeRoom(permit, SMALL_BYTES, same ?? { key, bytes })) return null;
    // Copy, because `bytes` may be a view on a much larger buffer.
    const shared = same ?? { key, bytes: bytes.slice() };
    this.#resize(permit, SMALL_BYTES, shared);
    return shared.bytes;
  }

  /**
   * The rule of `PermitPool`: a tenant never takes more than it leaves free. And a user or an address never
   * takes more than it leaves to the rest of its tenant. A user's only large permit is exempt, because the
   * largest page is more than half of a tenant's share. So are a few small ones.
   */
  #fits(permit: Reservation, bytes: number, shared: SharedBuffer | null): boolean {
    const all = [...this.#reservations].filter((other) => other !== permit);
    all.push({ ...permit, bytes, shared });
    const ofTenant = all.filter(({ tenant }) => tenant === permit.tenant);
    if (permit.tenant === "" && sumOf(ofTenant) <= OWNER_BYTES_MIN) return true;
    // Suppose that twenty tenants declare bodies, and never send them. The others must still append.
    if (sumOf(ofTenant) <= SMALL_BYTES) return true;
    const ofAddress = ofTenant.filter(({ address }) => address !== undefined && address === permit.address);
    const isForSmall = isSmall({ bytes, shared });
    const ofUser = ofSameUser(ofTenant, permit);
    const small = ofUser.filter(isSmall);
    const isExempt = sumOf(small) <= USER_RESERVE_BYTES && (isForSmall || ofUser.length - small.length <= 1);
    const free = 2 * (HELD_BYTES_MAX + (isForSmall ? SMALL_RESERVE_BYTES : 0)) - sumOf(all);
    const leftToTenant = (free - sumOf(ofTenant)) / 2;
    return sumOf(ofAddress) <= leftToTenant && (isExempt || sumOf(ofUser) <= leftToTenant);
  }

  #makeRoom(permit: Reservation, bytes: number, shared: SharedBuffer | null): boolean {
    const added = bytes + (shared?.bytes.length ?? 0);
    if (this.#totalMax + added > UNCONTENDED_BYTES) this.#recount();
    this.#totalMax += added;
    if (this.#totalMax <= UNCONTENDED_BYTES) return true;
    if (this.#reclaimUntil(() => this.#fits(permit, bytes, shared))) return true;
    if (holdsLargeShare(sumOf(ofSameUser([...this.#reservations], permit)), HELD_BYTES_MAX))
      this.#onRefusal?.(permit);
    return false;
  }

  /** Small bodies don't watch for a disconnect, which costs time. So their permits may be left behind. */
  #recount(): void {
    const now = this.#clock.now();
    for (const permit of this.#reservations)
      if (isSmall(permit) && permit.expiresAt <= now) this.#resize(permit, 0, null);
    this.#totalMax = this.total;
  }

  #reclaimUntil(fits: () => boolean): boolean {
    if (fits()) return true;
    const now = this.#clock.now();
    for (const permit of this.#reservations) {
      if (permit.expiresAt > now) continue;
      permit.drop();
      this.#close(permit);
    }
    return fits();
  }

  #close(permit: Reservation): void {
    permit.isClosed = true;
    this.#resize(permit, 0, null);
  }

  #resize(permit: Reservation, bytes: number, shared: SharedBuffer | null): void {
    permit.bytes = bytes;
    permit.shared = shared;
    if (bytes > 0) this.#reservations.add(permit);
    else this.#reservations.delete(permit);
  }
}

const isSmall = ({ bytes, shared }: Pick<Reservation, "bytes" | "shared">): boolean =>
  bytes <= SMALL_BYTES && shared === null;

const ofSameUser = (permits: readonly Reservation[], { tenant, subject }: Sender): readonly Reservation[] =>
  subject === undefined ? [] : permits.filter((one) => one.tenant === tenant && one.subject === subject);

/** What these permits hold together, in bytes. A shared buffer counts once. */
function sumOf(permits: readonly Reservation[]): number {
  const buffers = new Set<SharedBuffer>();
  let sum = 0;
  for (const { bytes, shared } of permits) {
    sum += bytes;
    if (shared !== null) buffers.add(shared);
  }
  for (const { bytes } of buffers) sum += sizeOf(bytes);
  return sum;
}

const sizeOf = ({ length }: Uint8Array): number => Math.min(length, HELD_BYTES_MAX - SMALL_BYTES);

/** Compares arrays of the same length, four bytes at a time. The first word may overlap the second. */
function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  const a = dataViewOf(one);
  const b = dataViewOf(other);
  for (let at = one.length - 4; at > 0; at -= 4)
    if (a.getInt32(at, true) !== b.getInt32(at, true)) return false;
  return a.getInt32(0, true) === b.getInt32(0, true);
}

/** The bytes that all requests of an isolate hold, in front of the cache and behind it. */
export const heldBytesOf = memoize(
  (api: Api) =>
    new HeldBytes(
      () => api.world.now(),
      (user) => noteRefusal(api, user),
    ),
);
