// Follows all logs under a prefix. `GET /v1/changes` says which logs have changed, and the position that we
// keep for each says what to read. Whatever happens to a log meanwhile, it is listed again (decision 89).

import { ArgumentError } from "./arguments.ts";
import { decodeWireRecords, type LogRecord, parseWithRecords, type WireRecord } from "./codec.ts";
import { type Connection, logPath } from "./connection.ts";
import { isProblem } from "./errors.ts";
import { jsonMemberText, splitJson } from "./json-text.ts";
import type { Signalled } from "./options.ts";
import { fetchWirePage, positionAfter, positionParameter, type WirePage } from "./reading.ts";

/** Which logs `changes` follows, and where it resumes. */
export interface ChangesOptions extends Signalled {
  /** Only logs whose names begin with this. @default all logs that the token allows */
  readonly prefix?: string | undefined;
  /** The last `cursor` that you have saved along with `positions`. @default all logs are listed first */
  readonly cursor?: string | undefined;
  /** The last `position` that you have saved for each log. @default each log's earliest record */
  readonly positions?: Iterable<readonly [log: string, position: string]> | undefined;
  /** Whether to wait for more changes after those that have happened so far. @default true */
  readonly follow?: boolean | undefined;
}

/**
 * What `changes` yields. To get each record exactly once, save `position` in the same transaction as the
 * effects of its change.
 *
 * - `records`: the next records of a log.
 * - `trimmed`: the records before `earliest` are gone, and you may lack some of them.
 * - `deleted`: the log is gone. Drop its position. Later records belong to a new log with the same name.
 *   This can come twice, or for a log that you never saw.
 * - `vanished`: the log is not listed any more. Its deletion is forgotten, or a restore has not brought it
 *   back, or not yet. Keep its position if it may come back.
 * - `history-changed`: a restore has removed records that you have. Drop them and the position. The log then
 *   starts over.
 * - `cursor`: you have handled all changes before this one.
 */
export type Change<Json = unknown> =
  | {
      readonly kind: "records";
      readonly log: string;
      readonly records: readonly LogRecord<Json>[];
      readonly position: string;
    }
  | { readonly kind: "trimmed"; readonly log: string; readonly earliest: number; readonly position: string }
  | { readonly kind: "deleted" | "vanished" | "history-changed"; readonly log: string }
  | { readonly kind: "cursor"; readonly cursor: string };

/** A log as the API lists it. */
interface ListedLog {
  readonly name: string;
  readonly incarnation: string;
  readonly earliest: number;
  readonly tail: number;
  readonly deleted: boolean;
  readonly positions: { readonly earliest: string; readonly records: string; readonly tail: string };
  readonly records: readonly WireRecord[];
}

interface ChangesPage {
  readonly logs: readonly ListedLog[];
  readonly prefix: string;
  readonly cursor: string;
  readonly complete: boolean;
}

/** Why a log can't be read from a position. Any other error ends the loop. */
const obstacles = ["history-changed", "beyond-tail", "trimmed", "log-not-found", "log-gone"] as const;

type Changes<Json, Result = void> = AsyncGenerator<Change<Json>, Result, undefined>;

const WAIT_MS = 30_000;

/** One loop over the changes under a prefix. */
export class ChangeReader<Json> {
  readonly #connection: Connection;
  readonly #options: ChangesOptions;
  /** Each is a log's incarnation, a slash, and the `from` of its next read. */
  readonly #positions: Map<string, string>;
  /** How many of its newest records a log begins with, until the first pass is complete. */
  #last: number;
  /** After the first page, a loop that follows waits out an outage of any length. */
  #retryForMs: number | undefined;

  /** Throws a `TypeError` if a position did not come from a `Change`. */
  constructor(connection: Connection, options: ChangesOptions, last = Number.POSITIVE_INFINITY) {
    this.#connection = connection;
    this.#options = options;
    this.#positions = new Map(options.positions);
    this.#last = last;
    for (const log of this.#positions.keys()) this.#positionOf(log);
  }

  async *changes(): Changes<Json> {
    const { follow = true } = this.#options;
    let { cursor } = this.#options;
    // The logs that we know, and that a pass over all logs has not listed yet.
    let unlisted = new Set(cursor ? [] : this.#positions.keys());
    // A saved cursor may be in the middle of an old pass, which lacks the changes behind it.
    let isPassNew = !cursor;
    // The first request does not wait, so it is linearizable, and never older than a saved position.
    for (let wait = 0; ; wait = follow ? WAIT_MS : 0) {
      const page = await this.#list(cursor, wait);
      cursor = page?.cursor;
      if (page === null) {
        unlisted = new Set(this.#positions.keys());
        continue;
      }
      if (follow) this.#retryForMs = Number.POSITIVE_INFINITY;
      for (const log of page.logs) {
        unlisted.delete(log.name);
        yield* this.#catchUp(log);
      }
      // A loop that resumed from this page's cursor would not know which logs the pass has listed.
      if (unlisted.size > 0 && !page.complete) continue;
      for (const log of unlisted) if (log.startsWith(page.prefix)) yield { kind: "vanished", log };
      unlisted.clear();
      yield { kind: "cursor", cursor: page.cursor };
      if (!page.complete) continue;
      if (isPassNew && !follow) return;
      isPassNew = true;
      this.#last = Number.POSITIVE_INFINITY;
    }
  }

  /** Returns null if the cursor has expired. */
  async #list(cursor: string | undefined, wait: number): Promise<ChangesPage | null> {
    const { prefix, signal } = this.#options;
    const request = {
      path: "changes",
      query: { prefix, cursor, wait },
      signal,
      retryForMs: this.#retryForMs,
    };
    try {
      return await this.#connection.request(request, ({ text }) => {
        const page: ChangesPage = JSON.parse(text);
        if (!Array.isArray(page.logs)) throw new TypeError("The response is not a page of changes.");
        return {
          ...page,
          logs: splitJson(jsonMemberText(text, "logs") ?? "").map(parseWithRecords<ListedLog>),
        };
      });
    } catch (error) {
      if (isProblem(error, "cursor-expired")) return null;
      throw error;
    }
  }

