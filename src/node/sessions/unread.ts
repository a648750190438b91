import { lowered } from "../../core/soft-invariant.ts";
import { PermitPool } from "../../protocol/transport/rate-limiter.ts";
import type { Host } from "../host.ts";

/**
 * The unread bytes that a tenant may have at one node, if it is alone. Beyond `records` its live readers
 * wait. Answers can't wait, so beyond `all` its sessions are closed. The difference is more than the largest
 * page.
 */
export const unreadBytesMax = { records: 16_777_216, all: 25_165_824 } as const;

/** The memory that a waiting message takes in addition to its own bytes. */
const MESSAGE_BYTES = 256;

/** The pause between two polls of the sockets, ms. The runtime has no event for a buffer that drains. */
const POLL_MS = 50;

/**
 * The most sockets of a tenant that resume after one poll. Each costs the tenant time, even if no room is
 * left for it.
 */
const RESUMED_MAX = 256;

/** A socket, as far as it is counted. */
type CountedSocket = Pick<WebSocket, "send"> &
  Pick<EventTarget, "addEventListener"> & {
    /** An older workerd, which a project may run locally, lacks this field. Then nothing is bounded. */
    readonly bufferedAmount?: number;
  };

const bufferedIn = ({ bufferedAmount = 0 }: CountedSocket): number => bufferedAmount;

/** What a session asks about the unread bytes of its tenant. */
export type UnreadLimit = Omit<Unread<never>, "send">;

/** The messages that waited in the buffer of a socket at the last poll, and all that were sent since. */
interface Backlog {
  readonly tenant: string;
  /** The bytes of each message, oldest first. */
  readonly sizes: number[];
  bytes: number;
}

/**
 * Bounds what waits in a node's memory because the clients of a tenant don't read it. Credit can't do that: a
 * client may give credit without reading. A closed socket counts until its buffer is empty or dropped. Tokens
 * for all logs are not counted.
 *
 * Nothing here is stored, because an object keeps its memory while a socket has something to send.
 */
export class Unread<Socket extends CountedSocket> {
  readonly #host: Pick<Host, "now" | "after">;
  readonly #isReleased: (socket: Socket) => boolean;
  readonly #pool = new PermitPool(unreadBytesMax.all);
  readonly #backlogs = new Map<Socket, Backlog>();
  readonly #watched = new WeakSet<Socket>();
  /** What waits for room, by tenant, oldest first. A timer runs while a tenant is here. */
  readonly #waiting = new Map<string, Set<() => void>>();
  #polledAt = 0;

  /** `isReleased`: whether the runtime has dropped a closed socket, and its buffer with it. */
  constructor(host: Pick<Host, "now" | "after">, isReleased: (socket: Socket) => boolean) {
    this.#host = host;
    this.#isReleased = isReleased;
  }

  send(socket: Socket, tenant: string, message: string | Uint8Array): void {
    if (tenant === "") {
      socket.send(message);
      return;
    }
    const before = bufferedIn(socket);
    socket.send(message);
    const size = bufferedIn(socket) - before;
    const backlog = this.#backlogs.get(socket) ?? this.#begin(socket, tenant);
    backlog.sizes.push(size);
    backlog.bytes += size;
    this.#pool.take(tenant, size + MESSAGE_BYTES);
  }

  hasRoomForRecords(tenant: string): boolean {
    return this.#hasRoom(tenant, unreadBytesMax.all - unreadBytesMax.records);
  }

  hasRoomForAnswers(tenant: string): boolean {
    return this.#hasRoom(tenant, 0);
  }

  /** Calls `resume` once, when the tenant has room for records. */
  wait(tenant: string, resume: () => void): void {
    if (!this.#waiting.has(tenant)) this.#resumeLater(tenant);
    this.#waiting.set(tenant, (this.#waiting.get(tenant) ?? new Set()).add(resume));
  }

  /** Ends a wait without calling `resume`. */
  stopWaiting(tenant: string, resume: () => void): void {
    this.#waiting.get(tenant)?.delete(resume);
  }

  /**
   * Whether a tenant has room for more than `spare` bytes. It always has if it has no unread bytes, whatever
   * others hold.
   */
  #hasRoom(tenant: string, spare: number): boolean {
    if (tenant === "") return true;
    if (Math.abs(this.#host.now() - this.#polledAt) >= POLL_MS) this.#poll();
    return this.#pool.heldBy(tenant) === 0 || this.#pool.hasRoom(tenant, spare + 1);
  }

  #begin(socket: Socket, tenant: string): Backlog {
    if (!this.#watched.has(socket)) socket.addEventListener("error", () => this.#shrink(socket, 0));
    this.#watched.add(socket);
    const backlog = { tenant, sizes: [], bytes: 0 };
    this.#backlogs.set(socket, backlog);
    return backlog;
  }

  /**
   * Gives back the permits of the messages that have left the buffers. The `bufferedAmount` of a lost socket
   * keeps its last value. If the socket was lost before its client closed it, it gets an `error` event.
   * Otherwise it gets no event, and only `isReleased` shows the loss.
   */
  #poll(): void {
    this.#polledAt = this.#host.now();
    for (const socket of this.#backlogs.keys())
      this.#shrink(socket, this.#isReleased(socket) ? 0 : bufferedIn(socket));
  }

  /** Gives back the permits of a socket's oldest messages. `left`: the bytes that remain in its buffer. */
  #shrink(socket: Socket, left: number): void {
    const backlog = this.#backlogs.get(socket);
    if (backlog === undefined) return;
    const { tenant, sizes, bytes } = backlog;
    let count = 0;
    for (const size of sizes) {
      if (backlog.bytes - size < left) break;
      backlog.bytes = lowered(backlog.bytes, size, "the unread bytes of a socket");
      count += 1;
    }
    sizes.splice(0, count);
    this.#pool.giveBack(tenant, bytes - backlog.bytes + count * MESSAGE_BYTES);
    if (sizes.length === 0) this.#backlogs.delete(socket);
  }

  #resumeLater(tenant: string): void {
    this.#host.after(POLL_MS, () => {
      const waiting = this.#waiting.get(tenant) ?? new Set();
      for (const resume of this.hasRoomForRecords(tenant) ? [...waiting].slice(0, RESUMED_MAX) : []) {
        waiting.delete(resume);
        resume();
      }
      if (waiting.size > 0) this.#resumeLater(tenant);
      else this.#waiting.delete(tenant);
    });
  }
}
