import { decide } from "../../log/decide.ts";
import { deletion } from "../../log/decision.ts";
import { GROUPS_LOG } from "../../log/limits.ts";
import { clusterNameOf, groupNameAt, groupsMax, holds, maySplit, middleOf } from "../../log/slot.ts";
import { cancels, encodePlan, encodeStep, NEVER, type Split, type Step, stepKey } from "../../log/splits.ts";
import { createCommand } from "../../log/state.ts";
import type { Command, LogEntry } from "../../log/types.ts";
import { bootstrapIdentity, type Identity, isJoint, votersIn } from "../../raft/configuration.ts";
import type { Leader } from "../../raft/state.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Answer, FoundAnswer, FoundRequest, SplitRefusal } from "../../transport/protocol.ts";
import type { SplitStatus } from "../../transport/status.ts";
import type { NodeParts } from "../host.ts";
import type { NodeOptions } from "../options.ts";
import { Inquiry } from "./inquiry.ts";

/** For how many election timeouts after the step `split` a new group stays awake to hear that the old one has cleared. */
const patienceTimeouts = 10;

/** The most logs that one step of the clearing looks at. */
const clearedMax = 100;

/** What the splitter needs from its node. */
interface SplitterParts extends NodeParts {
  readonly identity: Identity;
  /** Proposes an entry. False: the leader accepts no more. */
  readonly propose: (entry: LogEntry) => boolean;
}

/** What the leader knows of a node of the new group. Times are on the clock of consensus. */
interface Contact {
  readonly id: NodeId;
  isCalling: boolean;
  /** Its last answer. Null: the last call got none. Undefined: no call has ended yet. */
  answer?: (FoundAnswer & Pick<Answer, "cuts">) | null;
  /** When the last call began that the node answered with all rows up to that call. */
  readyAt: number;
  /** The most rows that it has reported, and when it first reported them. */
  upTo: number;
  movedAt: number;
}

function unknownContact(id: NodeId, now: number): Contact {
  return { id, isCalling: false, readyAt: Number.NEGATIVE_INFINITY, upTo: 0, movedAt: now };
}

/**
 * The leader's part of a split (decision 25). It writes the steps, calls the nodes of the new group, and at last deletes the logs
 * of the other group. It keeps nothing that the next leader needs: the steps in the log say what is left to do.
 */
export class Splitter {
  readonly #parts: SplitterParts;
  readonly #options: NodeOptions;
  readonly #inquiry: Inquiry;
  /** The term, the split and the step that the fields below are for. */
  #task = "";
  #contacts: readonly Contact[] = [];
  /** The members that the new group has added since its birth, as far as answers have named them. */
  #added: Contact[] = [];
  #beganAt = 0;
  /** The last name that the clearing has looked at, and the entry that its next step waits for. */
  #clearedTo: string | null = null;
  #clearedIndex = 0;

  constructor(parts: SplitterParts, options: NodeOptions) {
    this.#parts = parts;
    this.#options = options;
    this.#inquiry = new Inquiry(parts);
  }

  /** Whether a split is under way, or may be, so that the group must stay awake. */
  get isBusy(): boolean {
    const { splits, host } = this.#parts;
    const split = this.#open ?? splits.uncleared;
    if (split === null) return splits.isDamaged;
    const patienceMs = patienceTimeouts * this.#options.electionTimeoutMs;
    return split !== this.#unsettled || Math.abs(host.now() - split.timestamp) < patienceMs;
  }

