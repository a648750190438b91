import { isProblem, type Log, type PageOptions, type Timberline } from "timberline/client";
import { packState, unpackState } from "./snapshots.ts";
import { type Change, type Command, State } from "./state.ts";

/** There is a snapshot after this many commands. */
const snapshotEvery = 1_000;

/** The timeout of a call that waits for changes. */
const waitMs = 20_000;

/** Changes, and the revision after which to ask for more. */
export interface Update {
  readonly revision: number;
  readonly changes: readonly Change[];
}

/**
 * Keys and values that all instances share. Each instance has them in memory, and applies the commands of the
 * log in their order. So all have the same state.
 */
export class Store {
  readonly #commands: Log;
  #state = new State();
  /** Whether this instance has read the log. It begins with the snapshot. */
  #hasBegun = false;

  constructor(client: Timberline, name = "store") {
    this.#commands = client.log(`${name}/commands`);
  }

  /** A key with its value and revision; undefined: there is no such key. */
  async get(key: string): Promise<Change | undefined> {
    return (await this.#present()).entries.get(key);
  }

  /** All keys that begin with `prefix`, and the revision of the store, from which to watch it. */
  async list(prefix = ""): Promise<{ readonly revision: number; readonly entries: readonly Change[] }> {
    const { revision, entries } = await this.#present();
    return { revision, entries: [...entries.values()].filter(({ key }) => key.startsWith(prefix)) };
  }

  /**
   * Sets a key, or deletes it if `value` is undefined. Returns the new revision, or null if the key's
   * revision is not `ifRevision`, so nothing has changed. 0 stands for a key that does not exist.
   */
  async set(key: string, value: string | undefined, ifRevision?: number): Promise<number | null> {
    // The first use of a new store makes its log.
    if (!this.#hasBegun) await this.#present();
    const command: Command = { key, value, ifRevision };
    const { end: revision } = await this.#commands.append({ json: command });
    // Only the instance that has appended this command makes the snapshot.
    if (revision % snapshotEvery === 0) await this.#save();
    if (ifRevision === undefined) return revision;
    const changes = (await this.#present()).changesAfter(revision - 1);
    if (changes === null)
      throw new Error("So many commands have followed that the outcome of this one is forgotten.");
    return changes[0]?.revision === revision ? revision : null;
  }

  /** Each change after this revision, in order, without an end. Throws if some are forgotten. */
  async *watch(after: number, signal?: AbortSignal): AsyncGenerator<Change, void, undefined> {
    for (let seen = after; ; ) {
      const update = await this.changes(seen, signal);
      if (update === null)
        throw new Error(`Changes after revision ${seen} are forgotten. List all keys again.`);
      yield* update.changes;
      seen = update.revision;
    }
  }

  /**
   * The changes after this revision. If there are none yet, it waits for some. Returns null if they are so
   * old that some are forgotten.
   */
  async changes(after: number, signal?: AbortSignal): Promise<Update | null> {
    const state = await this.#present(after < this.#state.revision ? { signal } : { signal, waitMs });
    const changes = state.changesAfter(after);
    return changes && { revision: state.revision, changes };
  }

  /**
   * The state after all commands that the log has. A read of the log returns every append that was
   * acknowledged before it began, so the state includes every write that was answered. With `waitMs` it waits
   * for the next command.
   */
  async #present(options: Pick<PageOptions, "waitMs" | "signal"> = {}): Promise<State> {
    for (let isBehind = !this.#hasBegun; ; ) {
      try {
        const from = isBehind ? "snapshot" : this.#state.revision;
        const { snapshot, records, complete } = await this.#commands.page({ from, ...options });
        const loaded = snapshot && (await unpackState(snapshot));
        // Another call may have come further meanwhile.
        if (loaded && loaded.revision > this.#state.revision) this.#state = loaded;
        for (const { seq, json } of records)
          if (seq === this.#state.revision) this.#state.apply(json as Command);
        this.#hasBegun = true;
        // A complete page reaches the end of the log: this instance has caught up.
        if (complete) return this.#state;
        isBehind = false;
      } catch (error) {
        if (isProblem(error, "log-not-found")) await this.#commands.create();
        else if (isProblem(error, "trimmed") && !isBehind) isBehind = true;
        else throw error;
      }
    }
  }

  /**
   * Saves a snapshot, and drops the commands before it. If that fails, the commands stay until the next one.
   */
  async #save(): Promise<void> {
    try {
      const state = await this.#present();
      const { revision } = state;
      await this.#commands.saveSnapshot(revision, { bytes: await packState(state) }, { trim: true });
    } catch (error) {
      console.warn("There is no new snapshot:", error);
    }
  }
}
