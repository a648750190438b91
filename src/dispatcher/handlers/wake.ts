import { encodeBase64Url } from "hono/utils/encode";
import { JSON_TYPE } from "../../core/log/decide-append.ts";
import { RECORD_BYTES_MAX } from "../../core/log/limits.ts";
import { isInForce } from "../../core/log/metadata.ts";
import type { Refusal } from "../../core/log/outcome.ts";
import { encodeRecords } from "../../core/log/records.ts";
import { appendCommand, createCommand, isIncomplete, plainSettings } from "../../core/log/state.ts";
import { pageBytes } from "../../protocol/records/page-body.ts";
import { DEAD_LETTERS, type Declaration, type WireBatch } from "../../protocol/subscriptions/declarations.ts";
import type { Page, PageStart } from "../../protocol/transport/requests.ts";
import { byTimer } from "../../protocol/transport/time.ts";
import type { Backend } from "../../routing/subscription-store.ts";
import type { DispatcherHost } from "../host.ts";
import { blankCursor, type Control, type Cursor, type Cursors, type Trouble } from "./cursors.ts";

/** The stored bytes of a batch, unless a single append was larger. The batches of all calls share the memory of one object. */
const batchBytesMax = 262_144;
const messageLengthMax = 500;
const pauseMsMax = 3_600_000;

/** After so many restarts in a row during calls for a log, its records come one at a time. One restart may be a deployment. */
export const suspectCrashes = 2;
/** After so many, the next record counts as their cause. */
const crashesMax = 6;
const crashMessage = "The object was reset during each call, maybe for lack of memory or processor time.";

const utf8 = { encoder: new TextEncoder(), decoder: new TextDecoder() };

export const messageOf = (error: unknown): string => String(error).slice(0, messageLengthMax).toWellFormed();

export interface WakeDeps {
  readonly handler: Declaration;
  readonly backend: Backend;
  readonly cursors: Cursors;
  readonly host: DispatcherHost;
  /** Whether any handler has a wake in flight for a log with `suspectCrashes`. */
  readonly suspect: { isRunning: boolean };
}

/** What a log needs after a wake: nothing, the next wake at once, or a pause. */
export type WakeResult = "done" | "more" | Trouble;

/** Delivers one wake of a handler: it calls the handler with the next batch of one log, and stores the result in the cursor. */
export class HandlerWake {
  readonly #deps: WakeDeps;
  readonly #log: string;
  readonly #control: Control;
  readonly #crashes: number;

  /** `crashes`: how many calls for this log in a row were lost with their object. */
  constructor(deps: WakeDeps, log: string, control: Control, crashes: number) {
    this.#deps = deps;
    this.#log = log;
    this.#control = control;
    this.#crashes = crashes;
  }

