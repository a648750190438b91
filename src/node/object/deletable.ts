import type { Deletion } from "../../transport/calls.ts";

const KEY = "deletion";

/** When a node tries again that could not ask, or could not empty the archive, ms. */
const retryMs = 600_000;

/** What the deletion of a cluster needs from a node's object. */
interface DeletableParts {
  readonly storage: DurableObjectStorage;
  /** The bucket that the cluster may have records in; null: there is none. */
  readonly bucket: R2Bucket | null;
  /** What the names of the cluster's objects in the bucket begin with. */
  readonly archivePrefix: (cluster: string) => string;
  /** Asks the catalogue. If it is time to erase the cluster, that is decided by this. Null: it does not know the cluster. */
  readonly askCatalogue: (cluster: string) => Promise<Deletion | null>;
}

/**
 * Whether the cluster of a node is deleted, beside all else that the node stores. The object of a deleted node serves nothing, and
 * erases itself when its time has come, if the catalogue still says so: a node may have missed that its cluster was taken back.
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

  /** Resolves once it is durable. True: the object must start again, because it serves no more, or serves again. */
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

  /** The alarm rang, and the cluster is deleted: if it is time, erases the archive of the cluster, and all that the node holds. As `learn`. */
  async rang(): Promise<boolean> {
    const { storage } = this.#parts;
    const { cluster = "", eraseAt } = this.#known ?? {};
    if (Date.now() < (eraseAt ?? 0)) {
      await storage.setAlarm(eraseAt ?? 0);
      return false;
    }
    const truth = await this.#ask(cluster);
    if (truth?.isErased === true && (await this.#empty(cluster))) {
      // The alarm goes with the data, never before it: only the alarm comes back to data that was left.
      await storage.deleteAll();
      return false;
    }
    await storage.setAlarm(Date.now() + retryMs);
    return truth !== null && !truth.isErased && this.learn(truth);
  }

  /** Null if there is no answer now. */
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
