import { handlerLayer } from "../../../src/handlers/leader/layer.ts";
import type { ObjectStore } from "../../../src/node/host.ts";
import type { Node } from "../../../src/node/node.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { UnsyncedDatabase } from "../../node/database/unsynced-database.ts";
import { noHandlers } from "../../node/no-handlers.ts";
import { Machine } from "../splits/machine.ts";

/** The simulator's Durable Object, with what a test needs to look inside it. */
export class ScriptedMachine extends Machine {
  handlers = noHandlers;
  override layer = handlerLayer(noHandlers);
  /** The nodes that it has added to the bootstrap record. */
  readonly recordedIds: NodeId[] = [];
  /** How to fail each call that the current instance has not answered yet. */
  readonly openCalls = new Set<() => void>();
  readonly #timers = new Set<() => void>();

  get database(): UnsyncedDatabase {
    return this.disk.database;
  }

  /** How many of the node's timers have yet to run. Each keeps a Durable Object in memory. */
  get pendingTimers(): number {
    return this.#timers.size;
  }

  /** The node in memory, loaded from storage if necessary. */
  load(): Node {
    if (this.node === null) this.step(() => {});
    if (this.node === null) throw new Error(`${this.name} is not running`);
    return this.node;
  }

  /** Sets the wall clock forward or back. The alarm goes by that clock, but timers don't. */
  jumpClock(ms: number): void {
    this.clock.jump(ms);
    if (this.alarm.at !== null) this.alarm.set(this.alarm.at);
  }

  /** Frees the rows that only the simulator keeps in the heap, for tests that measure memory. */
  dropCaches(): void {
    this.disk.appended.clear();
    this.database.forgetReads();
  }

  /** Gives it an archive. Each answer is an event of the instance that made the call. */
  useArchive(bucket: ObjectStore): void {
    const asEvent = <Result extends unknown[]>(done: (...result: Result) => void) => {
      const back = this.wayBack();
      return (...result: Result): void => back(() => done(...result));
    };
    this.archive = {
      put: (name, bytes, done) => bucket.put(name, bytes, asEvent(done)),
      get: (name, offset, length, done) => bucket.get(name, offset, length, asEvent(done)),
      list: (after, done) => bucket.list(after, asEvent(done)),
      remove: (names, done) => bucket.remove(names, asEvent(done)),
    };
  }

  /** Nodes with lower ids campaign first. */
  override random(): number {
    return (this.id % 10) / 10;
  }

  /** By default, all writes survive. */
  override crash(downMs: number, kept = this.disk.unsyncedUnits): void {
    super.crash(downMs, kept);
  }

  override updateBootstrapRecord(id: NodeId): void {
    this.recordedIds.push(id);
  }

  override after(ms: number, run: () => void): () => void {
    const cancel = super.after(ms, () => {
      this.#timers.delete(cancel);
      run();
    });
    this.#timers.add(cancel);
    return () => {
      this.#timers.delete(cancel);
      cancel();
    };
  }

  override leave(effect: () => void): void {
    super.leave(effect);
    this.#ensureStep();
  }

  override sync(done: () => void): void {
    super.sync(done);
    this.#ensureStep();
  }

  protected override forget(): void {
    super.forget();
    this.#timers.clear();
    for (const fail of this.openCalls) fail();
  }

  /** The output gate opens at the end of a step. If a test has called the node directly, one must follow. */
  #ensureStep(): void {
    if (!this.isInStep) super.after(0, () => {});
  }
}
