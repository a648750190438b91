/**
 * Finds the logs that have work for a handler. A shard can have far too many logs to check each one, so it
 * looks in three places: the rows after the watermark, the index by due time, and the names that a new
 * pattern or a replay has yet to scan. Each step reads a bounded number of rows.
 */

import { delayIn } from "../../core/handlers/due.ts";
import { literalPrefix } from "../../core/handlers/pattern.ts";
import { handles } from "../../core/handlers/plan.ts";
import { keys, type Scan } from "../../core/handlers/state.ts";
import { TRANSACTION_FORMAT } from "../../core/log/format-of.ts";
import { isInForce } from "../../core/log/metadata.ts";
import type { LogId } from "../../core/log/types.ts";
import { toIndex } from "../../core/raft/types.ts";
import type { LogChange } from "../storage/contract.ts";
import type { Cursors } from "./cursors.ts";
import type { LoadedCursor } from "./loaded-cursor.ts";
import type { HandlerDeps } from "./metadata.ts";

/** The most log names to cache. At this limit, the whole cache is cleared. */
const NAMES_MAX = 10_000;

export class Discovery {
  readonly #deps: HandlerDeps;
  readonly #cursors: Cursors;
  readonly #pattern: string;
  readonly #names = new Map<LogId, string | null>();
  /** The logs that a pass scanned last. It goes on once each has had a turn, which bounds the progress. */
  readonly #lastScanned = new Set<LoadedCursor>();

  /** A new pattern gets a new watermark. The old one stays, for the logs that the pass has not scanned. */
  constructor(cursors: Cursors, pattern: string) {
    this.#deps = cursors.store.deps;
    this.#cursors = cursors;
    this.#pattern = pattern;
    const { watermarks } = cursors.progress;
    if (watermarks.at(-1)?.pattern === pattern) return;
    const index = this.#deps.raft.state.commitIndex;
    cursors.update({ watermarks: [...watermarks, { pattern, index, after: "" }] });
    cursors.scannedTo = index;
    cursors.queue.pattern = pattern;
    for (const log of cursors.unread.keys()) cursors.queue.remove(log);
    cursors.unread.clear();
  }

  /** Whether each log with work is in the queue or in the index by due time. */
  get isComplete(): boolean {
    return this.#rowsBehind <= 0 && !this.#hasPass;
  }

  /** Whether `step` would read anything. */
  get hasNext(): boolean {
    return this.#hasRows || this.#mayScan;
  }

