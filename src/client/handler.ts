// The client's API for operating handlers. The server does large operations one page at a time, so several
// methods here send more than one request, and are not atomic.

import {
  aBoolean,
  aCount,
  aDuration,
  aSignal,
  aString,
  checkedJson,
  checkedOptions,
  checkedValue,
} from "./arguments.ts";
import { type CallOptions, type StateAtPosition, sendCall } from "./calls.ts";
import {
  decodeWireRecords,
  type LogRecord,
  parseRecord,
  parseWithRecords,
  type RecordInput,
  type WireRecord,
} from "./codec.ts";
import { type Connection, logPath, pathSegment, severalSteps } from "./connection.ts";
import { camelCased } from "./errors.ts";
import type { HandlerStatus } from "./handler-status.ts";
import { jsonMemberText, splitJson } from "./json-text.ts";
import { type LogDefinition, toLogDefinition } from "./log-definition.ts";
import { checkedSignal, followRules, handlerLogRules, replayRules } from "./option-rules.ts";
import { type Duration, type Signalled, toMs } from "./options.ts";
import { Records } from "./reading.ts";
import { toStateAtPosition } from "./state-mailbox.ts";
import { type FollowOptions, StateReader } from "./state-reader.ts";
import type { ListedState, SetStateOptions, StateSet, StatesOptions } from "./states.ts";

/**
 * A record that a handler has given up on, or an output that its log refused. It stays open until a retry
 * succeeds or you dismiss it.
 */
export interface DeadLetter<Json = unknown> {
  /** The record's log. */
  readonly log: string;
  /** The record's sequence number. */
  readonly seq: number;
  /** How many records this covers. It is 1 unless they were trimmed or expired before being handled. */
  readonly count: number;
  /** A one-line summary of the last error, followed by the stack trace. */
  readonly error: string;
  /** How many times the record has failed. */
  readonly attempts: number;
  /** When the record last failed, in milliseconds since the epoch. */
  readonly failedAt: number;
  /** A copy of the record. Null if it was already gone or is larger than 8 KiB, and for an output. */
  readonly record: LogRecord<Json> | null;
  /** The refused output, or null if the record itself failed. A retry appends it, without the handler. */
  readonly output: PendingOutput | null;
}

/** Emitted records that are not in their log yet. */
export interface PendingOutput {
  /** The log that the records are for. */
  readonly log: string;
  /** The records, as the handler emitted them. */
  readonly records: readonly Omit<LogRecord, "seq" | "timestamp">[];
}

/** A timer from `emit` or `setTimer` that is still waiting. */
export interface WaitingTimer {
  /** The log whose record set the timer. */
  readonly log: string;
  /** That record's sequence number. */
  readonly seq: number;
  /** When the output is appended, in milliseconds since the epoch. */
  readonly dueAt: number;
  /** The name from `setTimer`, or null for a timer from `emit`. */
  readonly name: string | null;
  /** The interval at which the timer repeats, in milliseconds, if it has one. */
  readonly everyMs: number | null;
  /** The cron pattern by which the timer repeats, if it has one. */
  readonly cron: string | null;
  /** What is appended then. */
  readonly output: PendingOutput;
}

/** Selects timers. */
export interface TimerOptions extends Signalled {
  /** Selects only the timers that this log's records set. @default all logs */
  readonly log?: string | undefined;
}

/** Selects the timers to fire early. */
export interface FireTimersOptions extends TimerOptions {
  /** Selects only the timers that are due within this time, such as `"1d"`. @default all timers */
  readonly within?: Duration | undefined;
}

/** Selects the records to replay. */
export interface ReplayOptions extends Signalled {
  /**
   * Replays only this log. A single log can also be moved forward, to skip records.
   * @default all logs, which only move back
   */
  readonly log?: string | undefined;
  /** Where to start. A sequence number is only allowed together with `log`. @default "earliest" */
  readonly from?: "earliest" | Date | number | undefined;
  /**
   * Whether replayed records emit their outputs again, except timers to the handler's own logs. Records that
   * an earlier replay skipped also emit only with this option.
   * @default false
   */
  readonly emit?: boolean | undefined;
  /** Only count the records, and change nothing. @default false */
  readonly dryRun?: boolean | undefined;
}

/** The size of a replay. */
export interface ReplayCount {
  /** How many records the handler gets a second time, counted just before the replay. */
  readonly records: number;
  /** False if counting stopped after about 100,000 logs. The replay still covers all logs. */
  readonly complete: boolean;
}

