/**
 * Connects sessions to the WebSocket Hibernation API. Sockets stay open while the object is evicted from
 * memory. So each session saves its state in its socket's attachment, and the constructor rebuilds the
 * sessions from there.
 *
 * This file also sets the limits that keep one tenant's sockets from crowding out the others. Each limit is
 * for a tenant that has the node to itself. All tenants together stay below twice that, and one user gets
 * half of it (see `PermitPool`).
 */

import { PermitPool } from "../../isolate/permit-pool.ts";
import { costMs } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import type { StartTimer } from "../../isolate/timers.ts";
import { allSlots, type Slots } from "../../log/slot.ts";
import { secretIdsOf } from "../../protocol/auth/secrets.ts";
import { isCurrentCluster } from "../../protocol/http/cluster-name.ts";
import type { Vars } from "../../protocol/platform/vars.ts";
import { PING_TEXT, PONG_TEXT } from "../../protocol/sessions/messages.ts";
import {
  chargedTenantOf,
  chargedUserOf,
  closeCodes,
  decodeOpening,
  ONLY_READER,
  type SessionState,
  type SocketContext,
  type SocketOpening,
} from "../../protocol/sessions/protocol.ts";
import { type AnswerOf, narrowAnswer } from "../../protocol/transport/answers.ts";
import type { Answer, Request as NodeRequest } from "../../protocol/transport/requests.ts";
import type { Host } from "../host.ts";
import type { Node } from "../node.ts";
import { FanOut, type FanOutOptions } from "../reading/fan-out.ts";
import { fromAttachment, toAttachment } from "./attachment.ts";
import { LeaderWaits } from "./leader-waits.ts";
import { Session, type SessionNode, type SessionSocket } from "./session.ts";
import { UnreadBudget } from "./unread.ts";

/** The most sockets of one tenant. The platform allows 32,768 for the whole object. */
export const SOCKETS_MAX = 10_000;

/** The most live readers of one tenant. Each uses about 600 bytes of memory. */
export const LIVE_READERS_MAX = 20_000;

/** The total length of the appends that one tenant may have in flight. A character uses several bytes. */
const CHARACTERS_MAX = 8_388_608;

/**
 * How far a tenant may exceed its quota of the node's time. Beyond `socket`, its new sockets are refused.
 * Beyond `message`, any message closes the session that sent it. The first limit is much lower, so that a
 * wave of new connections can't close open sessions. The second is higher than the cost of all the appends
 * that a tenant may have in flight.
 */
const debtMsMax = { socket: 100, message: 500 };

/** The alarm for expired tokens is rounded up to a multiple of this, because each alarm costs a write. */
const EXPIRY_STEP_MS = 10_000;

/**
 * How long a socket lasts if the Worker has admitted it with a secret that this node lacks. During a
 * deployment, we can't tell whether that secret is older than ours or newer.
 */
const UNKNOWN_SECRET_MS = 30_000;

/** How long a session waits for its node to answer a request. */
const ASK_TIMEOUT_MS = 10_000;

/** What the sockets need from their object. */
interface SocketDeps {
  readonly state: DurableObjectState;
  readonly env: Vars;
  readonly node: Node;
  readonly host: Host;
  /**
   * Times a session's wait for more appends. Each event runs the host's deadlines that are due, so with one
   * of those, the wait would end at the first of many queued messages (decision 70).
   */
  readonly startTimer: StartTimer;
  /** Runs code as an event of the node. If the code throws, the object is reset. */
  guard(run: () => void): void;
  readonly fanOutOptions: FanOutOptions;
}

