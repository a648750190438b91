/**
 * The leader's view: the committed state, with its uncommitted entries on top. It decides commands on this
 * view, so that one need not wait for the commit of the one before.
 */

import type { MapChange, Payload } from "../../base/map-change.ts";
import { isMetadataEntry } from "../../log/entry-codec.ts";
import { stateMachine } from "../../log/state-machine/apply.ts";
import { MapReads } from "../../log/state-machine/reads.ts";
import { schema } from "../../log/state-machine/schema.ts";
import type { TypedKey } from "../../log/state-machine/typed-keys.ts";
import type { LogId } from "../../log/types.ts";
import type { Incarnation } from "../../log/view.ts";
import { type Entry, type Index, toIndex } from "../../raft/types.ts";
import type { StorageEngine } from "../../store/engine.ts";
import type { KeyValue, MapView } from "../../store/map/keys.ts";
import { Memtable } from "../../store/map/memtable.ts";

type AppliedLog = Pick<StorageEngine, "log" | "appliedIndex">;

interface AddedEntry {
  readonly index: Index;
  readonly batch: LazyBatch | null;
  /** Those besides the batch. */
  readonly changes: readonly MapChange[];
}

/** A leader rarely reads a batch before its commit. So the records stay in their entry until it does. */
class LazyBatch {
  readonly key: string;
  readonly length: number;
  readonly #payload: Payload;
  #value: Uint8Array | null = null;

  constructor(payload: Payload) {
    this.key = payload.key;
    this.length = payload.bytes.length;
    this.#payload = payload;
  }

  get value(): Uint8Array {
    this.#value ??= this.#payload.encodeValue().slice();
    return this.#value;
  }
}

const bytesOf = (value: Uint8Array | LazyBatch): Uint8Array =>
  value instanceof LazyBatch ? value.value : value;

/** Enough for the logs of two full cycles. */
const DECODED_MAX = 512;

/**
 * An instance lasts for one term as leader. A leader never removes an entry from its log (paper figure 3), so
 * nothing has to be undone. An entry may stay on top after its commit, because it is harmless to apply it
 * twice.
 */
export class LatestMap implements MapView {
  readonly #store: AppliedLog;
  #entries: AddedEntry[] = [];
  #changes: Memtable<LazyBatch>;
  readonly #decoded = new Map<string, unknown>();

  /** Begins with all entries that the store's log has. */
  constructor(committed: MapView, store: AppliedLog) {
    const { log, appliedIndex } = store;
    this.#store = store;
    this.#changes = new Memtable(committed);
    for (const entry of log.entries(toIndex(appliedIndex + 1), log.lastIndex)) this.add(entry);
  }

  /** Call this for each new entry, before the next read. It need not be written yet. */
  add(entry: Entry): void {
    const payload = isMetadataEntry(entry.data) ? null : stateMachine.payloadOf(entry);
    const changes = [...(payload?.otherChanges() ?? stateMachine.apply(entry))];
    this.#apply({ index: entry.index, batch: payload && new LazyBatch(payload), changes });
  }

  #apply(entry: AddedEntry): void {
    if (entry.batch !== null) this.#changes.putReference(entry.batch.key, entry.batch);
    for (const change of entry.changes) {
      this.#changes.apply(change);
      if (change.kind === "delete-range") this.#decoded.clear();
      else this.#decoded.delete(change.key);
    }
    this.#entries.push(entry);
  }

  /** Frees memory after a commit. That applies the other entries again, so it waits until half can go. */
  shrink(): void {
    const { appliedIndex } = this.#store;
    const middle = this.#entries[Math.ceil(this.#entries.length / 2) - 1];
    if (middle === undefined || middle.index > appliedIndex) return;
    const uncommitted = this.#entries.filter(({ index }) => index > appliedIndex);
    this.#entries = [];
    this.#changes = new Memtable(this.#changes.base);
    for (const entry of uncommitted) this.#apply(entry);
  }

  /**
   * Like `typed.get`, with a cache. The value must hold no bytes, which would keep their map page in memory.
   */
  decoded<Value>(typed: TypedKey<Value>): Value | null {
    const known = this.#decoded.get(typed.key);
    if (known !== undefined) return known as Value | null;
    if (this.#decoded.size >= DECODED_MAX) this.#decoded.clear();
    const value = typed.get(this);
    this.#decoded.set(typed.key, value);
    return value;
  }

  get(key: string): Uint8Array | null {
    const value = this.#changes.get(key);
    return value && bytesOf(value);
  }

  *scan(from: string, until: string): Iterable<KeyValue> {
    for (const [key, value] of this.#changes.scan(from, until)) yield [key, bytesOf(value)];
  }
}

/** A leader looks up a log about a dozen times for one call, so it decodes that log's state only once. */
export class LatestReads extends MapReads {
  readonly #current: () => LatestMap;

  constructor(current: () => LatestMap) {
    super(delegatingMapView(current));
    this.#current = current;
  }

  override incarnation(name: string): Incarnation | null {
    const log = this.#current().decoded(schema.names().at(name));
    return log === null ? null : this.incarnationOf(log);
  }

  override incarnationOf(log: LogId): Incarnation | null {
    return this.#current().decoded(schema.incarnation(log));
  }
}

/** A view of whichever map `current` returns. */
export const delegatingMapView = (current: () => MapView): MapView => ({
  get: (key) => current().get(key),
  scan: (from, until) => current().scan(from, until),
});
