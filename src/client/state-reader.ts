// Implements `Handler.follow`, over a shared session, server-sent events or short polls (decision 65).
//
// A state comes from a *read* through the Worker, which is linearizable, or is *pushed* by a node, which may
// lag. Each connection begins with a read, which also refreshes the token and gives a proper error.
//
// Invariant: the reader does one thing at a time, while pushes wait in a mailbox. So a read begins after all
// states that the caller has got, and is never older than they are. A push has to prove that it is newer.

import type { StateAtPosition } from "./calls.ts";
import type { Connection } from "./connection.ts";
import { isProblem, isRefusal, TimberlineError } from "./errors.ts";
import { receiveStateEvents, shortPollTurn, tryReserveConnection } from "./live-http.ts";
import { logDeletedError, RETRY_MS, sessionPoolForReader, type TailOptions } from "./live-reader.ts";
import type { Signalled } from "./options.ts";
import { backoffMs, pause, unlessAborted, whenAborted } from "./pause.ts";
import type { SessionClaim, SessionPool } from "./sessions/pool.ts";
import {
  Mailbox,
  type MailboxEnd,
  type StatePush,
  type StateTarget,
  toStateAtPosition,
  type WireState,
} from "./state-mailbox.ts";

/** The options of `Handler.follow`. */
export interface FollowOptions extends Signalled {
  /**
   * Called with `live` when your loop has handled the current state, and with `connecting` during an outage.
   * `error` may say what the reader is waiting for, such as `no-token` or `handler-blocked`.
   * @default none
   */
  readonly onStatus?: (status: "connecting" | "live", error?: Error) => void;
  /**
   * Forces one transport. While it is unavailable, the reader polls about once a second.
   * @default the first of "websocket", "events" and "poll" that works
   */
  readonly via?: TailOptions["via"];
}

/** Pages of one state each. */
type States<End = void> = AsyncGenerator<readonly StateAtPosition[], End, undefined>;

/** A connection that ends sooner than this counts as a failure. */
const SHORT_MS = 2_000;
/** The least time between reads on one connection. During a rollout, each change makes all readers ask. */
const READ_INTERVAL_MS = 250;

/** Follows a state. Throws if the signal aborts, the login or the log ends, or a read is refused. */
export class StateReader {
  readonly #connection: Connection;
  readonly #target: StateTarget;
  readonly #options: FollowOptions;
  readonly #stop = new AbortController();
  readonly #signal = this.#stop.signal;
  readonly #pool: SessionPool | null;
  /** The reader keeps its claim while it falls back, and so learns when a session has opened. */
  #claim: SessionClaim | null = null;
  /** The newest state, as text because the caller may change its object. It is empty at first. */
  #latest = { text: "", epoch: 0, index: 0 };
  #isLive = false;
  #failures = 0;
  /** When an event stream last failed to open although reads work. A proxy may hold streams back. */
  #eventsFailedAt = Number.NEGATIVE_INFINITY;
  /** How many connections in a row were such streams. */
  #unopened = 0;

  /** Throws a `TypeError` if this runtime does not have the transport that the options force. */
  constructor(connection: Connection, target: StateTarget, options: FollowOptions) {
    this.#connection = connection;
    this.#target = target;
    this.#options = options;
    this.#pool = sessionPoolForReader(connection, options.via);
  }

