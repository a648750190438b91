/**
 * Lets a leader send new entries to its peers before it writes them (Raft dissertation §10.2.1).
 *
 * The platform's output gate holds back any message that is sent after a write, until the write is durable.
 * If the leader wrote first, an append would wait for the leader's disk and then for a follower's. If it
 * sends first, the disks work in parallel.
 */

import type { Entry } from "../../core/raft/types.ts";
import type { Storage } from "./contract.ts";

/** Buffers new entries. Any other access writes them first, so reads see them and writes stay in order. */
export class WriteBehind implements Storage {
  readonly #storage: Storage;
  #waiting: Entry[] = [];

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Queues entries for the end of the log. They are written by the next `flush` at the latest. */
  append(entries: readonly Entry[]): void {
    this.#waiting.push(...entries);
  }

  flush(): void {
    if (this.#waiting.length === 0) return;
    const append = this.#waiting;
    this.#waiting = [];
    this.#storage.write({ hardState: null, sleep: null, truncateFrom: null, snapshot: null, append });
  }

  /** The entries that `body` queues are part of the transaction. If it throws, they are dropped. */
  transaction<T>(body: () => T): T {
    return this.#current.transaction(() => {
      try {
        const result = body();
        this.flush();
        return result;
      } finally {
        this.#waiting = [];
      }
    });
  }

  get #current(): Storage {
    this.flush();
    return this.#storage;
  }

  /** This check reads no entries, so it does not need to flush. */
  assertCurrent(): void {
    this.#storage.assertCurrent();
  }

  readonly load: Storage["load"] = () => this.#current.load();
  readonly size: Storage["size"] = () => this.#current.size();
  readonly prepare: Storage["prepare"] = (...args) => this.#current.prepare(...args);
  readonly start: Storage["start"] = () => this.#current.start();
  readonly markDamaged: Storage["markDamaged"] = (...args) => this.#current.markDamaged(...args);
  readonly reset: Storage["reset"] = (...args) => this.#current.reset(...args);
  readonly write: Storage["write"] = (...args) => this.#current.write(...args);
  readonly collectGarbage: Storage["collectGarbage"] = (...args) => this.#current.collectGarbage(...args);
  readonly check: Storage["check"] = (...args) => this.#current.check(...args);
  readonly logNameOf: Storage["logNameOf"] = (...args) => this.#current.logNameOf(...args);
  readonly lastFreeing: Storage["lastFreeing"] = (...args) => this.#current.lastFreeing(...args);
  readonly obsoleteBytes: Storage["obsoleteBytes"] = (...args) => this.#current.obsoleteBytes(...args);
  readonly view: Storage["view"] = (...args) => this.#current.view(...args);
  readonly batchEntries: Storage["batchEntries"] = (...args) => this.#current.batchEntries(...args);
  readonly hasSegments: Storage["hasSegments"] = () => this.#current.hasSegments();
  readonly names: Storage["names"] = (...args) => this.#current.names(...args);
  readonly forkNames: Storage["forkNames"] = (...args) => this.#current.forkNames(...args);
  readonly usages: Storage["usages"] = (...args) => this.#current.usages(...args);
  readonly heads: Storage["heads"] = (...args) => this.#current.heads(...args);
  readonly listMetadata: Storage["listMetadata"] = (...args) => this.#current.listMetadata(...args);
  readonly keys: Storage["keys"] = (...args) => this.#current.keys(...args);
  readonly keySizes: Storage["keySizes"] = (...args) => this.#current.keySizes(...args);
  readonly presentKeys: Storage["presentKeys"] = (...args) => this.#current.presentKeys(...args);
  readonly changes: Storage["changes"] = (...args) => this.#current.changes(...args);
  readonly due: Storage["due"] = (...args) => this.#current.due(...args);
  readonly endAt: Storage["endAt"] = (...args) => this.#current.endAt(...args);
  readonly firstState: Storage["firstState"] = (...args) => this.#current.firstState(...args);
  readonly scan: Storage["scan"] = (...args) => this.#current.scan(...args);
  readonly inventory: Storage["inventory"] = (...args) => this.#current.inventory(...args);
  readonly steps: Storage["steps"] = () => this.#current.steps();
  readonly claimed: Storage["claimed"] = (...args) => this.#current.claimed(...args);
  readonly touched: Storage["touched"] = (...args) => this.#current.touched(...args);
  readonly freed: Storage["freed"] = (...args) => this.#current.freed(...args);
  readonly largeLogs: Storage["largeLogs"] = (...args) => this.#current.largeLogs(...args);
  readonly sweeps: Storage["sweeps"] = () => this.#current.sweeps();
  readonly term: Storage["term"] = (...args) => this.#current.term(...args);
  readonly entries: Storage["entries"] = (...args) => this.#current.entries(...args);
  readonly rows: Storage["rows"] = (...args) => this.#current.rows(...args);
  readonly configuration: Storage["configuration"] = (...args) => this.#current.configuration(...args);
}