/** Selects dead letters. */
export interface DeadLetterOptions extends Signalled {
  /** Selects only the dead letters of this log. @default all logs */
  readonly log?: string | undefined;
  /** Selects only the dead letter of this record. Requires `log`. @default all records */
  readonly seq?: number | undefined;
}

/** A page of an answer, with the cursor of the next one. */
type Page<Fields> = Fields & { readonly cursor: string | null };

/** The maximum number of requests spent on counting the records of a replay. */
const COUNT_PAGES_MAX = 10;

/**
 * Inspects and controls a handler. The token must cover all logs, with `read` to inspect and `admin` to make
 * changes. The methods throw `not-found` for an unknown name, and `log-not-found` if `log` is not one
 * of the handler's logs. `call` and `state` throw `not-found` for a log outside the handler's pattern.
 * After an `OutcomeUnknownError`, a change may have reached only some logs.
 *
 * This API may change before 1.0.
 */
export class Handler<In = unknown, State = unknown, Result = unknown> {
  /** The name under which the handler is declared. */
  readonly name: string;
  readonly #connection: () => Connection;
  readonly #path: string;

  constructor(name: string, connection: () => Connection) {
    this.name = name;
    this.#connection = connection;
    this.#path = `handlers/${pathSegment(name)}`;
  }

