import { HOLD_KEY, readBackupHold } from "../../../backup/hold.ts";
import { BACKUPS_LOG } from "../../../log/limits.ts";
import { isLeaseValid } from "../../../log/metadata.ts";
import type { Delay } from "../../rules/state.ts";
import type { HandlerStore } from "../metadata/store.ts";

const holdKey = { log: BACKUPS_LOG, key: HOLD_KEY };

/** A backup's hold on the outputs to other shards, as a leader sees it in one term (decision 47). */
export class BackupHold {
  readonly #store: HandlerStore;
  #known: { readonly index: number; readonly delay: Delay | null } | null = null;
  /** The entry with which this leader last removed an expired hold. */
  #removedAt = 0;

  constructor(store: HandlerStore) {
    this.#store = store;
  }

  get #delay(): Delay | null {
    const index = this.#store.deps.indexes.last;
    if (this.#known?.index !== index) this.#known = { index, delay: readBackupHold(this.#store.deps.logs) };
    return this.#known.delay;
  }

  /**
   * Whether an output may be recorded as delivered. Suppose that one is in flight when the hold begins, and
   * arrives after the backup has read its target. The backup must then find it at its source.
   */
  get mayClear(): boolean {
    return this.#delay === null;
  }

  /** Whether outputs may be sent. It removes an expired hold, so don't call it in a transaction. */
  maySend(): boolean {
    const { indexes, host } = this.#store.deps;
    const delay = this.#delay;
    if (delay !== null && !isLeaseValid(delay, host.now()) && this.#store.delete(holdKey))
      this.#removedAt = indexes.last;
    // If an election undid the removal, the backup would find its hold intact although outputs had been sent.
    return delay === null && indexes.committed >= this.#removedAt;
  }
}