  /** The split by which this group began, while the group does not know how it has ended. */
  get #unsettled(): Split | null {
    const { uncleared, own } = this.#parts.splits;
    return uncleared === own && this.#inquiry.end === null ? own : null;
  }

  /** The split that is under way, as this node knows it. Only a leader knows which nodes the split waits for. */
  get status(): SplitStatus | null {
    const { splits } = this.#parts;
    const split = this.#open ?? splits.uncleared;
    if (split === null) return null;
    const { at, regions, steps, timestamp: since } = split;
    if (split !== this.#open) return { at, regions, since, step: "clearing", waitsFor: [] };
    const step = this.#isInDoubt(split) ? "in-doubt" : steps.split === NEVER ? "copying" : "founding";
    const isDone = (one: Contact): boolean => {
      if (step === "copying") return this.#isReady(one);
      return this.#isFounded(one) || (step === "in-doubt" && Boolean(one.answer));
    };
    const contacts = this.#task === this.#taskOf(split) ? this.#contacts : [];
    return { at, regions, since, step, waitsFor: contacts.filter((one) => !isDone(one)).map(({ id }) => id) };
  }

  get #open(): Split | null {
    return this.#parts.splits.openAt(this.#parts.raft.state.lastIndex);
  }

  /**
   * Whether an operator may give the new group up: after a forced recovery, or if all of its nodes say that they have lost their
   * storage or have given up. Such nodes are never born (`Splits.pulled`), and the old group still has the rows.
   */
  #isInDoubt(split: Split): boolean {
    const isAsked = split.steps.split !== NEVER && this.#task === this.#taskOf(split);
    const isWiped = isAsked && this.#count("absent") + this.#count("given-up") === split.regions.length;
    return this.#parts.splits.isInDoubt(split) || isWiped || split.steps.abandoned !== NEVER;
  }

  /** How many nodes of the new group were in a state at their last answer. */
  #count(state: FoundAnswer["state"]): number {
    return this.#contacts.filter(({ answer }) => answer?.state === state).length;
  }

  /** Lets a leader that is awake plan a split. Returns the first slot of the new group, or why nothing was planned. */
  plan(): number | SplitRefusal | "not-leader" {
    const { raft, splits } = this.#parts;
    const { role, lastIndex, configuration } = raft.state;
    if (role.name !== "leader") return "not-leader";
    if (this.isBusy || this.#unsettled !== null) return "split-under-way";
    const slots = splits.slotsAt(lastIndex);
    if (!maySplit(slots, groupsMax)) return "too-many-groups";
    if (isJoint(configuration) || configuration.learners.length > 0) return "change-under-way";
    // A lone survivor would found a group of one node. Workers could only ever find that group through this node.
    if (configuration.forced !== null) return "change-under-way";
    if ([...role.peers.values()].some(({ isAbsent }) => isAbsent)) return "members-silent";
    // The nodes of a cancelled split have given up for good, so the next attempt takes the next slot, and with it another name.
    let at = middleOf(slots);
    while (splits.all.some((split) => split.at === at)) at += 1;
    if (at >= slots.until) return "too-many-groups";
    const { voters, recoveryTerm } = configuration;
    const regions = voters.map((id) => configuration.regions[id] ?? "");
    const { cluster: group, regions: firstRegions } = this.#parts.identity;
    const first = firstRegions.map((region, place) => ({ id: place + 1, region }));
    const nodes = [...first, ...votersIn(configuration).filter(({ id }) => id > first.length)];
    const isTaken =
      this.#carryOut(createCommand(GROUPS_LOG)) &&
      this.#write(at, "planned", encodePlan({ regions, recoveryTerm, voters, origin: { group, nodes } }));
    return isTaken ? at : "not-leader";
  }

  /**
   * Lets a leader that is awake cancel a split, once an entry of its term is committed. If the split is in doubt, the new group may
   * have acknowledged records. Then the caller must accept that they are lost.
   */
  cancel(at: number, acceptsLoss: boolean): number | SplitRefusal | "not-leader" {
    const { raft, splits } = this.#parts;
    const { role, commitIndex } = raft.state;
    // Otherwise an earlier leader's step `split` may still be committed, and a forced recovery here would commit this step too.
    if (role.name !== "leader" || commitIndex < role.termStart) return "not-leader";
    if (splits.all.some((split) => split.at === at && split.steps.cancelled !== NEVER)) return at;
    const split = this.#open;
    if (split?.at !== at) return "no-such-split";
    if (split.steps.abandoned !== NEVER) return at;
    const isInDoubt = this.#isInDoubt(split);
    if (isInDoubt && !acceptsLoss) return "in-doubt";
    if (!isInDoubt && split.steps.split !== NEVER) return "no-such-split";
    return this.#write(at, isInDoubt ? "abandoned" : "cancelled") ? at : "not-leader";
  }

  /** Called in each cycle. Only an alarm repeats calls: any other event would make the chain of calls deeper each time. */
  review(isAlarm: boolean): void {
    const { raft, splits, now } = this.#parts;
    const { role, sleepMark, commitIndex } = raft.state;
    const unsettled = this.#unsettled;
    if (unsettled !== null) this.#inquiry.review(unsettled, isAlarm);
    // A group that was born asleep has logs to clear. Its alarm wakes it for that.
    if (role.name !== "leader" || (sleepMark !== null && !isAlarm) || !this.isBusy) return;
    raft.wake(now());
    if (sleepMark !== null || unsettled !== null) return;
    const split = this.#open ?? splits.uncleared;
    const lastStep = Math.max(...Object.values(split?.steps ?? {}).filter((index) => index !== NEVER));
    if (split === null || commitIndex < Math.max(lastStep, role.termStart)) return;
    const isNew = this.#begin(split);
    if (split === splits.own && this.#inquiry.end === "cancelled") this.#write(split.at, "cancelled");
    else if (split !== this.#open) this.#clear(split, role);
    else if (!this.#advance(split, role) && (isAlarm || isNew))
      for (const contact of this.#toCall(split)) this.#call(split, contact);
  }

  #taskOf(split: Split): string {
    return `${this.#parts.raft.state.currentTerm} ${split.at} ${Object.values(split.steps)}`;
  }

  /** Forgets what was known for an earlier term or step. False: it is still the same one. */
  #begin(split: Split): boolean {
    if (this.#task === this.#taskOf(split)) return false;
    const now = this.#parts.now();
    this.#task = this.#taskOf(split);
    this.#contacts = split.regions.map((_, at) => unknownContact(at + 1, now));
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
    const first = Math.max(0, split.voters.indexOf(this.#parts.raft.state.id)) + 1;
    return this.#write(split.at, step, encodeStep(first));
  }

  #nextStep(split: Split, { peers, termStart }: Leader): Step | null {
    const contacts = this.#contacts;
    const isSplit = split.steps.split !== NEVER;
    const allHold = (index: number): boolean =>
      [...peers.values()].every(({ matchIndex }) => matchIndex >= index);
    // The new group stops for good when it hears of a cancellation. So no forced recovery may lose the decision and then release it.
    if (split.steps.abandoned !== NEVER) return allHold(split.steps.abandoned) ? "cancelled" : null;
    if (this.#parts.splits.isInDoubt(split)) return this.#endOfDoubt(split);
    if (isSplit) return contacts.every((contact) => this.#isFounded(contact)) ? "released" : null;
    // The leader's copy must lead first, because a follower's copy may lack a row unnoticed. No new node copies a member that was added.
    if (!split.voters.includes(this.#parts.raft.state.id)) return "cancelled";
    // Whichever member survives a lost majority must know of the plan. It must hold no earlier leader's step `cancelled`, which its
    // recovery would commit. An entry of this term has replaced any such step.
    const isKnown = allHold(Math.max(split.steps.planned, termStart));
    if (isKnown && contacts.every((contact) => this.#isReady(contact))) return "split";
    // A node that has all rows gets no more while the group is idle, but it is not stuck.
    const times = isKnown
      ? contacts.map(({ movedAt, readyAt }) => Math.max(movedAt, readyAt))
      : [this.#beganAt];
    const isStuck = this.#parts.now() - Math.min(...times) > this.#options.split.afterMs;
    const hasEnded = contacts.some(({ answer }) => answer && answer.state !== "pulling");
    return isStuck || hasEnded ? "cancelled" : null;
  }

  /** The next step of a split in doubt. Null: the answers prove nothing, so only an operator can give the new group up. */
  #endOfDoubt(split: Split): Step | null {
    const contacts = this.#contacts;
    if (contacts.some(({ answer }) => answer === undefined)) return null;
    // A recovery at a node that was not a member has lost the cancellation, and the new group has stopped for it.
    const cuts = contacts.flatMap(({ answer }) => answer?.cuts ?? []);
    if (cuts.some((cut) => cancels(cut, split))) return "cancelled";
    // One born node is not enough: the others give up, and could leave the new group unable to serve. But if it has committed
    // anything, it may hold acknowledged records.
    const canServe = contacts.filter((contact) => this.#isFounded(contact)).length > contacts.length / 2;
    if (canServe || contacts.some(({ answer }) => answer?.hasCommitted))
      return split.steps.split === NEVER ? "split" : "released";
    // A majority is not enough: a forced recovery lets one born node commit alone. A node without rows may have been such a node.
    return this.#count("given-up") === contacts.length ? "cancelled" : null;
  }

  /** Whether a node lacks only the newest rows, so that the slots will be away only for a moment. */
  #isReady({ readyAt }: Contact): boolean {
    return this.#parts.now() - readyAt < this.#options.electionTimeoutMs;
  }

  /** Whether a node needs no more rows: it is born, or its group has replaced it. */
  #isFounded({ id, answer }: Contact): boolean {
    const isReplaced = this.#members.some((members) => !members.includes(id));
    return isReplaced || answer?.state === "born";
  }

  /** The members of the new group: one list for each node whose last answer has named them. */
  get #members(): readonly (readonly NodeId[])[] {
    return [...this.#contacts, ...this.#added].flatMap(({ answer }) =>
      answer?.members ? [answer.members] : [],
    );
  }

  /**
   * The nodes to call. A removed node knows only the members up to its removal, so maybe only an added one knows that a first node was
   * replaced. Only a call before the step `split` founds a node, so added ones are called only after it.
   */
  #toCall({ steps, regions }: Split): readonly Contact[] {
    if (steps.split === NEVER) return this.#contacts;
    for (const id of this.#members.flat())
      if (id > regions.length && !this.#added.some((one) => one.id === id))
        this.#added.push(unknownContact(id, this.#parts.now()));
    return [...this.#contacts, ...this.#added];
  }

  #call(split: Split, contact: Contact): void {
    if (contact.isCalling) return;
    const { host, enter, now } = this.#parts;
    const request = this.#callFor(split, contact.id);
    const { cluster, id, region } = request.identity;
    const calledAt = now();
    contact.isCalling = true;
    host.ask({ cluster, id, region }, request, this.#options.electionTimeoutMs, (answer) =>
      enter(() => {
        contact.isCalling = false;
        contact.answer = answer?.kind === "found" ? answer : null;
        const upTo = contact.answer?.state === "pulling" ? contact.answer.upTo : 0;
        if (upTo >= request.index) contact.readyAt = calledAt;
        if (upTo <= contact.upTo) return;
        contact.upTo = upTo;
        contact.movedAt = now();
      }),
    );
  }

  #callFor(split: Split, id: NodeId): FoundRequest {
    const { at, regions, recoveryTerm: planTerm, steps } = split;
    const { cluster: group, groups } = this.#parts.identity;
    const { configuration, commitIndex, id: leader } = this.#parts.raft.state;
    const own = bootstrapIdentity(groupNameAt(clusterNameOf(group), at), id, regions);
    const isSplit = steps.split !== NEVER;
    // No checksum shows that a member has lost a row. So no follower is copied twice.
    const source = configuration.voters.find((voter) => voter === split.voters[id - 1]) ?? leader;
    const members = votersIn(configuration).toSorted(
      (a, b) => Number(b.id === source) - Number(a.id === source),
    );
    const origin = { group, index: steps.planned, recoveryTerm: planTerm, members };
    const identity = { ...own, ...(groups !== undefined && { groups }), origin };
    const { recoveryTerm } = configuration;
    return {
      kind: "found",
      identity,
      members,
      index: isSplit ? steps.split : commitIndex,
      recoveryTerm,
      isSplit,
    };
  }

  /**
   * Deletes some logs of the other group. Compaction then removes their rows. The row of each deletion stays, and leads requests for
   * its name to the log's slot.
   */
  #clear({ at, steps }: Split, { peers }: Leader): void {
    const { raft, storage, splits, host, enter, propose } = this.#parts;
    const { lastIndex: upTo, commitIndex } = raft.state;
    if (commitIndex < this.#clearedIndex) return;
    const names = storage.names({ prefix: "", after: this.#clearedTo, limit: clearedMax, upTo });
    const [view, slots] = [storage.view(upTo), splits.slotsAt(upTo)];
    for (const head of storage.heads(names, upTo))
      if (!holds(slots, head.life) && !propose(deletion({ ...head, view, now: host.now() }))) return;
    this.#clearedTo = names.at(-1) ?? this.#clearedTo;
    this.#clearedIndex = raft.state.lastIndex;
    // The new group relies on the old group's step `cleared`. So no forced recovery may lose the release after it.
    const mayBeLost =
      steps.released !== NEVER && [...peers.values()].some((peer) => peer.matchIndex < steps.released);
    if (names.length < clearedMax && !mayBeLost) this.#write(at, "cleared");
    if (names.length === clearedMax && this.#clearedIndex === commitIndex)
      host.after(0, () => enter(() => {}));
  }

  #write(at: number, step: Step, value = encodeStep()): boolean {
    const key = stepKey(at, step);
    return this.#carryOut({ kind: "document", name: GROUPS_LOG, key, value, expectedVersion: 0 });
  }

  /** Proposes the entry of a command, if it needs one. False: the leader accepts no more. */
  #carryOut(command: Command): boolean {
    const { raft, storage, splits, host, propose } = this.#parts;
    if (!splits.check()) return false;
    const decision = decide(command, storage.view(raft.state.lastIndex), host.now());
    return decision.kind === "answer" || propose(decision.entry);
  }
}
