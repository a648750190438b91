/**
 * Runs one handler over the logs of a shard, for one term. `Discovery` finds the logs with work, `WorkQueue`
 * picks the next one, and a turn (`turn.ts`) handles its next records.
 *
 * All of this is in memory, and the next leader rebuilds it from the cursors and the checkpoint. Each cycle
 * does a bounded amount of work, so a backlog does not hold up Raft.
 */

import type { Declaration } from "../../core/handlers/invocation.ts";
import { type Checkpoint, type Control, keys, scopeOf } from "../../core/handlers/state.ts";
import { Discovery, type DiscoveryDeps } from "./discovery.ts";
import type { Versioned } from "./store.ts";
import { takeTurn } from "./turn.ts";
import { type Coroutine, type TermContext, TurnContext } from "./turn-context.ts";
import { type TurnEnd, WorkQueue } from "./work-queue.ts";

/** The most turns that begin in one cycle. Most turns only find that a log has no work. */
const TURNS_MAX = 64;

/** What a leader stores with its sleep state, so that it can resume after the object is evicted. */
export interface SchedulerHints {
  readonly pattern: string;
  readonly checkpoint: Checkpoint;
  /** The `index` of the last checkpoint that was replicated. */
  readonly storedIndex: number;
  /** Whether a long call was in flight. If the object has restarted since, that call's result is lost. */
  readonly wasCalling: boolean;
}

export class Scheduler {
  readonly queue: WorkQueue;
  readonly #leadership: TermContext;
  readonly #turns = new Map<TurnContext, Coroutine<TurnEnd>>();
  #handler: Declaration;
  #discovery: Discovery;
  /**
   * The version of the control that was last applied. A new declaration sets it to null, to apply it again.
   */
  #controlVersion: number | null;
  #storedIndex: number;

  constructor(
    leadership: TermContext,
    handler: Declaration,
    control: Versioned<Control>,
    hints: SchedulerHints | undefined,
  ) {
    const { store, deps } = leadership;
    const { role } = deps.raft.state;
    this.#handler = handler;
    this.queue = new WorkQueue(handler.maxConcurrency);
    this.#leadership = leadership;
    this.#controlVersion = control.version;
    const scope = scopeOf(handler.pattern, control.value);
    const checkpoint = hints?.checkpoint ?? store.read<Checkpoint>(keys.checkpoint(handler.name))?.value;
    this.#storedIndex = checkpoint?.scope === scope ? (hints?.storedIndex ?? checkpoint.index) : 0;
    // A control from before this term means that an earlier leader ran this handler, and may have lost a call
    // without counting it (see `callRunner` in `turn.ts`). After a sleep, the hints say whether a call was in
    // flight.
    const isInherited = role.name === "leader" && control.version < role.termStart;
    this.#discovery = new Discovery(this.#parts, scope, checkpoint ?? null, hints?.wasCalling ?? isInherited);
  }

  get handler(): Declaration {
    return this.#handler;
  }

  /** Switches to the declaration from a reloaded module. Turns in flight finish with the old one. */
  redeclare(handler: Declaration): void {
    this.#handler = handler;
    this.queue.concurrency = handler.maxConcurrency;
    this.#controlVersion = null;
  }

  get #parts(): DiscoveryDeps {
    const { deps, store } = this.#leadership;
    return { deps, store, handler: this.handler, queue: this.queue };
  }

  /** Whether the queue has all logs with work. */
  get isComplete(): boolean {
    return this.#discovery.isComplete;
  }

  /** Whether a turn is in flight, or can begin without a delay. */
  get isWorking(): boolean {
    return this.#turns.size > 0 || this.#discovery.hasNext || this.queue.hasNext;
  }

  /** The time until which the shard may sleep: 0 if it must stay awake, and Infinity if there is no work. */
  get dueAt(): number {
    if (this.#discovery.hasNext || this.queue.hasNext) return 0;
    const ofTurns = Array.from(this.#turns.keys(), ({ dueAt }) => dueAt);
    return Math.min(this.queue.dueAt, this.#discovery.revisitAt, ...ofTurns);
  }

  /** Does a bounded part of the work. Returns whether more can be done immediately. */
  run(): boolean {
    for (const [turn, coroutine] of this.#turns) this.#resume(turn, coroutine);
    if (!this.#followControl()) return false;
    if (this.#discovery.revisitAt <= this.#leadership.deps.host.now()) this.#findEvicted();
    this.#discovery.step();
    for (let begun = 0; begun < TURNS_MAX; begun += 1) {
      const item = this.queue.take();
      if (item === null) break;
      const turn = new TurnContext(this.#leadership, this.handler, item);
      this.#resume(turn, takeTurn(turn));
    }
    this.#discovery.makeRoom();
    return this.#discovery.hasNext || this.queue.hasNext;
  }

  #findEvicted(): void {
    this.#discovery = new Discovery(this.#parts, this.#discovery.scope, this.#discovery.checkpoint(), false);
  }

  #resume(turn: TurnContext, coroutine: Coroutine<TurnEnd>): void {
    const { done, value: end } = coroutine.next();
    if (done) {
      this.#turns.delete(turn);
      this.queue.end(turn.item, end);
      if (end === "again") this.#leadership.progressIndex = this.#leadership.deps.raft.state.lastIndex;
    } else this.#turns.set(turn, coroutine);
  }

  /**
   * Applies changes to the handler's control, and returns false while it is uncommitted. The control holds
   * the secret for the ids of records. If a handler ran with a secret that an election then undid, the next
   * leader would choose another, and the same record would arrive with a different idempotency key.
   */
  #followControl(): boolean {
    const { store, deps } = this.#leadership;
    const control = store.control(this.handler.name);
    if (control === null || control.version > deps.raft.state.commitIndex) return false;
    if (control.version === this.#controlVersion) return true;
    this.#controlVersion = control.version;
    this.queue.releaseAll();
    const scope = scopeOf(this.handler.pattern, control.value);
    if (scope !== this.#discovery.scope) {
      this.#discovery = new Discovery(this.#parts, scope, null, false);
      this.#storedIndex = 0;
    } else if (this.#discovery.hasEvicted) this.#findEvicted();
    return true;
  }

  /**
   * Stores a checkpoint if it has advanced enough to be worth a write. It may rely on uncommitted cursors,
   * because it comes after them in the Raft log and can't commit without them.
   */
  storeCheckpoint(): void {
    const { store, deps } = this.#leadership;
    const { checkpointRows } = deps.options.discovery;
    if (deps.raft.state.commitIndex < this.#storedIndex + checkpointRows) return;
    const checkpoint = this.#discovery.checkpoint();
    if (checkpoint.index < this.#storedIndex + checkpointRows) return;
    if (store.write(keys.checkpoint(this.handler.name), checkpoint)) this.#storedIndex = checkpoint.index;
  }

  sleep(): SchedulerHints {
    return {
      pattern: this.handler.pattern,
      checkpoint: this.#discovery.checkpoint(),
      storedIndex: this.#storedIndex,
      wasCalling: this.#turns.size > 0,
    };
  }
}