/** All sessions at one node. */
export class Sockets implements SessionNode {
  readonly lastRequest = { ms: 0 };
  readonly fanOut: FanOut;
  readonly leaderWaits: LeaderWaits;
  readonly readerPermits = new PermitPool(LIVE_READERS_MAX, (user) => this.#refused(user));
  readonly appendPermits = new PermitPool(CHARACTERS_MAX, (user) => this.#refused(user));
  readonly unread: UnreadBudget<WebSocket>;
  readonly #deps: SocketDeps;
  readonly #secretIds: readonly string[];
  readonly #sessions = new Map<WebSocket, Session>();
  /**
   * The sender of each socket. A socket that this node has closed counts towards its tenant's limit until the
   * client closes it too: the platform still counts it, and can't be made to drop it.
   */
  readonly #holders = new Map<WebSocket, Sender>();
  readonly #permits = new PermitPool(SOCKETS_MAX, (user) => this.#refused(user));
  /** When the next token expires, in ms since the epoch. */
  #firstExpiresAt = Number.POSITIVE_INFINITY;
  #wasSick: boolean;
  #hadReaders = false;

  constructor(deps: SocketDeps) {
    const { state, env, node, host, fanOutOptions } = deps;
    this.#deps = deps;
    this.#secretIds = secretIdsOf(env);
    this.#wasSick = node.isSickFollower;
    this.fanOut = new FanOut(() => node.replica, host, fanOutOptions);
    this.leaderWaits = new LeaderWaits(host);
    this.unread = new UnreadBudget(host, (socket) => isReleased(state, socket));
    for (const socket of state.getWebSockets()) {
      const saved = fromAttachment(socket.deserializeAttachment());
      if (saved === null) {
        if (socket.readyState === WebSocket.OPEN)
          socket.close(closeCodes.moved, "the session can't be resumed");
        continue;
      }
      // A socket can outlive a deployment that changes `TIMBERLINE_CLUSTER`. Its client must not keep writing
      // to the old cluster, which nobody else sees any more.
      if (socket.readyState === WebSocket.OPEN && !isCurrentCluster(env, saved.cluster))
        socket.close(closeCodes.moved, "the Worker now uses a different cluster");
      if (socket.readyState === WebSocket.OPEN && !this.#hasSecretOf(saved))
        socket.close(closeCodes.policy, "the token's secret was replaced");
      if (socket.readyState !== WebSocket.OPEN) this.#hold(socket, saved);
      else this.#add(socket, saved);
    }
    node.followed(this.fanOut.hasReaders);
  }

  /**
   * Sends a request to the node. The caller resumes after the event that answered it has ended, so it must
   * use `guard` to enter the node again.
   */
  readonly ask = <R extends NodeRequest>(request: R): Promise<AnswerOf<R>> =>
    new Promise((resolve) => {
      const answer = (given: Answer): void => resolve(narrowAnswer(request, given));
      this.guard(() => this.#deps.node.request(request, ASK_TIMEOUT_MS, true, answer));
    });

  readonly pause = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      this.#deps.startTimer(ms, resolve);
    });

  readonly now = (): number => this.#deps.host.now();

  get slots(): Slots {
    return this.#deps.node.replica?.slots ?? allSlots;
  }

  log(line: object): void {
    console.log(JSON.stringify({ ...line, node: this.#deps.state.id.name }));
  }

  guard(run: () => void): void {
    this.#deps.guard(run);
  }

  /** Accepts a WebSocket, or responds with the reason for refusing it. */
  open(request: Request): Response {
    const opening = decodeOpening(new URL(request.url).searchParams.get("opening") ?? "");
    const { replica } = this.#deps.node;
    if (replica === null || replica.isRemoved) return new Response("no member", { status: 404 });
    if (this.#deps.node.hasDiverged) return new Response("diverged", { status: 503 });
    if (this.#deps.node.isCutOff) return new Response("cut off", { status: 503 });
    const hasRoom = this.#permits.hasRoom(opening, 1) && this.#hasReadEnough(opening);
    if (!hasRoom || !this.#spend(opening, costMs.request, debtMsMax.socket))
      return new Response("too many sockets", { status: 429 });
    if (this.#hasSecretOf(opening)) return this.#accept(opening);
    const expiresAt = Math.min(opening.grant.expiresAt ?? Infinity, this.now() + UNKNOWN_SECRET_MS);
    return this.#accept({ ...opening, grant: { ...opening.grant, expiresAt } });
  }

  #hasSecretOf({ secretId }: SocketContext): boolean {
    return secretId === undefined || this.#secretIds.includes(secretId);
  }

  #hasReadEnough(opening: SocketOpening): boolean {
    const tenant = chargedTenantOf(opening);
    if (this.unread.hasRoomForRecords(tenant, chargedUserOf(opening))) return true;
    if (this.unread.hasRoomForRecords(tenant)) this.#refused(opening);
    return false;
  }

  #refused(user: Sender): void {
    this.#deps.host.history.refusedUser(user, this.now());
  }

  message(socket: WebSocket, message: string | ArrayBuffer): void {
    const session = this.#sessions.get(socket);
    if (session === undefined) return;
    const length = typeof message === "string" ? message.length : message.byteLength;
    if (this.#spend(session.context, costMs.item + length * costMs.byteSent, debtMsMax.message))
      session.message(message);
    else session.close(closeCodes.overloaded, "the tenant has exceeded its quota");
  }

  /**
   * Charges a sender for work that can't be queued. Returns false if the sender's debt already exceeds
   * `debtMs`, in which case the caller must refuse the work.
   */
  #spend(sender: Sender, ms: number, debtMs: number): boolean {
    const limiter = this.#deps.node.replica?.limiter;
    if (limiter !== undefined && limiter.debtMs(sender) > debtMs) {
      if (limiter.isBusyUser(sender)) this.#refused(sender);
      return false;
    }
    this.charge(sender, ms);
    return true;
  }

  charge(sender: Sender, ms: number): void {
    this.#deps.node.replica?.limiter.charge(sender, ms);
  }

  get watches(): number {
    return [...this.#sessions.values()].filter(({ isWatch }) => isWatch).length;
  }

  heldBy(tenant: string): number {
    return this.#permits.heldBy(tenant);
  }

  /** Call this when a socket was closed or lost. */
  gone(socket: WebSocket): void {
    this.#remove(socket);
    const sender = this.#holders.get(socket);
    this.#holders.delete(socket);
    if (sender !== undefined) this.#permits.giveBack(sender, 1);
    // Complete the closing handshake now. The runtime might not do so until the object is idle.
    if (socket.readyState === WebSocket.CLOSING) socket.close(1000);
  }

  /** Called after every event at the node. */
  settled(): void {
    // A removed node learns of no more commits.
    if (this.#sessions.size > 0 && (this.#deps.node.replica?.isRemoved ?? true))
      this.#closeAll("the node is no longer a member");
    if (this.#deps.node.hasDiverged) this.#closeAll("the node has diverged");
    if (this.fanOut.hasReaders && this.#deps.node.isCutOff) this.#closeAll("the node is cut off");
    this.#leaveIfSick();
    this.#endExpired();
    const term = this.#deps.node.replica?.ledTerm ?? null;
    if (term !== null) this.leaderWaits.sawLeader(term);
    this.fanOut.settled();
    this.#deps.node.followed(this.fanOut.hasReaders);
    // A reader may arrive without a cycle, at a node that has put its alarm off.
    if (this.fanOut.hasReaders && !this.#hadReaders) this.#deps.node.keepAlarm();
    this.#hadReaders = this.fanOut.hasReaders;
  }

  #accept({ protocol, position, ...context }: SocketOpening): Response {
    const { 0: client, 1: socket } = new WebSocketPair();
    const { state } = this.#deps;
    state.acceptWebSocket(socket);
    state.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING_TEXT, PONG_TEXT));
    const readers = position === null ? [] : [{ id: ONLY_READER, ...position }];
    this.#add(socket, { ...context, readers }).begin();
    const headers = protocol === null ? {} : { "Sec-WebSocket-Protocol": protocol };
    return new Response(null, { status: 101, webSocket: client, headers });
  }

  #add(socket: WebSocket, state: SessionState): Session {
    const session = new Session(wireOf(socket, this.unread, state), this, state);
    this.#sessions.set(socket, session);
    this.#hold(socket, session.context);
    this.#firstExpiresAt = Math.min(this.#firstExpiresAt, session.expiresAt);
    return session;
  }

  #hold(socket: WebSocket, { tenant = "", subject }: Sender): void {
    this.#holders.set(socket, { tenant, subject });
    this.#permits.take({ tenant, subject }, 1);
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

  /**
   * Sends the clients away once, when this node falls sick. The Worker then tries it last. So a client that
   * comes back has found no other node, and may stay.
   */
  #leaveIfSick(): void {
    const { isSickFollower } = this.#deps.node;
    if (isSickFollower && !this.#wasSick) this.#closeAll("the node is slow or failing");
    this.#wasSick = isSickFollower;
  }

  /** Makes all clients continue at another node. */
  #closeAll(reason: string): void {
    for (const [socket, session] of [...this.#sessions]) {
      session.close(closeCodes.moved, reason);
      this.#remove(socket);
    }
  }
}

/**
 * Whether the runtime has released a socket and its buffer, after which `getTags` throws. `readyState` does
 * not show this, because it reports a socket as closed much earlier.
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
 * Wraps a WebSocket so that using it after it was lost does nothing, instead of throwing. The object learns
 * about the loss through a separate event.
 */
function wireOf(socket: WebSocket, unread: UnreadBudget<WebSocket>, state: SessionState): SessionSocket {
  const [tenant, user] = [chargedTenantOf(state), chargedUserOf(state)];
  const isOpen = (): boolean => socket.readyState === WebSocket.OPEN;
  return {
    send: (message) => isOpen() && unread.send(socket, tenant, message, user),
    close: (code, reason) => isOpen() && socket.close(code, reason),
    save: (saved) => isOpen() && socket.serializeAttachment(toAttachment(saved)),
  };
}
