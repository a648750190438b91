import { isInUse } from "../../protocol/http/cluster-name.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { PING_TEXT, PONG_TEXT } from "../../protocol/sessions/messages.ts";
import {
  closeCodes,
  decodeOpening,
  ONLY_READER,
  readerOf,
  type SessionState,
  type SocketOpening,
} from "../../protocol/sessions/protocol.ts";
import { type AnswerOf, answerTo } from "../../protocol/transport/answers.ts";
import { costMs, PermitPool } from "../../protocol/transport/rate-limiter.ts";
import type { Answer, Request as NodeRequest } from "../../protocol/transport/requests.ts";
import type { Host } from "../host.ts";
import type { Node } from "../node.ts";
import { FanOut, type FanOutOptions } from "../reading/fan-out.ts";
import { Session, type SessionNode, type Wire } from "./session.ts";
import { Unread } from "./unread.ts";

/**
 * The most sockets of a tenant that is alone at a node. All tenants together have less than twice as many;
 * the platform's limit is 32,768.
 */
export const SOCKETS_MAX = 10_000;

/** The most live readers of a tenant that is alone at a node. Each takes about 600 bytes of memory. */
export const LIVE_READERS_MAX = 20_000;

/**
 * The most characters of appends that a tenant has in flight, if it is alone. Each character takes several
 * bytes of memory.
 */
const CHARACTERS_MAX = 8_388_608;

/**
 * How much work a tenant may have had beyond its quota, ms. Beyond `socket`, its new sockets are refused.
 * Beyond `message`, a message closes its session. `socket` is much lower, so a wave of new connections closes
 * no open session. All the appends that a tenant may have in flight cost less than `message`.
 */
const debtMsMax = { socket: 100, message: 500 };

/** How late the alarm for expired tokens may be, ms: each alarm costs a write. */
const EXPIRY_STEP_MS = 10_000;

/** How long a request of a session to its node may take, ms. */
const ASK_TIMEOUT_MS = 10_000;

/** What the sockets need from their object. */
interface SocketDeps {
  readonly state: DurableObjectState;
  readonly env: Pick<Env, "TIMBERLINE_CLUSTER">;
  readonly node: Node;
  readonly host: Host;
  /** Runs an input to the node. If it throws, the object is dropped. */
  guard(run: () => void): void;
  readonly fanOutOptions: FanOutOptions;
}

/** The sessions at one node, each with a socket that outlives the memory of the object (hibernation). */
export class Sockets implements SessionNode {
  readonly lastCall = { ms: 0 };
  readonly fanOut: FanOut;
  readonly readerPermits = new PermitPool(LIVE_READERS_MAX);
  readonly appendPermits = new PermitPool(CHARACTERS_MAX);
  readonly unread: Unread<WebSocket>;
  readonly #deps: SocketDeps;
  readonly #sessions = new Map<WebSocket, Session>();
  /**
   * The tenant of each socket. A socket that this node has closed counts towards its tenant's limit until the
   * client closes it too: the platform still counts it, and can't be made to drop it.
   */
  readonly #holders = new Map<WebSocket, string>();
  readonly #permits = new PermitPool(SOCKETS_MAX);
  /** When the first token expires, ms since the epoch. */
  #firstExpiresAt = Number.POSITIVE_INFINITY;

  constructor(deps: SocketDeps) {
    const { state, env, node, host, fanOutOptions } = deps;
    this.#deps = deps;
    this.fanOut = new FanOut(() => node.replica, host, fanOutOptions);
    this.unread = new Unread(host, (socket) => isReleased(state, socket));
    for (const socket of state.getWebSockets()) {
      const saved = socket.deserializeAttachment() as SessionState | null;
      if (saved === null) continue;
      // A socket can outlive a deployment. Its client must not go on writing to a cluster that nobody else
      // sees any more.
      if (socket.readyState === WebSocket.OPEN && !isInUse(env, saved.cluster))
        socket.close(closeCodes.moved, "the Worker has another cluster now");
      if (socket.readyState !== WebSocket.OPEN) this.#hold(socket, saved.tenant ?? "");
      else this.#add(socket, saved);
    }
    node.followed(this.fanOut.hasReaders);
  }