  async *states(signal: AbortSignal): States {
    const release = whenAborted(signal, () => this.#stop.abort(signal.reason));
    const releaseLogin = this.#connection.login.whenEnded((reason) => this.#stop.abort(reason));
    whenAborted(this.#signal, () => this.#releaseClaim());
    try {
      for (;;) {
        yield* this.#deliver(await this.#read());
        await this.#awaitSession();
        // After an outage, only a read can show that the reader is live again.
        if (this.#isLive) yield* this.#followOneConnection();
      }
    } finally {
      release();
      releaseLogin();
      this.#stop.abort();
    }
  }

  /** Waits until the log has a session, or the reader has to do without one for now. */
  async #awaitSession(): Promise<void> {
    this.#signal.throwIfAborted();
    if (this.#pool === null) return;
    const { log, path } = this.#target;
    this.#claim ??= this.#pool.claim(log, "reader", { path });
    const claim = this.#claim;
    while (claim.session === null && claim.state !== "blocked") {
      if (claim.state === "failing") this.#lost(claim.error);
      await unlessAborted(claim.changed(), this.#signal);
    }
  }

  #releaseClaim(): void {
    this.#claim?.release();
    this.#claim = null;
  }

  /** Returns when it is time for the next read. */
  async *#followOneConnection(): States {
    const beganAt = performance.now();
    const mailbox = new Mailbox(this.#signal);
    if (!this.#connect(mailbox)) {
      mailbox.end("done");
      return await shortPollTurn(this.#signal);
    }
    const end = yield* this.#receive(mailbox);
    this.#signal.throwIfAborted();
    // Don't confirm this with a read, which might find a new log with the same name.
    if (end === "deleted") throw logDeletedError();
    this.#unopened = end === "unopened" ? this.#unopened + 1 : 0;
    if (end === "unopened") this.#eventsFailedAt = performance.now();
    if (end !== "done") this.#lost();
    if (end !== "done" && this.#claim?.session) this.#releaseClaim();
    this.#failures = performance.now() - beganAt < SHORT_MS ? this.#failures + 1 : 0;
    await pause(backoffMs(this.#failures), this.#signal);
  }

  /** Lets a session or an event stream fill the mailbox. Returns false if the reader has to poll. */
  #connect(mailbox: Mailbox): boolean {
    const claim = this.#claim;
    if (claim?.subscriptions) {
      claim.subscriptions.followState(this.#target, mailbox);
      return true;
    }
    const { via = "events" } = this.#options;
    // Suppose that one stream fails because the nodes restart. Minutes of polls would keep the shard awake.
    const retryMs = Math.min(RETRY_MS, SHORT_MS * 4 ** this.#unopened);
    const hasEvents = via === "events" && performance.now() - this.#eventsFailedAt > retryMs;
    if (!hasEvents || !tryReserveConnection(this.#connection, mailbox.ended)) return false;
    if (claim !== null) claim.onChange = () => claim.session && mailbox.end("done");
    void receiveStateEvents(this.#connection, this.#target.path, mailbox);
    return true;
  }

  async *#receive(mailbox: Mailbox): States<MailboxEnd> {
    let nextReadAt = 0;
    for (;;) {
      const push = await mailbox.take();
      if (typeof push === "string") return push;
      const { text, epoch, index } = this.#latest;
      // Indexes of two epochs can't be compared, and this node may belong to the cluster before a restore.
      if (epoch !== 0 && push.epoch !== epoch) mailbox.end("lost");
      else if (push.state !== undefined && push.index > index) yield* this.#deliver(push);
      // Two states with one index come from two deployments. Only the Worker knows which one is current.
      else if (push.state === undefined || (push.index === index && textOf(push) !== text)) {
        await pause(Math.max(0, nextReadAt - performance.now()), this.#signal);
        // The read covers whatever has arrived before it begins.
        mailbox.clear();
        nextReadAt = performance.now() + READ_INTERVAL_MS;
        const read = await this.#read();
        // The read may have found a new log of this name, while the end of the old one is in the mailbox.
        if (read.epoch === push.epoch) yield* this.#deliver(read);
        else mailbox.end("done");
      }
      if (this.#hasPassed(mailbox.last)) mailbox.end("done");
    }
  }

  /**
   * Whether a read has found a newer state than the node's last one, with other values. Suppose that the node
   * has sent "free", the read finds "held", and the seat is freed again. If the node skips "held", it sees no
   * change, and sends nothing. So the reader must subscribe again.
   */
  #hasPassed(push: StatePush | null): boolean {
    const { text, index } = this.#latest;
    if (push?.state === undefined || push.index >= index) return false;
    return JSON.stringify(push.state) !== JSON.stringify(JSON.parse(text).state);
  }

  async *#deliver(state: WireState): States {
    this.#signal.throwIfAborted();
    const { text } = this.#latest;
    this.#latest = { text: textOf(state), epoch: state.epoch, index: state.index };
    if (this.#latest.text !== text) yield [toStateAtPosition(state)];
    this.#signal.throwIfAborted();
    if (!this.#isLive) this.#options.onStatus?.("live");
    this.#isLive = true;
  }

  #lost(error?: Error): void {
    if (!this.#signal.aborted && (this.#isLive || error)) this.#options.onStatus?.("connecting", error);
    this.#isLive = false;
  }

  /** Asks the Worker until there is an answer, or an error that waiting can't fix. */
  async #read(): Promise<WireState> {
    const onRetry = (error?: Error): void => {
      // If reads fail too, the event stream was not at fault.
      this.#eventsFailedAt = Number.NEGATIVE_INFINITY;
      this.#lost(error);
    };
    const request = { path: this.#target.path, signal: this.#signal, retryForMs: Infinity, onRetry };
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#connection.request(request, ({ text }) => stateIn(text));
      } catch (error) {
        if (!(error instanceof TimberlineError) || !this.#isTemporary(error)) throw error;
        onRetry(error);
        await pause(backoffMs(attempt), this.#signal);
      }
    }
  }

  #isTemporary(error: unknown): boolean {
    // During a rollout, an old Worker can't use a state that new code has written. A restore ends too.
    if (isProblem(error, "handler-blocked", "log-incomplete")) return true;
    // Until the first answer, the URL may simply be wrong.
    return this.#latest.text !== "" && !isRefusal(error);
  }
}

const textOf = (state: WireState): string => JSON.stringify(toStateAtPosition(state));

function stateIn(text: string): WireState {
  const answer: WireState = JSON.parse(text);
  if (!Number.isSafeInteger(answer.index)) throw new TypeError("The response is not a state.");
  return answer;
}
