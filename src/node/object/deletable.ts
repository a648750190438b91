import type { Deletion } from "../../transport/calls.ts";

const KEY = "deletion";

/** The pause after a node could not ask the catalogue, or could not empty the archive, ms. */
const retryMs = 600_000;

/** What the deletion of a cluster needs from a node's object. */
interface DeletableParts {
  readonly storage: DurableObjectStorage;
  /** The bucket that the cluster may have records in; null: there is none. */
  readonly bucket: R2Bucket | null;
  /** The prefix of the cluster's objects in the bucket. */
  readonly archivePrefix: (cluster: string) => string;
  /** Asks the catalogue. If the erasure is due, this call makes it final. Null: the cluster is not listed. */
  readonly askCatalogue: (cluster: string) => Promise<Deletion | null>;
}

/**
 * Stores whether the node's cluster is deleted, separately from the node's other data. The object of a deleted node serves
 * nothing. It erases itself when its time has come, but asks the catalogue first: it may have missed that the deletion was
 * undone.
 */
export class Deletable {
  readonly #parts: DeletableParts;
  #known: Deletion | null;

  constructor(parts: DeletableParts) {
    this.#parts = parts;
    this.#known = parts.storage.kv.get<Deletion>(KEY) ?? null;
  }

  get isDeleted(): boolean {
    return this.#known !== null && this.#known.eraseAt !== null;
  }

  /**
   * Durably stores a deletion, or that it was undone. True: the object must restart, because it stops serving, or serves again.
   */
  async learn(deletion: Deletion): Promise<boolean> {
    const { storage } = this.#parts;
    if (deletion.version <= (this.#known?.version ?? 0)) return false;
    const wasDeleted = this.isDeleted;
    this.#known = deletion;
    storage.kv.put(KEY, deletion);
    // A node that serves again begins with an alarm, as after any restart.
    if (this.isDeleted || wasDeleted) void storage.setAlarm(deletion.eraseAt ?? Date.now());
    await storage.sync();
    return this.isDeleted !== wasDeleted;
  }

  /**
   * Handles the alarm of a deleted cluster. If it is time, erases the cluster's archive and the node's data. True: the object
   * must restart.
   */
  async rang(): Promise<boolean> {
    const { storage } = this.#parts;
    const { cluster = "", eraseAt } = this.#known ?? {};
    if (Date.now() < (eraseAt ?? 0)) {
      await storage.setAlarm(eraseAt ?? 0);
      return false;
    }
    const truth = await this.#ask(cluster);
    if (truth?.isErased === true && (await this.#empty(cluster))) {
      // The alarm must not be deleted before the data: nothing else would erase data that is left.
      await storage.deleteAll();
      return false;
    }
    await storage.setAlarm(Date.now() + retryMs);
    return truth !== null && !truth.isErased && this.learn(truth);
  }

  /** Asks the catalogue. Null: there is no answer now. */
  async #ask(cluster: string): Promise<Deletion | null> {
    try {
      return await this.#parts.askCatalogue(cluster);
    } catch (error) {
      console.error(`it is not known whether the cluster ${cluster} is deleted:`, error);
      return null;
    }
  }

  /** Empties the cluster's part of the archive. False: that must be tried again. */
  async #empty(cluster: string): Promise<boolean> {
    const { bucket, archivePrefix } = this.#parts;
    const prefix = archivePrefix(cluster);
    try {
      for (;;) {
        const names = (await bucket?.list({ prefix }))?.objects.map(({ key }) => key) ?? [];
        if (names.length === 0) return true;
        await bucket?.delete(names);
      }
    } catch (error) {
      console.error(`the archive of the cluster ${cluster} can't be emptied yet:`, error);
      return false;
    }
  }
}
