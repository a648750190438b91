import { ALIASES_LOG, HANDLERS_LOG, SHARDS_LOG, systemLogs, TENANTS_LOG } from "../../core/log/limits.ts";
import { firstSlotsOf, hasSlot, isWhole, type Slots, slotOf, slotOfLog } from "../../core/log/slot.ts";
import { isStep, NEVER, type Split, type SplitPoint, splitsIn } from "../../core/log/splits.ts";
import type { LogId } from "../../core/log/types.ts";
import type { Identity } from "../../core/raft/configuration.ts";
import type { Raft } from "../../core/raft/raft.ts";
import type { Persist } from "../../core/raft/ready.ts";
import { type Entry, type Index, toIndex } from "../../core/raft/types.ts";
import type { Pulled, PullQuery, Request } from "../../protocol/transport/requests.ts";
import type { Storage } from "../storage/contract.ts";
import { toLogEntry } from "../storage/row.ts";

/** The most rows of one pulled page. */
const PULLED_ROWS_MAX = 2_000;

/** The system logs whose metadata entries a new shard inherits. */
const inherited = [SHARDS_LOG, TENANTS_LOG, ALIASES_LOG, HANDLERS_LOG];

/**
 * The splits in a node's log, and so the slots of its shard at each index (decision 25). A shard that was
 * split off also has the earlier splits of its ancestors. They are kept in memory, because every request
 * needs them.
 */
export class Splits {
  readonly #raft: Raft;
  readonly #storage: Storage;
  /** The slots that the shard would have without any split. */
  readonly #first: Slots;
  /** Null: they must be read again. */
  #known: readonly Split[] | null = null;

  constructor(identity: Identity, raft: Raft, storage: Storage) {
    this.#raft = raft;
    this.#storage = storage;
    this.#first = firstSlotsOf(identity);
  }

  /** All splits, with their uncommitted steps too. */
  get all(): readonly Split[] {
    this.#known ??= splitsIn(this.#storage.steps());
    return this.#known;
  }

  /** Called with each write. */
  written({ truncateFrom, snapshot, append }: Persist): void {
    const hasStep = ({ kind, data }: Entry): boolean => kind === "command" && isStep(data);
    const mayBeLost = truncateFrom !== null && this.#known?.length !== 0;
    if (mayBeLost || append.some(hasStep) || snapshot?.rows.some(hasStep)) this.#known = null;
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
   * The last index that is known to be committed. A node that has started again may know no commit, but a
   * release proves one.
   */
  get committedTo(): Index {
    let index = this.#raft.state.commitIndex;
    for (const { steps } of this.all)
      if (steps.released !== NEVER && steps.split > index) index = steps.split;
    return index;
  }

  /** What Workers learn of the splits. Only committed steps count. */
  get splitPoints(): readonly SplitPoint[] {
    const { committedTo } = this;
    return this.all.flatMap(({ at, regions, steps }) => (steps.split <= committedTo ? { at, regions } : []));
  }

  /** The shard's own split that is neither released nor cancelled as of `index`. There is at most one. */
  openAt(index: Index): Split | null {
    const isOpen = ({ at, steps }: Split): boolean =>
      at > this.#first.from && steps.planned <= index && Math.min(steps.released, steps.cancelled) > index;
    return this.all.findLast(isOpen) ?? null;
  }

  /** The split after which this shard still holds logs of the other shard, and may delete them. */
  get uncleared(): Split | null {
    const isDue = ({ at, steps }: Split): boolean =>
      steps.cleared === NEVER && (at === this.#first.from || steps.released !== NEVER);
    return this.all.find(isDue) ?? null;
  }

  /** Whether a request names a slot that the shard does not have as of `index`. */
  hasMoved(request: Request, index: Index): boolean {
    const slots = this.slotsAt(index);
    return !isWhole(slots) && isForeign(request, slots);
  }

  /** The next committed rows for a node of a new shard, up to the step `split` at most. */
  pulled({ at, after, bytesMax, isSpare }: PullQuery, upTo: Index): Pulled {
    const split = this.openAt(upTo);
    const nothing = { kind: "pulled", entries: [], upTo: after, leader: null } as const;
    // A node that lacks the plan proves no end.
    if (split?.at !== at) return { ...nothing, isOver: this.all.some((one) => one.at === at) };
    // Every new node had rows before the step `split`. So this one has lost its storage, and may have voted
    // before that.
    if (after === 0 && split.steps.split <= upTo) return { ...nothing, isOver: true };
    const end = toIndex(Math.min(upTo, split.steps.split));
    const mayGive = !isSpare || this.#raft.state.role.name === "leader" || split.steps.split <= upTo;
    if (after >= end || !mayGive) return { ...nothing, isOver: false };
    // The new node can't tell that a step is missing.
    this.#storage.steps();
    const rows = this.#storage.rows(toIndex(after + 1), end, bytesMax, PULLED_ROWS_MAX);
    const reached = rows.at(-1)?.index ?? end;
    const moving = { from: at, until: this.slotsAt(split.steps.planned).until };
    const entries = rows.filter(this.#isNeededIn(moving, upTo));
    const leader = reached === split.steps.split ? split.leader : null;
    return { kind: "pulled", entries, upTo: reached, leader, isOver: false };
  }

  /**
   * Which rows a new shard with these slots needs. It gets the states of all logs. A name may belong to one
   * half while its newest incarnation is a fork in the other half, and only the states show that.
   */
  #isNeededIn(slots: Slots, upTo: Index): (row: Entry) => boolean {
    const view = this.#storage.view(upTo);
    const known = new Map<LogId, boolean>();
    const moves = (log: LogId): boolean => {
      const incarnation = view.incarnationOf(log);
      // A row too many does no harm: the new shard clears it.
      if (incarnation === null) return true;
      return systemLogs.includes(incarnation.name)
        ? inherited.includes(incarnation.name)
        : hasSlot(slots, slotOfLog(incarnation));
    };
    return (row) => {
      const logged = toLogEntry(row);
      if (logged === null || "name" in logged) return logged !== null;
      const isNeeded = known.get(logged.log) ?? moves(logged.log);
      known.set(logged.log, isNeeded);
      return isNeeded;
    };
  }
}

/** Whether a request names a slot outside of `slots`. */
export function isForeign(request: Request, slots: Slots): boolean {
  return slotsIn(request).some((slot) => !hasSlot(slots, slot));
}

function slotsIn(request: Request): readonly number[] {
  const slotOfLog = (name: string) => (systemLogs.includes(name) ? [] : (request.slot ?? slotOf(name)));
  if (request.kind === "query") return "name" in request.query ? [slotOfLog(request.query.name)].flat() : [];
  if (request.kind !== "command" && request.kind !== "commands") return [];
  // An alias belongs to the shard of the name that it is for.
  return (request.kind === "command" ? [request.command] : request.commands).flatMap((command) =>
    command.kind === "metadata" && command.name === ALIASES_LOG
      ? slotOf(command.key)
      : slotOfLog(command.name),
  );
}