  /**
   * Throws if the cluster fails. `noteCall` writes that a call is about to begin. The read of the batch then waits until that
   * is durable, so even a handler that never yields can't undo it.
   */
  async deliver(noteCall: () => void): Promise<WakeResult> {
    const { handler, backend, cursors, host } = this.#deps;
    const stored = await cursors.get(this.#log, this.#control);
    if (stored === null) return "done";
    const { cursor } = stored;
    const retry = cursor?.retry;
    if (retry && (retry.pause === null || isInForce(retry.pause, host.now()))) return retry;
    const isCurrent = cursor?.replays === this.#control.replays;
    const isSingle = this.#crashes >= suspectCrashes || (isCurrent && cursor.position < cursor.singlyUntil);
    const time = cursor === null ? this.#control.from : this.#control.replayFrom;
    const from: PageStart = isCurrent ? { at: "seq", seq: cursor.position } : startAt(time);
    noteCall();
    const page = await readPage(backend, this.#log, from, isSingle ? 1 : handler.maxBatchSize);
    // A new incarnation, and the end of a restore, cause a notification of their own.
    if (page?.log !== stored.log) return "done";
    const before = isCurrent ? cursor : this.#placed(cursor, page);
    const after = isCurrent || before.position === page.from ? await this.#handle(before, page) : before;
    if (after === cursor) return "done";
    const outcome = await cursors.put(this.#log, stored.log, after, stored.version);
    if (outcome.kind === "refused") return outcome.refusal.reason.startsWith("log-") ? "done" : "more";
    return after.retry ?? (after.position < page.tail ? "more" : "done");
  }

  /** The first cursor of a log, or the first after a replay. A fork begins with its own records. */
  #placed(old: Cursor | null, { from, state }: Page): Cursor {
    const control = this.#control;
    // The handler is owed all records of a newer log. If some are trimmed already, that must show.
    const owed = old?.position ?? (state.createdAt >= (control.from || control.createdAt) ? 0 : from);
    const position = Math.max(state.start, Math.min(owed, from));
    return { ...blankCursor, position, replays: control.replays, lastError: old?.lastError ?? null };
  }

  async #handle(cursor: Cursor, page: Page): Promise<Cursor> {
    if (cursor.position < page.from) {
      const message = `The records ${cursor.position} to ${page.from - 1} were trimmed before they were handled.`;
      return this.#giveUp(this.#failed(cursor, message, 0), page);
    }
    if (page.next === page.from) return cursor;
    const { maxBatchSize, maxRetries, outages } = this.#deps.handler;
    const outagesBefore = outages();
    const isCause = this.#crashes >= crashesMax;
    const attempts = (cursor.retry?.attempts ?? 0) + (isCause ? this.#crashes : 1);
    const message = isCause ? crashMessage : await this.#call(page, attempts);
    // Any record of the lost batch may be the cause.
    const suspectUntil = this.#crashes >= suspectCrashes ? Math.min(page.from + maxBatchSize, page.tail) : 0;
    const singlyUntil = Math.max(cursor.singlyUntil, page.next, suspectUntil);
    if (message === null) return { ...cursor, position: page.next, singlyUntil, retry: null };
    // The failure of a batch counts against none of its records.
    const counted = page.next - page.from === 1 ? attempts : 0;
    // The error can't tell the cause: the handler may wrap it, or its time may end while the client still tries.
    if (counted > 0 && outages() > outagesBefore)
      throw new Error(`The cluster was unavailable or full during the call. ${message}`);
    const failed = this.#failed({ ...cursor, singlyUntil }, message, counted);
    return counted > maxRetries ? this.#giveUp(failed, page) : failed;
  }

  /** Returns why the call has failed; null: it has not. Nothing can end a call that hangs, so it gets a signal and is left behind. */
  async #call(page: Page, attempts: number): Promise<string | null> {
    const { name, timeoutMs, run } = this.#deps.handler;
    const idOf = await this.#ids();
    const records: WireBatch["records"] = JSON.parse(utf8.decoder.decode(pageBytes(page, "json", "[", "]")));
    for (const record of records) record.id = idOf(record.seq, record.timestamp);
    const controller = new AbortController();
    const late = Promise.withResolvers<never>();
    const stopTimer = byTimer(timeoutMs, () => {
      const error = new Error(`The handler took longer than ${timeoutMs} ms.`);
      late.reject(error);
      controller.abort(error);
    });
    try {
      await Promise.race([
        late.promise,
        run({ log: this.#log, records, attempts, signal: controller.signal }),
      ]);
      return null;
    } catch (error) {
      console.error(`the handler ${name} has failed at record ${page.from} of ${this.#log}:`, error);
      return messageOf(error);
    } finally {
      stopTimer();
    }
  }

  /**
   * Makes ids from what a restore keeps. The hash leaves room for the longest name. The timestamp tells records apart whose position
   * was used again: by a fork with the name of a deleted log, or after the restore of an older backup.
   */
  async #ids(): Promise<(seq: number, timestamp: number) => string> {
    const digest = await crypto.subtle.digest("SHA-256", utf8.encoder.encode(this.#log));
    const prefix = `${this.#deps.handler.name}:${encodeBase64Url(digest.slice(0, 18))}`;
    return (seq, timestamp) => `${prefix}:${seq}:${timestamp}`;
  }

  #failed(cursor: Cursor, message: string, attempts: number): Failed {
    const at = this.#deps.host.now();
    const ms = Math.min(this.#deps.handler.retryDelayMs * 2 ** Math.max(0, attempts - 1), pauseMsMax);
    const { resumes } = this.#control;
    const retry = { attempts, resumes, since: cursor.retry?.since ?? at, pause: { until: at + ms, ms } };
    return { ...cursor, retry, lastError: { seq: cursor.position, message, at } };
  }

  /** Stops at the cursor's record, or at the trimmed records before the page. Or it appends their dead letter, and goes past them. */
  async #giveUp(cursor: Failed, page: Page): Promise<Cursor> {
    const { handler, backend } = this.#deps;
    const { position: seq, retry, lastError } = cursor;
    // Two handlers of dead letters could feed each other for ever.
    if (handler.onFailure === "stop" || this.#log.startsWith(DEAD_LETTERS))
      return { ...cursor, retry: { ...retry, pause: null } };
    const isTrimmed = seq < page.from;
    const letter = {
      handler: handler.name,
      log: this.#log,
      seq,
      error: lastError.message,
      attempts: retry.attempts,
    };
    // The record is copied as text, because parsing would round its large numbers.
    const head = `${JSON.stringify(letter).slice(0, -1)},"record":`;
    const whole = isTrimmed ? null : pageBytes(page, "json", head, "}");
    const value = whole && whole.length <= RECORD_BYTES_MAX ? whole : utf8.encoder.encode(`${head}null}`);
    const idOf = await this.#ids();
    const id = isTrimmed
      ? `${idOf(seq, page.state.createdAt)}:${page.from}`
      : idOf(seq, page.batches[0]?.timestamp ?? 0);
    await appendLetter(backend, DEAD_LETTERS + handler.name, id, value);
    return { ...cursor, position: isTrimmed ? page.from : page.next, retry: null };
  }
}

type Failed = { readonly [Field in keyof Cursor]: NonNullable<Cursor[Field]> };

/** The first record at this time or later, ms since the epoch. */
export const startAt = (timestamp: number): PageStart =>
  timestamp === 0 ? { at: "earliest" } : { at: "time", timestamp };

/** Null if there is no such log, or if it is still being restored. */
export async function readPage(backend: Backend, name: string, from: PageStart, recordsMax: number) {
  const limits = { until: null, recordsMax, bytesMax: batchBytesMax, waitMs: 0 };
  const page = await backend.query({ kind: "page", name, from, ...limits });
  return page.kind === "page" && !isIncomplete(page) ? page : null;
}

/** Appends a dead letter, unless the log has it. A trimmed letter does not count, or a replay would skip its record silently. */
async function appendLetter(backend: Backend, log: string, id: string, value: Uint8Array): Promise<void> {
  const refused = ({ reason }: Refusal) => new Error(`${log} refuses a dead letter: ${reason}`);
  // An append alone would not create the log again after an operator has deleted it.
  const created = await backend.command(
    createCommand(log, { settings: { ...plainSettings, contentType: JSON_TYPE } }),
  );
  if (created.kind === "refused") throw refused(created.refusal);
  const { start, earliest } = created.state;
  const records = encodeRecords([{ format: "json", headers: [], value }]);
  for (let seq = 0; ; seq += 1) {
    const terms = { producer: { id, epoch: 0, seq }, contentType: JSON_TYPE };
    const outcome = await backend.command(appendCommand(log, { count: 1, records }, terms));
    if (outcome.kind === "refused" && outcome.refusal.reason !== "batch-trimmed")
      throw refused(outcome.refusal);
    // A letter without a position is trimmed or archived. It is surely there only if nothing was trimmed.
    if (outcome.kind === "refused" ? earliest === start : !outcome.duplicate || outcome.start >= earliest)
      return;
  }
}
