// Tracks the splits in a node's log, which determine the slots that its shard owns at each index (decision
// 25).
//
// Each step of a split is an entry: `planned`, `split`, `released` and `cleared`, or `cancelled` instead of
// `split`. The slots change owner exactly at the `split` step, and never come back once it has committed. A
// shard that was split off also has the earlier splits of the shard that it came from in its log.

import { ALIASES_LOG, systemLogs } from "../log/limits.ts";
import { coversAllSlots, firstSlotsOf, hasSlot, type Slots, slotOf } from "../log/slot.ts";
import { decodeSplits, isSplitStep, NEVER, type Split, type SplitPoint } from "../log/splits.ts";
import type { Request } from "../protocol/transport/requests.ts";
import type { Identity } from "../raft/configuration.ts";
import type { Raft } from "../raft/raft.ts";
import type { Persist } from "../raft/ready.ts";
import type { Entry, Index } from "../raft/types.ts";
import type { BufferedStore } from "./database/buffered-store.ts";

export class Splits {
  readonly #raft: Raft;
  readonly #storage: BufferedStore;
  /** The slots that the shard would have without any split. */
  readonly #first: Slots;
  /** The splits are cached because every request needs them. Null if they have to be read again. */
  #known: readonly Split[] | null = null;

  constructor(identity: Identity, raft: Raft, storage: BufferedStore) {
    this.#raft = raft;
    this.#storage = storage;
    this.#first = firstSlotsOf(identity);
  }

  /**
   * All splits, including their uncommitted steps. In the middle of a snapshot a node knows none, like a
   * member that lags. That is safe: it can neither lead nor read, so it leaves the check of a slot to the
   * leader, or makes it after the snapshot.
   */
  get all(): readonly Split[] {
    if (!this.#storage.isComplete) return [];
    this.#known ??= decodeSplits(this.#storage.latest.steps());
    return this.#known;
  }

  /** Invalidates the cache if a write adds a step, or may have truncated one. */
  written({ truncateFrom, snapshot, append }: Persist): void {
    const hasStep = ({ kind, data }: Entry): boolean => kind === "command" && isSplitStep(data);
    const mayBeLost = truncateFrom !== null && this.#known?.length !== 0;
    if (mayBeLost || append.some(hasStep) || snapshot) this.#known = null;
  }

  /** The slots of the shard after the entry at `index`. */
  slotsAt(index: Index): Slots {
    let slots = this.#first;
    for (const { at, steps } of this.all)
      if (steps.split <= index && at > slots.from && at < slots.until) slots = { ...slots, until: at };
    return slots;
  }

  /** Whether the shard's slots may differ between two indexes. */
  changeIn(after: Index, upTo: Index): boolean {
    return this.slotsAt(after).until !== this.slotsAt(upTo).until;
  }

  /**
   * The last index known to be committed. A restarted node may have forgotten its commit index, but a
   * `released` step proves that the `split` step before it has committed.
   */
  get committedTo(): Index {
    let index = this.#raft.state.commitIndex;
    for (const { steps } of this.all)
      if (steps.released !== NEVER && steps.split > index) index = steps.split;
    return index;
  }

  /** The splits that are reported to Workers. A Worker never unlearns one, so they must be committed. */
  get splitPoints(): readonly SplitPoint[] {
    const { committedTo } = this;
    return this.all.flatMap(({ at, regions, steps }) => (steps.split <= committedTo ? { at, regions } : []));
  }

  /** The shard's own split that is neither released nor cancelled as of `index`. There is at most one. */
  openAt(index: Index): Split | null {
    // A shard that was split off has copied the split that created it, but not that split's `released` step.
    // The first condition keeps that split from looking open forever.
    const isOpen = ({ at, steps }: Split): boolean =>
      at > this.#first.from && steps.planned <= index && Math.min(steps.released, steps.cancelled) > index;
    return this.all.findLast(isOpen) ?? null;
  }

  /**
   * The log must keep the entries after this index, because the nodes of a new shard may still pull them. In
   * the middle of a snapshot a node can't tell, so it keeps all.
   */
  get heldIndex(): Index | null {
    const { isComplete, appliedIndex, store } = this.#storage;
    if (!isComplete) return store.log.compacted.index;
    return this.openAt(appliedIndex)?.steps.planned ?? null;
  }

  /** The split, if any, that has left logs of the other shard here which can now be deleted. */
  get uncleared(): Split | null {
    // A new shard can clear the split that created it right away. The old shard waits for the release,
    // because until then it may have the only complete copy of those logs.
    const isDue = ({ at, steps }: Split): boolean =>
      steps.cleared === NEVER && (at === this.#first.from || steps.released !== NEVER);
    return this.all.find(isDue) ?? null;
  }

  /** Whether a request names a slot that the shard does not have as of `index`. */
  hasMoved(request: Request, index: Index): boolean {
    const slots = this.slotsAt(index);
    return !coversAllSlots(slots) && isForOtherShard(request, slots);
  }
}

/** Whether a request names a slot outside of `slots`. */
export function isForOtherShard(request: Request, slots: Slots): boolean {
  return slotsIn(request).some((slot) => !hasSlot(slots, slot));
}

function slotsIn(request: Request): readonly number[] {
  const slotOfLog = (name: string) => (systemLogs.includes(name) ? [] : (request.slot ?? slotOf(name)));
  if (request.kind === "query") return "name" in request.query ? [slotOfLog(request.query.name)].flat() : [];
  if (request.kind === "layer" && request.name !== undefined) return [slotOfLog(request.name)].flat();
  if (request.kind !== "command" && request.kind !== "commands") return [];
  // An alias is stored in the shard that its name hashes to.
  return (request.kind === "command" ? [request.command] : request.commands).flatMap((command) =>
    command.kind === "metadata" && command.name === ALIASES_LOG
      ? slotOf(command.key)
      : slotOfLog(command.name),
  );
}
