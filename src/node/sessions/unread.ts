/**
 * Limits the memory that a tenant's unread messages use at a node. Credit is not enough for that: a client
 * could keep granting credit without ever reading its socket, until the send buffer had filled the object's
 * memory. So this file tracks the `bufferedAmount` of each socket.
 *
 * A closed socket still counts until its buffer is drained or released. Tokens for all logs have the empty
 * string as their tenant, and only their users are limited. Nothing here needs to be stored, because an
 * object does not hibernate while a socket has something to send.
 */

import { checkedSubtract } from "../../base/soft-invariant.ts";
import { PermitPool } from "../../isolate/permit-pool.ts";
import type { Host } from "../host.ts";

/**
 * The unread bytes that a tenant may have if it has the node to itself. Beyond `records`, its live readers
 * are paused. Answers can't be paused, so beyond `all` its sessions are closed. The limits are more than the
 * largest page apart, so that records alone don't close a session. A batch of 1.5 MB can be 9 MB of JSON.
 */
export const unreadBytesMax = { records: 16_777_216, all: 26_214_400 } as const;

/**
 * The same limits for one user (`chargedUserOf`). All bidders of an auction are one tenant, and one who
 * never reads must not pause the others. Closing that socket would free nothing, and a limit for each socket
 * would only make its user open more. So a user is stopped well before the tenant's readers are.
 */
export const userUnreadBytesMax = { records: 1_048_576, all: 10_485_760 } as const;

/**
 * What a tenant's users always get beside the one with the most unread bytes. Suppose that a login gives each
 * user three prefixes, and one user stalls in all three. That uses up the node's room. We can't add up equal
 * subjects instead, because they may be different people.
 */
const assuredBytes = { records: 262_144, all: 2_097_152 } as const;

/** Nothing is assured once all tenants together have this many unread bytes. */
const ASSURED_TOTAL_MAX = 2 * unreadBytesMax.all + 8_388_608;

/** The memory overhead of one buffered message. */
const MESSAGE_BYTES = 256;

/** How often the buffers are polled. The runtime has no event for a buffer that drains. */
const POLL_MS = 50;

/**
 * The most sessions of a tenant that resume after one poll. Each one costs the tenant time, even if those
 * before it have already used up the room.
 */
const RESUMED_MAX = 256;

/** The part of a WebSocket that this file uses. */
type CountedSocket = Pick<WebSocket, "send"> &
  Pick<EventTarget, "addEventListener"> & {
    /** Missing in older versions of workerd, which a project may run locally. No limit applies there. */
    readonly bufferedAmount?: number;
  };

const bufferedIn = ({ bufferedAmount = 0 }: CountedSocket): number => bufferedAmount;

/** What a session asks about the unread bytes of its tenant. */
export type UnreadLimit = Omit<UnreadBudget<never>, "send">;

/** The messages that were in a socket's buffer at the last poll, and all that were sent since. */
interface Backlog {
  readonly tenant: string;
  readonly user: string | undefined;
  /** The bytes of each message, oldest first. */
  readonly sizes: number[];
  bytes: number;
}

export class UnreadBudget<Socket extends CountedSocket> {
  readonly #host: Pick<Host, "now" | "after">;
  readonly #isReleased: (socket: Socket) => boolean;
  readonly #pool = new PermitPool(unreadBytesMax.all);
  readonly #bytesByUser = new Map<string, number>();
  /** Each tenant's user with the most unread bytes, at the last poll. */
  readonly #worstUsers = new Map<string, string | undefined>();
  readonly #backlogs = new Map<Socket, Backlog>();
  readonly #watched = new WeakSet<Socket>();
  /** The waiting callbacks and their users, by tenant and oldest first. A timer runs for each tenant. */
  readonly #waiting = new Map<string, Map<() => void, string | undefined>>();
  #polledAt = 0;

  /** `isReleased` says whether the runtime has released a closed socket, and with it its buffer. */
  constructor(host: Pick<Host, "now" | "after">, isReleased: (socket: Socket) => boolean) {
    this.#host = host;
    this.#isReleased = isReleased;
  }

  send(socket: Socket, tenant: string, message: string | Uint8Array, user?: string): void {
    if (tenant === "" && user === undefined) {
      socket.send(message);
      return;
    }
    const before = bufferedIn(socket);
    socket.send(message);
    const size = bufferedIn(socket) - before;
    const backlog = this.#backlogs.get(socket) ?? this.#begin(socket, tenant, user);
    backlog.sizes.push(size);
    backlog.bytes += size;
    this.#pool.take({ tenant }, size + MESSAGE_BYTES);
    this.#count(user, size + MESSAGE_BYTES);
  }

