/**
 * Finds the logs that have work for a handler. A shard can have far too many logs to check each one, so it
 * looks in three places: the list of unprocessed logs, the index by due time, and the names that a new
 * pattern or a replay has yet to scan. Each step reads a bounded number of keys.
 */

import { isLeaseValid } from "../../../log/metadata.ts";
import { take } from "../../../log/state-machine/typed-keys.ts";
import { mapKeys } from "../../map/map-keys.ts";
import { parseDueDelay } from "../../rules/due.ts";
import { handlerKeys } from "../../rules/keys.ts";
import { literalPrefix } from "../../rules/pattern.ts";
import { handlesLog } from "../../rules/plan.ts";
import type { LogScan } from "../../rules/state.ts";
import type { HandlerDeps } from "../host.ts";
import type { Cursors } from "./cursors.ts";
import type { LoadedCursor } from "./loaded-cursor.ts";

export class Discovery {
  readonly #deps: HandlerDeps;
  readonly #cursors: Cursors;
  readonly #pattern: string;
  /**
   * The last name that was read from the list of unprocessed logs, or null unless that list is being read.
   */
  #listedTo: string | null = null;
  /** The logs that a pass scanned last. It goes on once each has had a turn, which bounds the memory. */
  readonly #lastScanned = new Set<LoadedCursor>();
  /** The entries after this one go by `#pattern`, once it is in force. */
  #adoptedAt: number;

  constructor(cursors: Cursors, pattern: string) {
    this.#deps = cursors.store.deps;
    this.#cursors = cursors;
    this.#pattern = pattern;
    this.#adoptedAt = this.#deps.indexes.last;
    cursors.queue.pattern = pattern;
    cursors.hasMissed = true;
  }

