// A client's sessions, normally one for each shard (decision 41). A producer or live reader makes a *claim*
// for its log, and the pool finds or opens the session for it. A session closes with its last claim.
//
// What the pool knows about shards is only a guess. A node answers `moved` for a log that it doesn't have,
// and the Worker routes the next session by the log's name.

import { type ApiRequest, type Connection, logPath } from "../connection.ts";
import { isProblem, isRefusal } from "../errors.ts";
import { isInWorker } from "../in-worker.ts";
import { backoffMs, pause, whenAborted } from "../pause.ts";
import { SharedSession } from "./session.ts";
import { Heartbeat, Socket } from "./socket.ts";
import { Subscriptions } from "./subscriptions.ts";

/** A socket that takes longer than this to open is probably held back by a proxy. */
export const SLOW_OPENING_MS = 5_000;
/** The longest pause between attempts while something blocks WebSockets. */
const BLOCKED_PAUSE_MS_MAX = 30_000;
/** One probe stands for all readers of a shard, so it can afford short pauses: up to 0.8 s. */
const PROBE_DOUBLINGS_MAX = 3;

/** A producer's or live reader's need for a session. */
export class SessionClaim {
  readonly log: string;
  readonly isReader: boolean;
  /** The request that tests for an outage, if the token may not be allowed to read the log's records. */
  readonly probe: ApiRequest | undefined;
  /** Without a session: `failing` after a failed attempt, and `blocked` if plain requests still work. */
  state: "opening" | "failing" | "blocked" = "opening";
  /** Set while the token function fails. */
  error: Error | undefined;
  session: SharedSession | null = null;
  subscriptions: Subscriptions | null = null;
  /** Called after each attempt to open the session. */
  onChange: () => void = () => {};
  release: () => void = () => {};

  constructor(log: string, isReader: boolean, probe?: ApiRequest) {
    this.log = log;
    this.isReader = isReader;
    this.probe = probe;
  }

  changed(): Promise<void> {
    return new Promise((resolve) => {
      this.onChange = resolve;
    });
  }
}

/** The claims that wait for one session. */
interface Opening {
  readonly claims: Set<SessionClaim>;
  readonly stop: AbortController;
  state: SessionClaim["state"];
}

const pools = new WeakMap<Connection, SessionPool>();

/**
 * Returns the connection's pool. In a Worker each caller gets its own, because a socket belongs to the
 * request that opened it, and a client may serve many requests.
 */
export function sessionPoolOf(connection: Connection): SessionPool {
  const pool = pools.get(connection) ?? new SessionPool(connection);
  if (!isInWorker()) pools.set(connection, pool);
  return pool;
}

export class SessionPool {
  readonly #connection: Connection;
  readonly #heartbeat = new Heartbeat();
  /** The open sessions with their claims, oldest first. */
  readonly #sessions = new Map<SharedSession, { claims: Set<SessionClaim>; subscriptions: Subscriptions }>();
  /** The first slot of each known shard. */
  readonly #shards = new Set([0]);
  readonly #openings = new Map<number, Opening>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** The caller must release the claim, and make a new one when its session has ended. */
  claim(log: string, role: "reader" | "producer", probe?: ApiRequest): SessionClaim {
    const claim = new SessionClaim(log, role === "reader", probe);
    this.#place(claim, slotOf(log));
    return claim;
  }

