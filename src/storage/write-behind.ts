import type { LogId, StoredBatch } from "../log/types.ts";
import type { Document, Life, LogView } from "../log/view.ts";
import type { Identity } from "../raft/configuration.ts";
import type { Entry, Index, Term } from "../raft/types.ts";
import type {
  BatchRange,
  Boot,
  Checked,
  DocumentRange,
  Holding,
  LogHead,
  NameRange,
  RowPlace,
  Storage,
  Write,
} from "./contract.ts";

/**
 * A storage that can write entries a moment later, so that messages can leave before: the platform's output gate holds only
 * what is sent after a write. Any other use of the storage writes them first, so it always sees them.
 */
export class WriteBehind implements Storage {
  readonly #storage: Storage;
  #waiting: Entry[] = [];

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Adds entries to the end of the log, with the next `flush` at the latest. */
  append(entries: readonly Entry[]): void {
    this.#waiting.push(...entries);
  }

  flush(): void {
    if (this.#waiting.length === 0) return;
    const append = this.#waiting;
    this.#waiting = [];
    this.#storage.write({ hardState: null, sleep: null, truncateFrom: null, snapshot: null, append });
  }

  get #current(): Storage {
    this.flush();
    return this.#storage;
  }

  load(): Boot | null {
    return this.#current.load();
  }

  /** Looks at no entry, so those that wait go on waiting. */
  assertCurrent(): void {
    this.#storage.assertCurrent();
  }

  size(): number {
    return this.#current.size();
  }

  prepare(identity: Identity): void {
    this.#current.prepare(identity);
  }

  start(): void {
    this.#current.start();
  }

  transaction<T>(body: () => T): T {
    return this.#current.transaction(body);
  }

  write(persist: Write): void {
    this.#current.write(persist);
  }

  removeDead(rowsMax: number): boolean {
    return this.#current.removeDead(rowsMax);
  }

  check(after: Index, upTo: Index, bytesMax: number, countMax: number): Checked {
    return this.#current.check(after, upTo, bytesMax, countMax);
  }

  repair(copy: Entry): boolean {
    return this.#current.repair(copy);
  }

  placeOf(index: Index): RowPlace | null {
    return this.#current.placeOf(index);
  }

  lastFreeing(after: Index, upTo: Index): Index | null {
    return this.#current.lastFreeing(after, upTo);
  }

  deadBytes(upTo: Index): number {
    return this.#current.deadBytes(upTo);
  }

  view(upTo: Index): LogView {
    return this.#current.view(upTo);
  }

  batches(range: BatchRange): readonly StoredBatch[] {
    return this.#current.batches(range);
  }

  batchEntries(range: BatchRange): readonly Entry[] {
    return this.#current.batchEntries(range);
  }

  hasVolumes(): boolean {
    return this.#current.hasVolumes();
  }

  names(range: NameRange): readonly string[] {
    return this.#current.names(range);
  }

  forkNames(source: LogId, limit: number, upTo: Index): readonly string[] {
    return this.#current.forkNames(source, limit, upTo);
  }

  holdings(range: NameRange): readonly Holding[] {
    return this.#current.holdings(range);
  }

  heads(names: readonly string[], upTo: Index): readonly LogHead[] {
    return this.#current.heads(names, upTo);
  }

  documents(range: DocumentRange): readonly Document[] {
    return this.#current.documents(range);
  }

  touched(after: Index, upTo: Index): readonly LogId[] {
    return this.#current.touched(after, upTo);
  }

  freed(after: Index, upTo: Index): readonly LogId[] {
    return this.#current.freed(after, upTo);
  }

  swept(after: Index, limit: number, upTo: Index): readonly Life[] {
    return this.#current.swept(after, limit, upTo);
  }

  term(index: Index): Term | null {
    return this.#current.term(index);
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] {
    return this.#current.entries(from, to, bytesMax);
  }

  rows(from: Index, to: Index, bytesMax: number, countMax: number): readonly Entry[] {
    return this.#current.rows(from, to, bytesMax, countMax);
  }

  configuration(upTo: Index): Entry | null {
    return this.#current.configuration(upTo);
  }
}