  /**
   * Puts the declared pattern in force, and returns whether it is. Appends go by that pattern, so it is
   * stored at once. Otherwise the next leader could go on with the old one, whose logs were no longer listed.
   */
  adoptPattern(): boolean {
    const cursors = this.#cursors;
    if (!this.#isPatternNew) return true;
    const scans = [...cursors.progress.scans, { pattern: this.#pattern, after: "" }];
    this.#adoptedAt = this.#deps.indexes.last;
    return cursors.store.save(cursors, () => cursors.update({ scans }));
  }

  get #isPatternNew(): boolean {
    return this.#cursors.progress.scans.at(-1)?.pattern !== this.#pattern;
  }

  /** Whether each log with work is in the queue or in the index by due time. */
  get isComplete(): boolean {
    return !this.isWaiting && !this.#hasUnlisted && !this.#hasPass;
  }

  /** Whether a pattern has yet to be stored, or committed records have yet to be applied. */
  get isWaiting(): boolean {
    return (
      this.#isPatternNew ||
      this.#isPassEarly ||
      (this.#cursors.arrivals[0]?.index ?? Infinity) <= this.#deps.indexes.committed
    );
  }

  /** Whether `step` would read anything. */
  get hasNext(): boolean {
    return this.#mayList || this.#mayScan;
  }

  get #control() {
    return this.#cursors.store.controlOf(this.#cursors.handler);
  }

  /** How many cursors a step loads. */
  get #pageSize(): number {
    return Math.ceil(this.#deps.options.discovery.keysMax / 4);
  }

  step(): void {
    this.#cursors.noticeApplied();
    if (this.#mayList) {
      this.#makeRoom();
      this.readList();
    }
    if (this.#mayScan) this.#scanNames();
  }

  get #hasUnlisted(): boolean {
    return this.#cursors.hasMissed || this.#listedTo !== null;
  }

  get #isFull(): boolean {
    return this.#cursors.unprocessed.size >= this.#deps.options.discovery.queuedMax;
  }

  get #mayList(): boolean {
    if (!this.#hasUnlisted || this.#control.isPaused) return false;
    return !this.#isFull || this.#deps.whyNoTransaction() === null;
  }

  /** Queues the next logs from the stored list. This writes nothing. */
  readList(): void {
    const cursors = this.#cursors;
    const { logs, options } = this.#deps;
    if (!this.#hasUnlisted || this.#isFull) return;
    // A log that is missed from now on may lie behind this scan, and needs another one.
    if (this.#listedTo === null) cursors.hasMissed = false;
    const list = mapKeys.unprocessed(cursors.handler);
    const { keysMax } = options.discovery;
    const page = take(list.scan(logs.map, list.after(this.#listedTo ?? "")), keysMax);
    for (const [log, unprocessed] of page) if (!cursors.loaded.has(log)) cursors.enqueue(log, unprocessed);
    this.#listedTo = page[keysMax - 1]?.[0] ?? null;
  }

  /**
   * Moves the oldest logs of a full queue to the index by due time. Suppose that one tenant has a slow job in
   * each of 50,000 logs. No other tenant's log would find a place in the queue.
   */
  #makeRoom(): void {
    const cursors = this.#cursors;
    if (!this.#isFull) return;
    cursors.store.save(cursors, () => {
      const oldest = [...cursors.unprocessed.keys()].slice(0, this.#pageSize);
      for (const log of oldest) if (!cursors.fillsTransaction) cursors.unload(cursors.load(log));
    });
  }

  get #hasPass(): boolean {
    const { scans, replay } = this.#cursors.progress;
    return [scans.at(-1), replay].some((pass) => typeof pass?.after === "string");
  }

  /**
   * Suppose that a log gets a record just before the pattern is in force, so that nothing queues the log.
   * If the pass came before its commit, it would find nothing to do, and nobody would look again.
   */
  get #isPassEarly(): boolean {
    return this.#deps.indexes.applied < this.#adoptedAt && this.#hasPass;
  }

  get #mayScan(): boolean {
    if (this.#isPassEarly) return false;
    if (!this.#hasPass || this.#control.isPaused || !this.#cursors.hasRoom) return false;
    const { queue, loaded } = this.#cursors;
    for (const item of this.#lastScanned) {
      const awaitsTurn =
        item.readAt === null && item.workClass === "backlog" && queue.stateOf(item.log) === "ready";
      if (awaitsTurn && loaded.get(item.log) === item) return false;
      this.#lastScanned.delete(item);
    }
    return true;
  }

  /** Call this when a log's turn begins. */
  began(item: LoadedCursor): void {
    this.#lastScanned.delete(item);
  }

  /** Whether some logs that a pass has scanned have yet to begin their turns. */
  get awaitsTurns(): boolean {
    return this.#lastScanned.size > 0;
  }

  /**
   * Lets a pass go on without those turns, as far as the memory allows. Suppose that the first tenant in the
   * alphabet hangs, and has its share of the runners. The pass must still reach the other tenants.
   */
  scanAhead(): void {
    if (!this.#cursors.isCrowded) this.#lastScanned.clear();
  }

  #scanNames(): void {
    const cursors = this.#cursors;
    const { scans, replay } = cursors.progress;
    const last = scans.at(-1);
    if (last !== undefined && last.after !== null) {
      const after = this.#scan(last);
      const older = scans.slice(0, -1).filter(({ pattern }) => after !== null || pattern !== last.pattern);
      cursors.update({ scans: [...older, { ...last, after }] });
    } else if (replay !== null) cursors.update({ replay: { ...replay, after: this.#scan(replay) } });
  }

  /** Loads the cursors of the next names, which fixes their positions. Returns where the pass then is. */
  #scan(pass: LogScan): string | null {
    const limit = this.#pageSize;
    const range = { prefix: literalPrefix(pass.pattern), after: pass.after, limit };
    const names = this.#deps.logs.names(range);
    for (const name of names.filter((one) => handlesLog(pass, one))) {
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
    const delay = parseDueDelay(key, this.#control);
    return delay !== null && isLeaseValid(delay, this.#deps.host.now()) ? delay.until : 0;
  }

  /** Loads the next cursors that are due. */
  loadDue(): void {
    const cursors = this.#cursors;
    const limit = Math.min(this.#pageSize, this.#deps.options.discovery.loadedMax - cursors.loaded.size);
    for (const { key } of cursors.due.take(limit, (due) => this.#timeOf(due) === 0)) {
      const log = key.slice(handlerKeys.pending(cursors.handler).prefix.length);
      if (!cursors.loaded.has(log)) cursors.wake(cursors.load(log));
      if (!cursors.hasRoom) return;
    }
  }
}
