/**
 * A member's Raft log, and the two views of its state (decision 50). Nothing reads as of an older index.
 *
 * A leader's new entries wait in memory until the end of the cycle. So they share one row, a transaction is
 * never written in part, and the leader can send them before it writes them (thesis §10.2.1).
 */

import { ALIASES_LOG } from "../../log/limits.ts";
import { EntryEffects } from "../../log/state-machine/effects.ts";
import { MapReads } from "../../log/state-machine/reads.ts";
import type { Persist } from "../../raft/ready.ts";
import { type Entry, type Index, invariant, type LogReader, type Term, toIndex } from "../../raft/types.ts";
import { entriesThatFit } from "../../store/chunks.ts";
import type { MapView } from "../../store/map/keys.ts";
import type { RaftStore, Write } from "../../store/raft-store.ts";
import { delegatingMapView, LatestMap, LatestReads } from "./latest.ts";
import type { NodeTables } from "./node-tables.ts";

export class BufferedStore implements LogReader {
  /** The state as of `readableIndex`, which must not be null. */
  readonly committed = new MapReads(delegatingMapView(() => this.#committedMap));
  /** The state after the last entry, committed or not. The node must be `isComplete`, as a leader is. */
  readonly latest: MapReads = new LatestReads(() => this.#latestMap);
  readonly store: RaftStore;
  /** How often it has written for Raft. */
  writes = 0;
  readonly #storage: NodeTables;
  readonly #written: LogReader;
  /** See `readableIndex`. */
  readonly #firstReadable: number;
  #unwritten: Entry[] = [];
  /** Whether the unwritten entries have ended a sleep. */
  #hasWoken = false;
  #latest: LatestMap | null = null;
  /** After each commit, several components ask for the same effects. */
  #last: { readonly after: Index; readonly upTo: Index; readonly effects: EntryEffects } | null = null;

  constructor(storage: NodeTables) {
    this.#storage = storage;
    this.store = storage.store;
    this.#written = this.store.logReader;
    this.#firstReadable = Math.max(1, Math.min(this.appliedIndex + 1, this.#lastWritten));
  }

  /** It lags behind the commit index inside a transaction, and while the changes wait for memory. */
  get appliedIndex(): Index {
    return this.store.appliedIndex;
  }

  /**
   * The index as of which reads are served, or null if the node can't serve any yet:
   * - It has received only part of a snapshot, so its map is not a consistent state.
   * - It has just started. The commit index is not stored, so it restarts at its last checkpoint, which may
   *   be far behind what it has served before. It waits until it has learned of a later commit.
   */
  get readableIndex(): Index | null {
    const { appliedIndex } = this;
    return this.store.map !== null && appliedIndex >= this.#firstReadable ? appliedIndex : null;
  }

  /** False from the first chunk of a snapshot until the log has reached that snapshot's end. */
  get isComplete(): boolean {
    return this.store.baseMap !== null;
  }

  /** What the applied entries after `after` have done. Null if some of them are compacted. */
  effectsAfter(after: Index): EntryEffects | null {
    const { log } = this.store;
    if (after < log.compacted.index) return null;
    const upTo = this.appliedIndex;
    if (this.#last?.after !== after || this.#last.upTo !== upTo) {
      const aliases = this.committed.incarnation(ALIASES_LOG)?.id ?? null;
      this.#last = { after, upTo, effects: new EntryEffects(log.entries(toIndex(after + 1), upTo), aliases) };
    }
    return this.#last.effects;
  }

  /** Queues a leader's new entries until the next `flush`. The write must pass `onlyAppends`. */
  append({ append, sleep }: Persist): void {
    this.#hasWoken ||= sleep === "awake";
    this.#unwritten.push(...append);
    for (const entry of append) this.#latest?.add(entry);
  }

  /** Whether this cycle writes a row, so that further entries cost nothing. */
  get hasUnwritten(): boolean {
    return this.#unwritten.length > 0;
  }

  flush(): void {
    if (this.#unwritten.length === 0) return;
    const [append, sleep] = [this.#unwritten, this.#hasWoken ? "awake" : null] as const;
    this.#unwritten = [];
    this.#hasWoken = false;
    this.#storage.write({ hardState: null, sleep, truncateFrom: null, append });
    this.writes += 1;
  }

  /** Writes at once. A follower rarely reads `latest`, so that is built again when it is needed. */
  write(write: Write): void {
    this.flush();
    this.#storage.write(write);
    this.writes += 1;
    this.#latest = null;
  }

  /** Applies the entries up to `index`, which must be committed. */
  commit(index: Index): void {
    if (index <= this.appliedIndex) return;
    this.store.commit(index);
    this.#latest?.shrink();
  }

  /** See `NodeTables.assertCurrent`. */
  assertCurrent(): void {
    this.#storage.assertCurrent();
  }

  /** See `NodeTables.size`. */
  size(): number {
    return this.#storage.size();
  }

  term(index: Index): Term | null {
    const ahead = index - this.#lastWritten;
    return ahead > 0 ? (this.#unwritten[ahead - 1]?.term ?? null) : this.#written.term(index);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    return entriesThatFit(this.#between(from, to), bytesMax);
  }

  configuration(upTo: Index): Entry | null {
    const unwritten = this.#unwritten.findLast(
      ({ kind, index }) => kind === "configuration" && index <= upTo,
    );
    return unwritten ?? this.#written.configuration(upTo);
  }

  *#between(from: Index, to: Index): Generator<Entry> {
    const last = this.#lastWritten;
    yield* this.store.log.entries(from, toIndex(Math.min(to, last)));
    if (to > last) yield* this.#unwritten.slice(Math.max(0, from - last - 1), to - last);
  }

  get #lastWritten(): Index {
    return this.store.log.lastIndex;
  }

  get #committedMap(): MapView {
    const { map } = this.store;
    invariant(map !== null, "a part of a snapshot is read");
    return map;
  }

  get #latestMap(): LatestMap {
    if (this.#latest !== null) return this.#latest;
    const { baseMap } = this.store;
    invariant(baseMap !== null, "a part of a snapshot is read");
    this.#latest = new LatestMap(baseMap, this.store);
    for (const entry of this.#unwritten) this.#latest.add(entry);
    return this.#latest;
  }
}

/** Whether a write adds entries, and at most ends a sleep besides. */
export function onlyAppends({ hardState, sleep, truncateFrom, snapshot, append }: Persist): boolean {
  return (
    append.length > 0 && !hardState && !truncateFrom && !snapshot && (sleep === null || sleep === "awake")
  );
}