  async *#catchUp(log: ListedLog): Changes<Json> {
    const { name } = log;
    // A new log continues the numbers of the deleted one, so our position could seem to fit it.
    const isReplaced = this.#positions.has(name) && this.#positionOf(name).incarnation !== log.incarnation;
    if (log.deleted || isReplaced) yield this.#drop(name, "deleted");
    if (log.deleted) return;
    if (!this.#positions.has(name)) yield* this.#begin(log);

    const obstacle = yield* this.#read(log);
    if (obstacle === null) return;
    const { seq } = this.#positionOf(name);
    const isUndone = obstacle === "history-changed" || (obstacle === "beyond-tail" && seq > log.tail);
    if (isUndone) yield this.#drop(name, "history-changed");
    // Any other obstacle is newer than this listing, so another listing will follow.
    else if (obstacle !== "trimmed" || seq >= log.earliest) return;
    yield* this.#begin(log);
    yield* this.#read(log);
  }

  *#begin(log: ListedLog): Generator<Change<Json>> {
    const { name, earliest, tail, positions } = log;
    const skips = tail - this.#last > earliest;
    const later = this.#last === 0 ? positions.tail : String(tail - this.#last);
    const position = this.#move(log, skips ? later : positions.earliest);
    if (earliest > 0 && !skips) yield { kind: "trimmed", log: name, earliest, position };
  }

  /** Yields the records from our position up to the listed tail, and returns what has stopped it. */
  async *#read(log: ListedLog): Changes<Json, (typeof obstacles)[number] | null> {
    const { name, positions } = log;
    if (this.#positionOf(name).from === positions.records)
      yield* this.#take(log, log.records, positions.tail);
    for (let isDone = this.#positionOf(name).from === positions.tail; !isDone; ) {
      const { seq, epoch } = this.#positionOf(name);
      const range = { from: { seq, epoch }, until: Math.max(seq, log.tail) };
      let incarnation: string | null = null;
      const onHeaders = (headers: Headers): void => {
        incarnation = headers.get("Timberline-Incarnation");
      };
      const request = { ...range, onHeaders, signal: this.#options.signal, retryForMs: this.#retryForMs };
      let page: WirePage;
      try {
        page = await fetchWirePage(this.#connection, logPath(name, "records"), request);
      } catch (error) {
        if (isProblem(error, ...obstacles)) return error.problem.kind;
        throw error;
      }
      // Suppose that the log was replaced with a fork since it was listed. Our position may fit that too.
      if (incarnation !== log.incarnation) return "log-gone";
      yield* this.#take(log, page.records, positionParameter(positionAfter(page)));
      isDone = page.complete;
    }
    return null;
  }

  async *#take(log: ListedLog, given: readonly WireRecord[], next: string): Changes<Json> {
    const records = await decodeWireRecords<Json>(undefined, given);
    const position = this.#move(log, next);
    if (records.length > 0) yield { kind: "records", log: log.name, records, position };
  }

  #move({ name, incarnation }: ListedLog, from: string): string {
    const position = `${incarnation}/${from}`;
    this.#positions.set(name, position);
    return position;
  }

  #drop(log: string, kind: "deleted" | "history-changed"): Change<Json> {
    this.#positions.delete(log);
    return { kind, log };
  }

  #positionOf(log: string) {
    const match = /^([^/]+)\/((\d+)(?:@(\d+))?)$/.exec(String(this.#positions.get(log)));
    if (match === null) throw new ArgumentError(`The position of ${log} did not come from changes().`);
    const [, incarnation, from, seq, epoch] = match;
    return { incarnation, from, seq: Number(seq), epoch: epoch === undefined ? undefined : Number(epoch) };
  }
}
