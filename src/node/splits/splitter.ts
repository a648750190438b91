import { decide } from "../../core/log/decide.ts";
import { deletion } from "../../core/log/decision.ts";
import { SHARDS_LOG } from "../../core/log/limits.ts";
import { clusterNameOf, holds, maySplit, middleOf, SHARDS_MAX, shardNameAt } from "../../core/log/slot.ts";
import { encodePlan, encodeStep, NEVER, type Split, type SplitStep, stepKey } from "../../core/log/splits.ts";
import { createCommand } from "../../core/log/state.ts";
import type { Command } from "../../core/log/types.ts";
import { bootstrapIdentity, isJoint, votersIn } from "../../core/raft/configuration.ts";
import type { Leader } from "../../core/raft/state.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { BootstrapAnswer, BootstrapRequest, SplitRefusal } from "../../protocol/transport/requests.ts";
import type { SplitStatus } from "../../protocol/transport/status.ts";
import type { NodeDeps } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import type { BackgroundTask } from "../tasks/task.ts";

type Deps = Pick<
  NodeDeps,
  "host" | "raft" | "storage" | "splits" | "identity" | "options" | "propose" | "enter" | "now"
>;

/** The most logs that one step of the clearing looks at. */
const CLEARED_MAX = 100;

/** What the leader knows of a node of the new shard. Times are on the clock of consensus. */
interface Target {
  readonly id: NodeId;
  isCalling: boolean;
  /** Its last answer. Null: the last call got none, or no call has ended yet. */
  answer: BootstrapAnswer | null;
  /** When the last call began that the node answered with all rows up to that call. */
  readyAt: number;
  /** The most rows that it has reported, and when it first reported them. */
  upTo: number;
  movedAt: number;
}

function newTarget(id: NodeId, now: number): Target {
  return { id, isCalling: false, answer: null, readyAt: Number.NEGATIVE_INFINITY, upTo: 0, movedAt: now };
}

const hasEnded = ({ answer }: Target): boolean => answer !== null && answer.state !== "pulling";

/**
 * The leader's part of a split (decision 25). It writes the steps, calls the nodes of the new shard, and at
 * last deletes the logs of the other shard. It keeps nothing that the next leader needs: the steps in the log
 * say what is left to do.
 */
export class Splitter implements BackgroundTask {
  readonly #deps: Deps;
  /** The term, the split and the step that the fields below are for. */
  #stage = "";
  #targets: readonly Target[] = [];
  /** The members that the new shard has added since its initialization, as far as answers have named them. */
  #added: Target[] = [];
  #beganAt = 0;
  /** The last name that the clearing has looked at, and the entry that its next step waits for. */
  #clearedTo: string | null = null;
  #clearedIndex = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether a split is in progress, so that the shard must stay awake. */
  get isBusy(): boolean {
    return this.#open !== null || this.#deps.splits.uncleared !== null;
  }

  /**
   * The split that is in progress, as this node knows it. Only a leader knows which nodes the split waits
   * for.
   */
  get status(): SplitStatus | null {
    const { splits } = this.#deps;
    const split = this.#open ?? splits.uncleared;
    if (split === null) return null;
    const { at, regions, steps, timestamp: since } = split;
    if (split !== this.#open) return { at, regions, since, step: "clearing", waitsFor: [] };
    const step = steps.split === NEVER ? "copying" : "bootstrapping";
    const isDone = (one: Target): boolean =>
      step === "copying" ? this.#isReady(one) : this.#isBootstrapped(one);
    const targets = this.#stage === this.#stageOf(split) ? this.#targets : [];
    return { at, regions, since, step, waitsFor: targets.filter((one) => !isDone(one)).map(({ id }) => id) };
  }

  get #open(): Split | null {
    return this.#deps.splits.openAt(this.#deps.raft.state.lastIndex);
  }

  /**
   * Lets a leader that is awake plan a split. Returns the first slot of the new shard, or why nothing was
   * planned.
   */
  plan(): number | SplitRefusal | "not-leader" {
    const { raft, splits } = this.#deps;
    const { role, lastIndex, configuration } = raft.state;
    if (role.name !== "leader") return "not-leader";
    if (this.isBusy) return "split-in-progress";
    const slots = splits.slotsAt(lastIndex);
    if (!maySplit(slots, SHARDS_MAX)) return "too-many-shards";
    if (isJoint(configuration) || configuration.learners.length > 0) return "change-in-progress";
    if ([...role.peers.values()].some(({ isAbsent, fault }) => isAbsent || fault !== null))
      return "members-silent";
    // The nodes of a cancelled split are abandoned for good, so the next attempt takes the next slot, and
    // with it another name.
    let at = middleOf(slots);
    while (splits.all.some((split) => split.at === at)) at += 1;
    if (at >= slots.until) return "too-many-shards";
    const { voters } = configuration;
    const regions = voters.map((id) => configuration.regions[id] ?? "");
    const isTaken =
      this.#carryOut(createCommand(SHARDS_LOG)) &&
      this.#write(at, "planned", encodePlan({ regions, voters }));
    return isTaken ? at : "not-leader";
  }