  hasRoomForRecords(tenant: string, user?: string): boolean {
    const spare = unreadBytesMax.all - unreadBytesMax.records;
    const hasRoom =
      this.#hasRoom(tenant, spare) || this.#heldBesideWorst(tenant, user) < assuredBytes.records;
    return hasRoom && this.#heldBy(user) < userUnreadBytesMax.records;
  }

  hasRoomForAnswers(tenant: string, user?: string): boolean {
    const hasRoom = this.#hasRoom(tenant, 0) || this.#heldBesideWorst(tenant, user) < assuredBytes.all;
    return hasRoom && this.#heldBy(user) < userUnreadBytesMax.all;
  }

  /** Calls `resume` once, when the tenant and the user have room for records. */
  wait(tenant: string, resume: () => void, user?: string): void {
    if (!this.#waiting.has(tenant)) this.#resumeLater(tenant);
    this.#waiting.set(tenant, (this.#waiting.get(tenant) ?? new Map()).set(resume, user));
  }

  /** Ends a wait without calling `resume`. */
  stopWaiting(tenant: string, resume: () => void): void {
    this.#waiting.get(tenant)?.delete(resume);
  }

  /**
   * Whether a tenant has room for more than `spare` bytes. A tenant with no unread bytes always has room, so
   * other tenants can't lock it out.
   */
  #hasRoom(tenant: string, spare: number): boolean {
    if (Math.abs(this.#host.now() - this.#polledAt) >= POLL_MS) this.#poll();
    return tenant === "" || this.#pool.heldBy(tenant) === 0 || this.#pool.hasRoom({ tenant }, spare + 1);
  }

  /** Infinite for a sender to whom nothing is assured. */
  #heldBesideWorst(tenant: string, user: string | undefined): number {
    if (user === undefined || this.#pool.total >= ASSURED_TOTAL_MAX) return Number.POSITIVE_INFINITY;
    const [worst, held] = [this.#worstUsers.get(tenant), this.#pool.heldBy(tenant)];
    if (user !== worst) return held - this.#heldBy(worst);
    return held < assuredBytes.records ? held : Number.POSITIVE_INFINITY;
  }

  #heldBy(user: string | undefined): number {
    return user === undefined ? 0 : (this.#bytesByUser.get(user) ?? 0);
  }

  #count(user: string | undefined, change: number): void {
    if (user === undefined) return;
    const bytes = this.#heldBy(user) + change;
    if (bytes > 0) this.#bytesByUser.set(user, bytes);
    else this.#bytesByUser.delete(user);
  }

  #begin(socket: Socket, tenant: string, user: string | undefined): Backlog {
    if (!this.#watched.has(socket)) socket.addEventListener("error", () => this.#shrink(socket, 0));
    this.#watched.add(socket);
    const backlog = { tenant, user, sizes: [], bytes: 0 };
    this.#backlogs.set(socket, backlog);
    return backlog;
  }

  /**
   * Releases the permits of the messages that have left the buffers. A lost socket needs care, because its
   * `bufferedAmount` never drops. If it was lost before its client closed it, it gets an `error` event.
   * Otherwise there is no event, and only `isReleased` shows the loss.
   */
  #poll(): void {
    this.#polledAt = this.#host.now();
    for (const socket of this.#backlogs.keys())
      this.#shrink(socket, this.#isReleased(socket) ? 0 : bufferedIn(socket));
    this.#worstUsers.clear();
    for (const { tenant, user } of this.#backlogs.values())
      if (this.#heldBy(user) > this.#heldBy(this.#worstUsers.get(tenant))) this.#worstUsers.set(tenant, user);
  }

  /** Releases the permits of a socket's oldest messages, given that `left` bytes remain in its buffer. */
  #shrink(socket: Socket, left: number): void {
    const backlog = this.#backlogs.get(socket);
    if (backlog === undefined) return;
    const { tenant, user, sizes, bytes } = backlog;
    let count = 0;
    for (const size of sizes) {
      if (backlog.bytes - size < left) break;
      backlog.bytes = checkedSubtract(backlog.bytes, size, "the unread bytes of a socket");
      count += 1;
    }
    sizes.splice(0, count);
    const freed = bytes - backlog.bytes + count * MESSAGE_BYTES;
    this.#pool.giveBack({ tenant }, freed);
    this.#count(user, -freed);
    if (sizes.length === 0) this.#backlogs.delete(socket);
  }

  #resumeLater(tenant: string): void {
    this.#host.after(POLL_MS, () => {
      const waiting = this.#waiting.get(tenant) ?? new Map<() => void, undefined>();
      const ready = [...waiting].filter(([, user]) => this.hasRoomForRecords(tenant, user));
      for (const [resume] of ready.slice(0, RESUMED_MAX)) {
        waiting.delete(resume);
        resume();
      }
      if (waiting.size > 0) this.#resumeLater(tenant);
      else this.#waiting.delete(tenant);
    });
  }
}