  /**
   * Appends a record, and returns the function's result once it is committed. The record is applied at most
   * once, however often the client retries. The token needs `call` on the log. A user can only send what
   * the handler's option `expose` allows.
   *
   * Throws `invalid-value` if the record does not fit the handler's schema, and `call-failed` if the handler
   * gave up. Neither changes the state, but a failed function's requests to other services may have taken
   * effect. A timeout is an `OutcomeUnknownError`: repeat the call with its `problem.id`. That won't help if
   * its `cause` is `result-gone`.
   * @example const result = await client.handler("ledger").call("accounts/anna", { json: { amount: -80 } });
   */
  async call(
    log: string | LogDefinition,
    record: RecordInput<In>,
    options: CallOptions = {},
  ): Promise<Result> {
    const { name } = toLogDefinition(log);
    return sendCall(this.#connection(), this.name, name, record, options) as Promise<Result>;
  }

  /**
   * Returns a log's state, which includes every call that was answered before. An unused name has the
   * initial state. A log that was deleted or has expired throws `log-not-found`, as it does for a call.
   * With `read` on all logs you get the whole state, and with `state` only the fields in `expose`.
   * @example const { state, position } = await client.handler("ledger").state("accounts/anna");
   */
  async state(log: string | LogDefinition, options: Signalled = {}): Promise<StateAtPosition<State>> {
    const request = { path: this.#logPath(log, "state"), signal: checkedSignal(options) };
    return toStateAtPosition(await this.#connection().json<StateAtPosition<State>>(request));
  }

  /**
   * Yields a log's current state, and then newer committed ones. It may skip some, and a slow loop gets only
   * the newest. It never goes back, except after a restore. It waits through outages, `handler-blocked` and
   * `log-incomplete`, and throws the other errors of `state`, such as `log-not-found` when the log ends.
   * To stop, leave the loop or abort `signal`.
   *
   * Following renews the log's time to live, and continues after the log is closed. If the log is deleted and
   * recreated while the reader is disconnected, or between two polls, you get the new log's state.
   * @example
   * for await (const { state } of client.handler("ledger").follow("accounts/anna")) console.log(state);
   */
  follow(log: string | LogDefinition, options: FollowOptions = {}): AsyncIterable<StateAtPosition<State>> {
    const { signal } = checkedOptions(options, followRules);
    const connection = this.#connection();
    const target = { handler: this.name, log: toLogDefinition(log).name, path: this.#logPath(log, "state") };
    const begin = (stop: AbortSignal) => new StateReader(connection, target, options).states(stop);
    return new Records(begin, signal) as AsyncIterable<StateAtPosition<State>>;
  }

  /**
   * Lists the states of the handler's logs in all shards, sorted by log. It is no snapshot of one moment.
   * @example for await (const { log, state } of client.handler("ledger").states()) console.log(log, state);
   */
  async *states(options: StatesOptions = {}): AsyncGenerator<ListedState<State>, void, undefined> {
    for await (const text of this.#list("states", "states", options)) yield JSON.parse(text);
  }

  /**
   * Replaces a log's whole state with up to 128 KiB of JSON, in the shape of the deployed code. The position,
   * the results of calls and the timers stay. Throws `state-changed` unless `revision` is still current,
   * `shape-mismatch` for a changed type or an unknown field, and a `TypeError` for a value that JSON would
   * lose. After an `OutcomeUnknownError`, send the same request again: at most one of the two takes effect.
   * @example
   * const ledger = client.handler("ledger");
   * for await (const { log, revision } of ledger.states({ log: "accounts/anna" }))
   *   await ledger.setState(log, { balance: 25 }, { revision });
   */
  async setState(log: string | LogDefinition, state: State, options: SetStateOptions): Promise<StateSet> {
    const rules = { revision: aString, force: aBoolean, signal: aSignal };
    const { revision, force, signal } = checkedOptions(options, rules);
    checkedValue("revision", revision, aString);
    checkedJson("state", state);
    const json = { state, revision, force };
    return this.#connection().ask("PUT", this.#logPath(log, "state"), { json, signal });
  }

  /**
   * Returns the handler's status and progress.
   * @example const { status, lag, deadLetters } = await client.handler("invoicing").get();
   */
  async get(options: Signalled = {}): Promise<HandlerStatus> {
    const signal = checkedSignal(options);
    return this.#connection().ask("GET", this.#path, { signal });
  }

  /**
   * Stops delivering records to the handler. Runs that are already running will finish.
   * @example await client.handler("invoicing").pause();
   */
  async pause(options: Signalled = {}): Promise<void> {
    const signal = checkedSignal(options);
    return this.#connection().ask("POST", `${this.#path}/pause`, {
      query: severalSteps,
      signal,
      isRepeatable: true,
    });
  }

  /**
   * Resumes a paused handler, and immediately retries its failing and stopped logs.
   * @example await client.handler("invoicing").resume();
   */
  async resume(options: Signalled = {}): Promise<void> {
    const signal = checkedSignal(options);
    return this.#connection().ask("POST", `${this.#path}/resume`, {
      query: severalSteps,
      signal,
      isRepeatable: true,
    });
  }

  /**
   * Delivers records to the handler again, with the same ids. A paused handler stays paused. If the response
   * is lost, this throws an `OutcomeUnknownError` instead of retrying, which could replay the records twice.
   * A handler with state can only skip the record at which a log fails. Anything else throws `conflict`.
   * @example const { records } = await client.handler("invoicing").replay({ from: new Date("2026-01-31") });
   */
  async replay(options: ReplayOptions = {}): Promise<ReplayCount> {
    const { log, from = "earliest", emit, dryRun, signal } = checkedOptions(options, replayRules);
    const path = `${this.#path}/replay`;
    const start = from instanceof Date ? { timestamp: from.getTime() } : from !== "earliest" && { seq: from };
    let records = 0;
    let cursor: string | undefined;
    for (let pages = 0; pages < COUNT_PAGES_MAX; pages += 1) {
      const request = { query: { ...severalSteps, log, ...start, cursor }, signal };
      const page = await this.#connection().ask<Page<Omit<ReplayCount, "complete">>>("GET", path, request);
      records += page.records;
      cursor = page.cursor ?? undefined;
      if (cursor === undefined) break;
    }
    if (!dryRun)
      await this.#connection().ask("POST", path, {
        query: severalSteps,
        json: { log, ...start, emit },
        signal,
      });
    return { records, complete: cursor === undefined };
  }

  /**
   * Lists the open dead letters, sorted by log and sequence number.
   * @example for await (const letter of client.handler("invoicing").deadLetters()) console.log(letter);
   */
  async *deadLetters(
    options: Omit<DeadLetterOptions, "seq"> = {},
  ): AsyncGenerator<DeadLetter, void, undefined> {
    for await (const text of this.#list("dead-letters", "dead_letters", options)) {
      const { record: wire, output, ...letter } = JSON.parse(text);
      const copy = wire === null ? undefined : jsonMemberText(text, "record");
      const [record = null] = await decodeWireRecords(
        undefined,
        copy === undefined ? [] : [parseRecord(copy)],
      );
      yield { ...camelCased<DeadLetter>(letter), record, output: output ? await outputIn(text) : null };
    }
  }

  /**
   * Retries each selected dead letter once, in the background. A success closes it, and a failure leaves it
   * open with the new error. A paused handler retries once it is resumed. Throws `not-found` if `seq` has no
   * dead letter.
   * @returns how many dead letters will be retried
   * @example const { count } = await client.handler("invoicing").retryDeadLetters();
   */
  retryDeadLetters(options: DeadLetterOptions = {}): Promise<{ readonly count: number }> {
    return this.#changeLetters("retry", options);
  }

  /**
   * Closes dead letters without calling the handler. Throws `not-found` if `seq` has none.
   * @returns how many dead letters were closed
   * @example await client.handler("invoicing").dismissDeadLetters({ log: "orders" });
   */
  dismissDeadLetters(options: DeadLetterOptions = {}): Promise<{ readonly count: number }> {
    return this.#changeLetters("dismiss", options);
  }

  /**
   * Lists the waiting timers, sorted by log and due time.
   * @example for await (const { dueAt } of client.handler("orders").timers()) console.log(new Date(dueAt));
   */
  async *timers(options: TimerOptions = {}): AsyncGenerator<WaitingTimer, void, undefined> {
    for await (const text of this.#list("timers", "timers", options)) {
      const { log, seq, due_at: dueAt, name, every_ms: everyMs, cron } = JSON.parse(text);
      yield { log, seq, dueAt, name, everyMs, cron, output: await outputIn(text) };
    }
  }

  /**
   * Makes waiting timers due now. No clock moves, and timers that are set afterwards keep
   * waiting. If a response is lost, this throws an `OutcomeUnknownError`, because a retry could fire those.
   * A tick of a repeating timer that fires early does not fire again at its time.
   * @returns how many timers fire early
   * @example
   * await client.handler("orders").fireTimers({ within: "1d" });
   * await client.handlersIdle();
   */
  async fireTimers(options: FireTimersOptions = {}): Promise<{ readonly count: number }> {
    const { log, within, signal } = checkedOptions(options, { ...handlerLogRules, within: aDuration });
    const limit = within !== undefined && { within_ms: Math.ceil(toMs(within)) };
    return this.#change("timers/fire", { log, ...limit }, signal);
  }

  /**
   * Deletes the positions, state, timers and dead letters of a handler that is no longer in the code. Throws
   * `conflict` while the Worker declares it. With `uncovered`, it deletes those of a declared handler, but
   * only in the logs that its option `logs` no longer covers. Once a deletion has begun in a shard, the
   * handler can only come back there as a new one.
   * @example await client.handler("old-invoicing").delete();
   */
  async delete(options: Signalled & { readonly uncovered?: boolean | undefined } = {}): Promise<void> {
    const connection = this.#connection();
    const { signal, uncovered } = checkedOptions(options, { signal: aSignal, uncovered: aBoolean });
    const history = { isUncertain: false };
    const request = { signal, history, query: { ...severalSteps, uncovered }, isRepeatable: true };
    // Once a request has deleted a part, a later refusal must not suggest that nothing happened.
    while (!(await connection.ask<{ done: boolean }>("DELETE", this.#path, request)).done)
      history.isUncertain = true;
  }

  #logPath(log: string | LogDefinition, below: string): string {
    return `${this.#path}/${logPath(toLogDefinition(log).name, below)}`;
  }

  /** Yields the JSON text of each item of a list. */
  async *#list(path: string, member: string, options: TimerOptions): AsyncGenerator<string, void, undefined> {
    const connection = this.#connection();
    const { log, signal } = checkedOptions(options, handlerLogRules);
    let cursor: string | undefined;
    do {
      const request = { path: `${this.#path}/${path}`, query: { log, cursor }, signal };
      const page = await connection.request(request, ({ text }) => ({
        ...(JSON.parse(text) as Page<object>),
        items: splitJson(jsonMemberText(text, member) ?? ""),
      }));
      yield* page.items;
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
  }

  async #changeLetters(action: "retry" | "dismiss", options: DeadLetterOptions) {
    const { log, seq, signal } = checkedOptions(options, { ...handlerLogRules, seq: aCount });
    return this.#change(`dead-letters/${action}`, { log, seq }, signal);
  }

  /** Sends a request again with each cursor that it returns, and adds up the counts. */
  async #change(action: string, body: object, signal: AbortSignal | undefined) {
    const connection = this.#connection();
    const path = `${this.#path}/${action}`;
    let count = 0;
    let cursor: string | undefined;
    do {
      // Once a page has changed something, a later refusal must not suggest that nothing happened.
      const history = { isUncertain: count > 0 };
      const request = { query: severalSteps, json: { ...body, cursor }, signal, history };
      const page = await connection.ask<Page<{ count: number }>>("POST", path, request);
      count += page.count;
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
    return { count };
  }
}

/** The output in the JSON text of a timer or a dead letter. */
async function outputIn(text: string): Promise<PendingOutput> {
  const output = parseWithRecords<{ log: string; records: WireRecord[] }>(
    jsonMemberText(text, "output") ?? "",
  );
  return { log: output.log, records: await decodeWireRecords(undefined, output.records) };
}