  get #control() {
    return this.#cursors.store.controlOf(this.#cursors.handler);
  }

  /** How many cursors a step loads. */
  get #pageSize(): number {
    return Math.ceil(this.#deps.options.discovery.rowsMax / 4);
  }

  step(): void {
    if (this.#hasRows) {
      this.#makeRoom();
      this.readRows();
    }
    if (this.#mayScan) this.#scanNames();
  }

  get #rowsBehind(): number {
    return this.#deps.raft.state.commitIndex - this.#cursors.scannedTo;
  }

  get #isFull(): boolean {
    return this.#cursors.unread.size >= this.#deps.options.discovery.queuedMax;
  }

  get #hasRows(): boolean {
    const { raft } = this.#deps;
    const mayMakeRoom = raft.admitsTransaction && raft.mayAllowFormat(TRANSACTION_FORMAT);
    if (this.#rowsBehind <= 0 || (this.#isFull && !mayMakeRoom)) return false;
    // A paused handler's watermark stands still. The node would read all rows since then at each wake.
    return !this.#control.isPaused || (this.#rowsBehind < this.#pageSize && !this.#isFull);
  }

  /** Queues the logs of the next rows. This writes nothing. */
  readRows(): void {
    const { host, raft, options } = this.#deps;
    if (this.#rowsBehind <= 0 || this.#isFull) return;
    const { rowsMax: limit } = options.discovery;
    const upTo = raft.state.commitIndex;
    // Bypass `WriteBehind`. Reading through it would write the leader's new entries before they are sent, and
    // they would have to wait for the disk. The committed rows are all in the host's storage already.
    const rows = host.storage.changes({ after: toIndex(this.#cursors.scannedTo), upTo, limit });
    for (const row of rows) {
      const name = row.key === null ? this.#sourceOf(row) : null;
      if (name !== null) this.#cursors.notice(name, row);
    }
    this.#cursors.scannedTo = rows[limit - 1]?.index ?? upTo;
  }

  /** The name of a row's log, or null if it does not match the handler's pattern. */
  #sourceOf(row: LogChange): string | null {
    if (this.#names.size >= NAMES_MAX) this.#names.clear();
    if (!this.#names.has(row.log)) {
      const name = row.name ?? this.#deps.logs.incarnationOf(row.log)?.name;
      this.#names.set(row.log, name !== undefined && handles({ pattern: this.#pattern }, name) ? name : null);
    }
    return this.#names.get(row.log) ?? null;
  }

  /**
   * Moves the oldest logs of a full queue to the index by due time. Suppose that one tenant has a slow job in
   * each of 50,000 logs. No row after those would be read, and no other tenant's record would be found.
   */
  #makeRoom(): void {
    const cursors = this.#cursors;
    if (!this.#isFull) return;
    cursors.store.save(cursors, () => {
      const oldest = [...cursors.unread.keys()].slice(0, this.#pageSize);
      for (const log of oldest) if (!cursors.fillsTransaction) cursors.unload(cursors.load(log));
    });
  }

  get #hasPass(): boolean {
    const { watermarks, replay } = this.#cursors.progress;
    return [watermarks.at(-1), replay].some((pass) => typeof pass?.after === "string");
  }

  get #mayScan(): boolean {
    if (!this.#hasPass || this.#control.isPaused || !this.#cursors.hasRoom) return false;
    const { queue, loaded } = this.#cursors;
    for (const item of this.#lastScanned) {
      const awaitsTurn =
        item.readAt === null && item.lane === "backlog" && queue.stateOf(item.log) === "ready";
      if (awaitsTurn && loaded.get(item.log) === item) return false;
      this.#lastScanned.delete(item);
    }
    return true;
  }

  /** Call this when a log's turn begins. */
  began(item: LoadedCursor): void {
    this.#lastScanned.delete(item);
  }

  #scanNames(): void {
    const cursors = this.#cursors;
    const { watermarks, replay } = cursors.progress;
    const last = watermarks.at(-1);
    if (last !== undefined && last.after !== null) {
      const after = this.#scan(last);
      const older = watermarks
        .slice(0, -1)
        .filter(({ pattern }) => after !== null || pattern !== last.pattern);
      cursors.update({ watermarks: [...older, { ...last, after }] });
    } else if (replay !== null) cursors.update({ replay: { ...replay, after: this.#scan(replay) } });
  }

  /** Loads the cursors of the next names, which fixes their positions. Returns where the pass then is. */
  #scan(pass: Scan): string | null {
    const { storage, raft } = this.#deps;
    const limit = this.#pageSize;
    const range = { prefix: literalPrefix(pass.pattern), after: pass.after, limit };
    const names = storage.names({ ...range, upTo: raft.state.lastIndex });
    for (const name of names.filter((one) => handles(pass, one))) {
      const item = this.#cursors.load(name);
      this.#cursors.wake(item);
      this.#lastScanned.add(item);
      if (!this.#cursors.hasRoom) return name;
    }
    return names[limit - 1] ?? null;
  }

  /**
   * When the next cursor in the index is due: 0 for now, and Infinity if there is none or no room for it.
   */
  get dueAt(): number {
    const { due, loaded, hasRoom } = this.#cursors;
    const mayLoad = hasRoom && loaded.size < this.#deps.options.discovery.loadedMax;
    return due.head !== null && mayLoad ? this.#timeOf(due.head) : Infinity;
  }

  #timeOf(key: string): number {
    const delay = delayIn(key, this.#control);
    return delay !== null && isInForce(delay, this.#deps.host.now()) ? delay.until : 0;
  }

  /** Loads the next cursors that are due. */
  loadDue(): void {
    const cursors = this.#cursors;
    const limit = Math.min(this.#pageSize, this.#deps.options.discovery.loadedMax - cursors.loaded.size);
    for (const { key } of cursors.due.take(limit, (due) => this.#timeOf(due) === 0)) {
      const log = key.slice(keys.cursor(cursors.handler, "").length);
      if (!cursors.loaded.has(log)) cursors.wake(cursors.load(log));
      if (!cursors.hasRoom) return;
    }
  }
}
