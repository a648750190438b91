// Tracks the splits in a node's log, which determine the slots that its shard owns at each index (decision
// 25). It also serves the rows that the nodes of a new shard pull.
//
// Each step of a split is an entry: `planned`, `split`, `released` and `cleared`, or `cancelled` instead of
// `split`. The slots change owner exactly at the `split` step, and never come back once it has committed. A
// shard that was split off also has the earlier splits of the shard that it came from in its log.

import {
  ALIASES_LOG,
  BACKUPS_LOG,
  FORGOTTEN_LOG,
  HANDLERS_LOG,
  SHARDS_LOG,
  systemLogs,
  TENANTS_LOG,
} from "../core/log/limits.ts";
import { firstSlotsOf, hasSlot, isWhole, type Slots, slotOf, slotOfLog } from "../core/log/slot.ts";
import { isStep, NEVER, type Split, type SplitPoint, splitsIn } from "../core/log/splits.ts";
import type { LogId } from "../core/log/types.ts";
import type { Identity } from "../core/raft/configuration.ts";
import type { Raft } from "../core/raft/raft.ts";
import type { Persist } from "../core/raft/ready.ts";
import { type Entry, type Index, toIndex } from "../core/raft/types.ts";
import type { Pulled, PullQuery, Request } from "../protocol/transport/requests.ts";
import type { Storage } from "./storage/contract.ts";
import { toLogEntry } from "./storage/row.ts";

/** The maximum number of rows in the answer to a pull. */
const PULLED_ROWS_MAX = 2_000;

/** The system logs whose metadata entries a new shard inherits. */
const inherited = [BACKUPS_LOG, SHARDS_LOG, TENANTS_LOG, ALIASES_LOG, HANDLERS_LOG, FORGOTTEN_LOG];

export class Splits {
  readonly #raft: Raft;
  readonly #storage: Storage;
  /** The slots that the shard would have without any split. */
  readonly #first: Slots;
  /** The splits are cached because every request needs them. Null if they have to be read again. */
  #known: readonly Split[] | null = null;

  constructor(identity: Identity, raft: Raft, storage: Storage) {
    this.#raft = raft;
    this.#storage = storage;
    this.#first = firstSlotsOf(identity);
  }

  /** All splits, including their uncommitted steps. */
  get all(): readonly Split[] {
    this.#known ??= splitsIn(this.#storage.steps());
    return this.#known;
  }

  /** Invalidates the cache if a write adds a step, or may have truncated one. */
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

  /** The split, if any, that has left logs of the other shard here which can now be deleted. */
  get uncleared(): Split | null {
    // A new shard can clear the split that created it right away. The old shard waits for the release,
    // because the new nodes may still be copying its rows.
    const isDue = ({ at, steps }: Split): boolean =>
      steps.cleared === NEVER && (at === this.#first.from || steps.released !== NEVER);
    return this.all.find(isDue) ?? null;
  }

  /** Whether a request names a slot that the shard does not have as of `index`. */
  hasMoved(request: Request, index: Index): boolean {
    const slots = this.slotsAt(index);
    return !isWhole(slots) && isForeign(request, slots);
  }

  /** Returns the next committed rows for a node of a new shard, never going past the `split` step. */
  pulled({ at, after, bytesMax, isSpare }: PullQuery, upTo: Index): Pulled {
    const split = this.openAt(upTo);
    const nothing = { kind: "pulled", entries: [], upTo: after, leader: null } as const;
    // `isOver` makes the new node give up for good. A member that has never seen the plan may just be
    // lagging, so it must not say that.
    if (split?.at !== at) return { ...nothing, isOver: this.all.some((one) => one.at === at) };
    // Every new node had rows before the `split` step, so one that starts from zero afterwards has lost its
    // storage. It may already have voted in the new shard, and could vote twice if it were initialized again.
    if (after === 0 && split.steps.split <= upTo) return { ...nothing, isOver: true };
    const end = toIndex(Math.min(upTo, split.steps.split));
    // A spare source is one that the new node was not assigned to copy. A follower only steps in after the
    // `split` step, when the logs are unavailable, because its copy may lack a row and should not spread.
    const mayGive = !isSpare || this.#raft.state.role.name === "leader" || split.steps.split <= upTo;
    if (after >= end || !mayGive) return { ...nothing, isOver: false };
    // Verify the checksum of the steps, which throws if one is missing. The new node could not detect that.
    this.#storage.steps();
    const rows = this.#storage.rows(toIndex(after + 1), end, bytesMax, PULLED_ROWS_MAX);
    const reached = rows.at(-1)?.index ?? end;
    const moving = { from: at, until: this.slotsAt(split.steps.planned).until };
    const entries = rows.filter(this.#isNeededIn(moving, upTo));
    const leader = reached === split.steps.split ? split.leader : null;
    return { kind: "pulled", entries, upTo: reached, leader, isOver: false };
  }

  /**
   * Returns a filter for the rows that a new shard needs: the records of its own logs, but the states of all
   * logs. A fork lives in its source's slot, even if its name hashes to the other shard. That shard needs the
   * fork's state to redirect requests for the name.
   */
  #isNeededIn(slots: Slots, upTo: Index): (row: Entry) => boolean {
    const view = this.#storage.view(upTo);
    const known = new Map<LogId, boolean>();
    const moves = (log: LogId): boolean => {
      const incarnation = view.incarnationOf(log);
      // When in doubt, send the row. The new shard clears what it doesn't own.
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
  if (request.kind === "state" || request.kind === "set-state") return [slotOfLog(request.name)].flat();
  if (request.kind !== "command" && request.kind !== "commands") return [];
  // An alias is stored in the shard that its name hashes to.
  return (request.kind === "command" ? [request.command] : request.commands).flatMap((command) =>
    command.kind === "metadata" && command.name === ALIASES_LOG
      ? slotOf(command.key)
      : slotOfLog(command.name),
  );
}