  /**
   * Asks the node. The answer resumes the caller outside of the event, so the caller must enter the node
   * through `guard`.
   */
  readonly ask = <R extends NodeRequest>(request: R): Promise<AnswerOf<R>> =>
    new Promise((resolve) => {
      const answer = (given: Answer): void => resolve(answerTo(request, given));
      this.guard(() => this.#deps.node.request(request, ASK_TIMEOUT_MS, true, answer));
    });

  readonly pause = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      this.#deps.host.after(ms, resolve);
    });

  readonly now = (): number => this.#deps.host.now();

  get firstSlot(): number {
    return this.#deps.node.replica?.slots.from ?? 0;
  }

  log(line: object): void {
    console.log(JSON.stringify({ ...line, node: this.#deps.state.id.name }));
  }

  guard(run: () => void): void {
    this.#deps.guard(run);
  }

  /** Accepts a WebSocket (101), or answers why not. */
  open(request: Request): Response {
    const opening = decodeOpening(new URL(request.url).searchParams.get("opening") ?? "");
    const { replica } = this.#deps.node;
    if (replica === null || replica.isRemoved) return new Response("no member", { status: 404 });
    const { tenant = "" } = opening;
    const hasRoom = this.#permits.hasRoom(tenant, 1) && this.unread.hasRoomForRecords(readerOf(opening));
    if (!hasRoom || !this.#spend(tenant, costMs.request, debtMsMax.socket))
      return new Response("too many sockets", { status: 429 });
    return this.#accept(opening);
  }

  message(socket: WebSocket, message: string | ArrayBuffer): void {
    const session = this.#sessions.get(socket);
    if (session === undefined) return;
    const length = typeof message === "string" ? message.length : message.byteLength;
    if (this.#spend(session.tenant, costMs.item + length * costMs.byteSent, debtMsMax.message))
      session.message(message);
    else session.close(closeCodes.overloaded, "the tenant sends more than its quota");
  }

  /**
   * Charges work that can't wait for its turn. False: the tenant is too far beyond its quota, and the work
   * must not be done.
   */
  #spend(tenant: string, ms: number, debtMs: number): boolean {
    const limiter = this.#deps.node.replica?.limiter;
    if (limiter !== undefined && limiter.debtMs(tenant) > debtMs) return false;
    this.charge(tenant, ms);
    return true;
  }

  charge(tenant: string, ms: number): void {
    this.#deps.node.replica?.limiter.charge(tenant, ms);
  }

  get watches(): number {
    return [...this.#sessions.values()].filter(({ isWatch }) => isWatch).length;
  }

  heldBy(tenant: string): number {
    return this.#permits.heldBy(tenant);
  }

  /** The socket was closed, or is lost. */
  gone(socket: WebSocket): void {
    this.#remove(socket);
    const tenant = this.#holders.get(socket);
    this.#holders.delete(socket);
    if (tenant !== undefined) this.#permits.giveBack(tenant, 1);
    // The runtime may delay its own answer to a close until the object has no work.
    if (socket.readyState === WebSocket.CLOSING) socket.close(1000);
  }

  /** Called after every event at the node. */
  settled(): void {
    if (this.#sessions.size > 0 && (this.#deps.node.replica?.isRemoved ?? true)) this.#closeAll();
    this.#endExpired();
    this.fanOut.settled();
    this.#deps.node.followed(this.fanOut.hasReaders);
  }

  #accept({ protocol, position, ...fixed }: SocketOpening): Response {
    const { 0: client, 1: socket } = new WebSocketPair();
    const { state } = this.#deps;
    state.acceptWebSocket(socket);
    state.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING_TEXT, PONG_TEXT));
    const readers = position === null ? [] : [{ id: ONLY_READER, ...position }];
    this.#add(socket, { ...fixed, readers }).begin();
    const headers = protocol === null ? {} : { "Sec-WebSocket-Protocol": protocol };
    return new Response(null, { status: 101, webSocket: client, headers });
  }

  #add(socket: WebSocket, state: SessionState): Session {
    const session = new Session(wireOf(socket, this.unread, readerOf(state)), this, state);
    this.#sessions.set(socket, session);
    this.#hold(socket, session.tenant);
    this.#firstExpiresAt = Math.min(this.#firstExpiresAt, session.expiresAt);
    return session;
  }

  #hold(socket: WebSocket, tenant: string): void {
    this.#holders.set(socket, tenant);
    this.#permits.take(tenant, 1);
  }

  #remove(socket: WebSocket): void {
    this.#sessions.get(socket)?.gone();
    this.#sessions.delete(socket);
  }

  /**
   * Closes the sessions whose tokens have expired. The runtime answers pings without the object, so only the
   * alarm can end a session that sends nothing but pings.
   */
  #endExpired(): void {
    if (this.now() >= this.#firstExpiresAt) {
      const ended = [...this.#sessions].filter(([, session]) => session.hasExpired());
      for (const [socket] of ended) this.#remove(socket);
      const times = Array.from(this.#sessions.values(), ({ expiresAt }) => expiresAt);
      this.#firstExpiresAt = times.reduce((first, at) => Math.min(first, at), Number.POSITIVE_INFINITY);
    }
    if (this.#firstExpiresAt < Number.POSITIVE_INFINITY)
      this.#deps.host.wakeAt(Math.ceil(this.#firstExpiresAt / EXPIRY_STEP_MS) * EXPIRY_STEP_MS);
  }

  /** A removed node learns of no more commits, so its clients must continue at another node. */
  #closeAll(): void {
    for (const [socket, session] of [...this.#sessions]) {
      session.close(closeCodes.moved, "the node is no member any more");
      this.#remove(socket);
    }
  }
}

/**
 * Whether the runtime has dropped a socket. A dropped socket has no tags. `readyState` can't tell: it says
 * closed much earlier.
 */
function isReleased(state: DurableObjectState, socket: WebSocket): boolean {
  if (socket.readyState === WebSocket.OPEN) return false;
  try {
    state.getTags(socket);
    return false;
  } catch {
    return true;
  }
}

/**
 * The wire of a WebSocket. It skips a lost socket, which would throw at every use. The object learns of the
 * loss separately.
 */
function wireOf(socket: WebSocket, unread: Unread<WebSocket>, reader: string): Wire {
  const isOpen = (): boolean => socket.readyState === WebSocket.OPEN;
  return {
    send: (message) => isOpen() && unread.send(socket, reader, message),
    close: (code, reason) => isOpen() && socket.close(code, reason),
    save: (state) => isOpen() && socket.serializeAttachment(state),
  };
}