  /**
   * Lets a leader that is awake cancel a split, unless its log has the step `split`. From that step on, a
   * split only goes forward.
   */
  cancel(at: number): number | SplitRefusal | "not-leader" {
    const { raft, splits } = this.#deps;
    const { role, commitIndex } = raft.state;
    // Otherwise an earlier leader's step `split` may still be committed, and this node's log would deny it to
    // a salvage.
    if (role.name !== "leader" || commitIndex < role.termStart) return "not-leader";
    if (splits.all.some((split) => split.at === at && split.steps.cancelled !== NEVER)) return at;
    const split = this.#open;
    if (split?.at !== at || split.steps.split !== NEVER) return "no-such-split";
    return this.#write(at, "cancelled") ? at : "not-leader";
  }

  /**
   * Called in each cycle. Only an alarm repeats calls: any other event would make the chain of calls deeper
   * each time.
   */
  review(isAlarm: boolean): void {
    const { raft, splits, now } = this.#deps;
    const { role, sleepState, commitIndex } = raft.state;
    // A shard that was initialized asleep has logs to clear. Its alarm wakes it for that.
    if (role.name !== "leader" || (sleepState !== null && !isAlarm) || !this.isBusy) return;
    raft.wake(now());
    if (sleepState !== null) return;
    const split = this.#open ?? splits.uncleared;
    const lastStep = Math.max(...Object.values(split?.steps ?? {}).filter((index) => index !== NEVER));
    if (split === null || commitIndex < Math.max(lastStep, role.termStart)) return;
    const isNew = this.#begin(split);
    if (split !== this.#open) this.#clear(split);
    else if (!this.#advance(split, role) && (isAlarm || isNew))
      for (const target of this.#toCall(split)) this.#call(split, target);
  }

  #stageOf(split: Split): string {
    return `${this.#deps.raft.state.currentTerm} ${split.at} ${Object.values(split.steps)}`;
  }

  /** Forgets what was known for an earlier term or step. False: it is still the same one. */
  #begin(split: Split): boolean {
    if (this.#stage === this.#stageOf(split)) return false;
    const now = this.#deps.now();
    this.#stage = this.#stageOf(split);
    this.#targets = split.regions.map((_, at) => newTarget(at + 1, now));
    this.#added = [];
    this.#beganAt = now;
    this.#clearedTo = null;
    this.#clearedIndex = 0;
    return true;
  }

  /** Writes the next step, if it is due. */
  #advance(split: Split, leader: Leader): boolean {
    const step = this.#nextStep(split, leader);
    if (step !== "split") return step !== null && this.#write(split.at, step);
    const first = Math.max(0, split.voters.indexOf(this.#deps.raft.state.id)) + 1;
    return this.#write(split.at, step, encodeStep(first));
  }

  #nextStep(split: Split, { peers, termStart }: Leader): SplitStep | null {
    const targets = this.#targets;
    if (split.steps.split !== NEVER)
      return targets.every((target) => this.#isBootstrapped(target)) ? "released" : null;
    // The leader's copy must lead first, because a follower's copy may lack a row unnoticed. No new node
    // copies a member that was added.
    if (!split.voters.includes(this.#deps.raft.state.id)) return "cancelled";
    // A faulty member is replaced only after the split, and it may never hold the plan.
    if ([...peers.values()].some(({ fault }) => fault !== null)) return "cancelled";
    // A salvage finds the new shard through any one member. So each must hold the plan, and no earlier
    // leader's step `cancelled`. An entry of this term has replaced any such step.
    const needed = Math.max(split.steps.planned, termStart);
    const isKnown = [...peers.values()].every(({ matchIndex }) => matchIndex >= needed);
    if (isKnown && targets.every((target) => this.#isReady(target))) return "split";
    // A node that has all rows gets no more while the shard is idle, but it is not stuck.
    const times = isKnown
      ? targets.map(({ movedAt, readyAt }) => Math.max(movedAt, readyAt))
      : [this.#beganAt];
    const isStuck = this.#deps.now() - Math.min(...times) > this.#deps.options.split.afterMs;
    return isStuck || targets.some(hasEnded) ? "cancelled" : null;
  }

  /** Whether a node lacks only the newest rows, so that the slots will be away only for a moment. */
  #isReady({ readyAt }: Target): boolean {
    return this.#deps.now() - readyAt < this.#deps.options.electionTimeoutMs;
  }

  /** Whether a node needs no more rows: it is initialized, or its shard has replaced it. */
  #isBootstrapped({ id, answer }: Target): boolean {
    const isReplaced = this.#members.some((members) => !members.includes(id));
    return isReplaced || answer?.state === "initialized";
  }

  /** The members of the new shard: one list for each node whose last answer has named them. */
  get #members(): readonly (readonly NodeId[])[] {
    return [...this.#targets, ...this.#added].flatMap(({ answer }) =>
      answer?.members ? [answer.members] : [],
    );
  }

  /**
   * The nodes to call. A removed node knows only the members up to its removal, so maybe only an added one
   * knows that a first node was replaced. Only a call before the step `split` sets up a node, so added ones
   * are called only after it.
   */
  #toCall({ steps, regions }: Split): readonly Target[] {
    if (steps.split === NEVER) return this.#targets;
    for (const id of this.#members.flat())
      if (id > regions.length && !this.#added.some((one) => one.id === id))
        this.#added.push(newTarget(id, this.#deps.now()));
    return [...this.#targets, ...this.#added];
  }

  #call(split: Split, target: Target): void {
    if (target.isCalling) return;
    const { host, enter, now, options } = this.#deps;
    const request = this.#callFor(split, target.id);
    const { shard, id, region } = request.identity;
    const calledAt = now();
    target.isCalling = true;
    host.ask({ shard, id, region }, request, options.electionTimeoutMs, (answer) =>
      enter(() => {
        target.isCalling = false;
        target.answer = answer?.kind === "bootstrap" ? answer : null;
        if (
          target.answer?.state === "initialized" &&
          this.#targets.some((one) => hasEnded(one) && !this.#isBootstrapped(one))
        )
          // The new shard must replace a node that will never be initialized. If that is its first leader,
          // nothing else wakes it.
          host.ask({ shard, id, region }, { kind: "read-index" }, options.electionTimeoutMs, () => {});
        const upTo = target.answer?.state === "pulling" ? target.answer.upTo : 0;
        if (upTo >= request.index) target.readyAt = calledAt;
        if (upTo <= target.upTo) return;
        target.upTo = upTo;
        target.movedAt = now();
      }),
    );
  }

  #callFor(split: Split, id: NodeId): BootstrapRequest {
    const { at, regions, steps } = split;
    const { shard, shards } = this.#deps.identity;
    const { configuration, commitIndex, id: leader } = this.#deps.raft.state;
    const own = bootstrapIdentity(shardNameAt(clusterNameOf(shard), at), id, regions);
    const isSplit = steps.split !== NEVER;
    // No checksum shows that a member has lost a row. So no follower is copied twice.
    const source = configuration.voters.find((voter) => voter === split.voters[id - 1]) ?? leader;
    const members = votersIn(configuration).toSorted(
      (a, b) => Number(b.id === source) - Number(a.id === source),
    );
    const origin = { shard, index: steps.planned, members };
    const identity = { ...own, ...(shards !== undefined && { shards }), origin };
    return { kind: "bootstrap", identity, members, index: isSplit ? steps.split : commitIndex, isSplit };
  }

  /**
   * Deletes some logs of the other shard. Compaction then removes their rows. The row of each deletion stays,
   * and leads requests for its name to the log's slot.
   */
  #clear({ at }: Split): void {
    const { raft, storage, splits, host, enter, propose } = this.#deps;
    const { lastIndex: upTo, commitIndex } = raft.state;
    if (commitIndex < this.#clearedIndex) return;
    const names = storage.names({ prefix: "", after: this.#clearedTo, limit: CLEARED_MAX, upTo });
    const [view, slots] = [storage.view(upTo), splits.slotsAt(upTo)];
    for (const head of storage.heads(names, upTo)) {
      if (holds(slots, head.incarnation)) continue;
      const entry = deletion({ ...head, view, now: host.now() });
      if (mustProposeAgain(propose({ by: "splitter", name: head.incarnation.name, entry }))) return;
    }
    this.#clearedTo = names.at(-1) ?? this.#clearedTo;
    this.#clearedIndex = raft.state.lastIndex;
    if (names.length < CLEARED_MAX) this.#write(at, "cleared");
    if (names.length === CLEARED_MAX && this.#clearedIndex === commitIndex)
      host.after(0, () => enter(() => {}));
  }

  #write(at: number, step: SplitStep, value = encodeStep()): boolean {
    const key = stepKey(at, step);
    return this.#carryOut({ kind: "metadata", name: SHARDS_LOG, key, value, expectedVersion: 0 });
  }

  /** Proposes the entry of a command, if it needs one. False: the leader accepts no more. */
  #carryOut(command: Command): boolean {
    const { raft, storage, host, propose } = this.#deps;
    // If a damaged column hides a step, the decision would write that step again.
    storage.steps();
    const decision = decide(command, storage.view(raft.state.lastIndex), host.now());
    if (decision.kind === "answer") return true;
    return !mustProposeAgain(propose({ by: "splitter", name: command.name, entry: decision.entry }));
  }
}