  #place(claim: SessionClaim, slot: number): void {
    const shard = Math.max(...[...this.#shards].filter((first) => first <= slot));
    for (const [session, { claims, subscriptions }] of this.#sessions) {
      if (session.welcome.slots.from !== shard || session.refusedLogs.has(claim.log)) continue;
      if (claim.isReader && subscriptions.isFull) continue;
      hold(claim, claims, session.close);
      claim.session = session;
      claim.subscriptions = subscriptions;
      claim.onChange();
      return;
    }
    const known = this.#openings.get(shard);
    const opening: Opening = known ?? { claims: new Set(), stop: new AbortController(), state: "opening" };
    this.#openings.set(shard, opening);
    claim.state = opening.state;
    hold(claim, opening.claims, () => {
      this.#openings.delete(shard);
      opening.stop.abort();
    });
    // This only rejects when the last claim is released.
    if (known === undefined) this.#open(shard, opening).catch(() => {});
  }

  /** Tries to open a session for as long as anybody waits for it. */
  async #open(shard: number, opening: Opening): Promise<void> {
    const { signal } = opening.stop;
    // Failures in a row that no outage explains. One proves little: the outage may have ended just before the
    // probe, or the probe may have replaced an expired token.
    let unexplained = 0;
    for (let attempt = 0; ; attempt += 1) {
      // The logs take turns, because the first one may be in another shard, and that shard may be down.
      const log = [...opening.claims][attempt % opening.claims.size]?.log ?? "";
      const beganAt = performance.now();
      const session = await this.#connect(log, signal).catch(() => null);
      signal.throwIfAborted();
      if (session !== null) return this.#opened(shard, opening, log, session);
      const weight = performance.now() - beganAt < SLOW_OPENING_MS ? 1 : 2;
      if (unexplained < 2) announce(opening, "failing");
      unexplained = unexplained < 2 && (await this.#outlastOutage(opening)) ? 0 : unexplained + weight;
      if (unexplained >= 2) announce(opening, "blocked");
      const longestMs = Math.min(BLOCKED_PAUSE_MS_MAX, 100 * 2 ** unexplained);
      await pause((longestMs * (1 + Math.random())) / 2, signal);
    }
  }

  async #connect(log: string, signal: AbortSignal): Promise<SharedSession | null> {
    const socket = await Socket.to(this.#connection, log, this.#heartbeat, signal);
    let session: SharedSession | null = null;
    try {
      const first = JSON.parse((await socket.next()) ?? "null");
      if (first?.kind === "welcome") session = new SharedSession(socket, first);
      return session;
    } finally {
      if (session === null) socket.close();
    }
  }

  #opened(shard: number, opening: Opening, log: string, session: SharedSession): void {
    const { from, until } = session.welcome.slots;
    const claims = new Set<SessionClaim>();
    this.#openings.delete(shard);
    this.#shards.add(from).add(until);
    this.#sessions.set(session, { claims, subscriptions: new Subscriptions(this.#connection, session) });
    // The Worker has chosen this shard for `log`. If that is a fork, its name may hash to another one.
    for (const claim of opening.claims) this.#place(claim, claim.log === log ? from : slotOf(claim.log));
    whenAborted(session.ended, () => this.#sessions.delete(session));
    if (claims.size === 0) session.close();
  }

  /**
   * Repeats a plain request until it is answered, and returns whether an attempt failed. Browsers don't say
   * why a socket did not open, and an overload must not move all readers to polls, which cost the cluster
   * more. Producers need no probe, because they continue over HTTP in either case.
   */
  async #outlastOutage(opening: Opening): Promise<boolean> {
    const { signal } = opening.stop;
    const reader = [...opening.claims].find(({ isReader }) => isReader);
    if (reader === undefined) return false;
    let failures = 0;
    const request = reader.probe ?? { path: logPath(reader.log, "records"), query: { from: "tail" } };
    const retries = { retryForMs: Infinity, doublingsMax: PROBE_DOUBLINGS_MAX, onRetry: () => failures++ };
    for (;;) {
      try {
        await this.#connection.json({ ...request, ...retries, signal });
        return failures > 0;
      } catch (error) {
        if (isRefusal(error)) return failures > 0;
        if (isProblem(error, "no-token")) announce(opening, "failing", error);
        await pause(backoffMs(++failures), signal);
      }
    }
  }
}

function hold(claim: SessionClaim, claims: Set<SessionClaim>, onEmpty: () => void): void {
  claims.add(claim);
  claim.release = () => {
    if (claims.delete(claim) && claims.size === 0) onEmpty();
  };
}

function announce(opening: Opening, state: SessionClaim["state"], error?: Error): void {
  opening.state = state;
  for (const claim of opening.claims) {
    claim.state = state;
    claim.error = error;
    claim.onChange();
  }
}

/** The same as `slotOf` in log/slot.ts, whose libraries a browser should not have to load. */
function slotOf(name: string): number {
  let crc = -1;
  for (const character of name.split("~", 1)[0] ?? "") {
    crc ^= character.charCodeAt(0);
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  }
  const half = Math.imul(~crc ^ (~crc >>> 16), 0x85eb_ca6b);
  return Math.imul(half ^ (half >>> 13), 0xc2b2_ae35) >>> 16;
}
