// Compares the replicas' maps, one small range at a time (decision 57). A bug of ours can make one of them
// differ, although all its checksums are right.
//
// The leader names a range and its own last index. Each member hashes that range at the moment when it has
// applied exactly that index. No member can be past it: the request travels with every AppendEntries, so it
// arrives no later than the next entry does.
//
// Invariants:
// - Unless a pass is fast, nothing here makes an RPC, sets a timer or keeps a shard awake. Only a difference
//   costs a write.
// - A hash names its range and index. So it stays true if it is late, doubled, or from another term.
// - A missing hash is no difference.

import { membersOf } from "../../raft/configuration.ts";
import type { Message } from "../../raft/messages.ts";
import { isCatchingUp, type Progress } from "../../raft/progress.ts";
import type { Leader } from "../../raft/state.ts";
import type { NodeId } from "../../raft/types.ts";
import type { Difference, PassProgress } from "../../store/comparison-state.ts";
import type { NodeDeps } from "../host.ts";
import { type Divergence, differencesIn, nodesDifferingFrom } from "./divergence.ts";
import { ComparisonParticipant } from "./participant.ts";
import { type ComparedRange, isSameRange, type RangeHash } from "./range-hash.ts";

interface Deps extends Pick<NodeDeps, "host" | "raft" | "storage" | "options" | "now"> {
  readonly divergence: Divergence;
}

/** The size of a range, in pages. A shard that stays awake compares one in each election timeout. */
const RANGE_PAGES = 4;
/** A fast pass compares this much with each heartbeat, and at most twice as often under load. */
const FAST_RANGE_BYTES = 1_048_576;
/** A shard that only wakes for a moment compares a range if it has not for this many election timeouts. */
const SHORT_WAKE_TIMEOUTS = 30;
/** How long the leader waits for a member's hash, in election timeouts. */
const WAIT_TIMEOUTS = 2;

/** What nodes add to Raft's messages, as JSON. Most messages have none of it. */
export interface ComparisonGossip {
  differences?: readonly Difference[];
  /** From the leader. */
  request?: { readonly range: ComparedRange; readonly progress: PassProgress };
  /** From a follower. */
  answer?: { readonly range: ComparedRange; readonly hash: number; readonly isCopy: boolean };
  wantsPass?: true;
}

/** The range for which a leader collects hashes. */
interface Round {
  readonly leader: Readonly<Leader>;
  readonly range: ComparedRange;
  readonly hashes: Map<NodeId, number>;
  /** See `ComparisonParticipant.isCopy`. */
  readonly copies: Set<NodeId>;
}

export class Comparison {
  readonly #deps: Deps;
  readonly #own: ComparisonParticipant;
  #round: Round | null = null;
  /** When the last round began, or else when this leader woke. Null unless it leads and is awake. */
  #since: number | null = null;
  /** Whether the leader's last message asked for a hash. */
  #isAsked = false;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#own = new ComparisonParticipant(deps.storage.store);
  }

  /** Null unless this node leads, and has somebody to compare with. */
  get progress(): PassProgress | null {
    const { role } = this.#deps.raft.state;
    return role.name === "leader" && role.peers.size > 0 ? this.#own.progress : null;
  }

  get isBusy(): boolean {
    return this.progress?.isFast ?? false;
  }

  /** Makes a leader begin a fast pass at the first key. Returns its number, or null without peers. */
  beginFastPass(): number | null {
    const { progress } = this;
    if (progress === null) return null;
    this.#round = null;
    this.#own.moveTo({ ...nextPass(progress), isFast: true }, "");
    this.#cancelSleep();
    return this.#own.progress.pass;
  }

  /** Adds this node's part of the comparison to a message. */
  withGossip(message: Message): Message {
    if (message.type !== "AppendEntries" && message.type !== "AppendEntriesAccepted") return message;
    const gossip = message.type === "AppendEntries" ? this.#leaderGossip(message.to) : this.#followerGossip();
    const { differences } = this.#deps.divergence;
    if (differences.length > 0) gossip.differences = differences;
    return Object.keys(gossip).length === 0 ? message : { ...message, comparison: JSON.stringify(gossip) };
  }

  #leaderGossip(to: NodeId): ComparisonGossip {
    const round = this.#round;
    if (round === null || round.hashes.has(to)) return {};
    return { request: { range: round.range, progress: this.#own.progress } };
  }

  #followerGossip(): ComparisonGossip {
    const { current, wantsPass, isCopy } = this.#own;
    const gossip: ComparisonGossip = wantsPass ? { wantsPass } : {};
    if (this.#isAsked && current?.result)
      gossip.answer = { range: current.range, hash: current.result.hash, isCopy };
    return gossip;
  }

  /** Called after Raft has handled a message, and before the entries that it commits are applied. */
  received(message: Message): void {
    if (message.type !== "AppendEntries" && message.type !== "AppendEntriesAccepted") return;
    const { currentTerm, leader, role, sleepState } = this.#deps.raft.state;
    if (message.term !== currentTerm) return;
    const gossip: ComparisonGossip = message.comparison === undefined ? {} : JSON.parse(message.comparison);
    const { differences, request, answer, wantsPass } = gossip;
    if (differences) this.#note(differences);
    if (message.from === leader) {
      this.#isAsked = request !== undefined;
      if (request) this.#own.take(request.range, request.progress);
      this.#confirm();
    }
    const peer = role.name === "leader" && sleepState === null ? role.peers.get(message.from) : undefined;
    if (peer === undefined) return;
    if (answer && this.#round && isSameRange(answer.range, this.#round.range)) {
      this.#round.hashes.set(message.from, answer.hash);
      if (answer.isCopy) this.#round.copies.add(message.from);
    }
    if (wantsPass && keepsUp(peer) && !this.isBusy) this.beginFastPass();
  }

  beforeReplication(): void {
    const { raft, now } = this.#deps;
    const { role, sleepState } = raft.state;
    if (this.#round?.leader !== role) this.#round = null;
    if (role.name !== "leader" || sleepState !== null || role.peers.size === 0) return;
    this.#note(this.#deps.divergence.implied);
    this.#since ??= now();
    const elapsedMs = now() - this.#since;
    if (this.#own.wantsPass && !this.isBusy) this.beginFastPass();
    if (this.#round !== null) this.#review(this.#round, elapsedMs);
    // Once the followers are told to sleep, no message is left that could carry a request.
    if (this.#round === null && role.sleepRound === null && this.#isDue(elapsedMs)) this.#beginRound(role);
  }

  afterCycle(): void {
    if (this.progress !== null && this.#deps.raft.state.sleepState === null) return;
    this.#since = null;
    this.#round = null;
  }

  #isDue(elapsedMs: number): boolean {
    const { host, options } = this.#deps;
    const { isFast, rangeAt, bytes } = this.#own.progress;
    if (isFast) return bytes === 0 || elapsedMs >= options.heartbeatMs / 2;
    // `rangeAt` may come from a clock that was far ahead.
    const isLongAgo = Math.abs(host.now() - rangeAt) >= SHORT_WAKE_TIMEOUTS * options.electionTimeoutMs;
    return isLongAgo || elapsedMs >= options.electionTimeoutMs;
  }

  #beginRound(leader: Round["leader"]): void {
    const { host, raft, options, now } = this.#deps;
    // All requests wait for a new leader's first commit, so that comes first.
    if (raft.state.commitIndex < leader.termStart) return;
    const { progress, next: from } = this.#own;
    const bytesMax = progress.isFast ? FAST_RANGE_BYTES : RANGE_PAGES * options.store.pageBytes;
    const range = { index: raft.state.lastIndex, from, bytesMax };
    this.#round = { leader, range, hashes: new Map(), copies: new Set() };
    this.#since = now();
    this.#own.take(range, { ...progress, rangeAt: Math.floor(host.now()) });
  }

  /** Ends a round once its hashes are there. A member that is down or far behind does not hold it up. */
  #review({ leader, hashes, copies }: Round, elapsedMs: number): void {
    const { raft } = this.#deps;
    const own = this.#own.current?.result;
    if (!own) return;
    const isAwaited = [...leader.peers].some(([id, peer]) => keepsUp(peer) && !hashes.has(id));
    if (isAwaited && elapsedMs < WAIT_TIMEOUTS * raft.state.electionTimeoutMs) return;
    hashes.set(raft.state.id, own.hash);
    if (this.#own.isCopy) copies.add(raft.state.id);
    this.#round = null;
    this.#note(differencesIn(hashes, copies));
    this.#advance(own, hashes);
    this.#confirm();
  }

  /** A pass's differences travel with its progress, so this node knows them when it hears of the end. */
  #confirm(): void {
    const { raft, divergence } = this.#deps;
    if (this.#own.isCopy && nodesDifferingFrom(raft.state.id, divergence.differences).length === 0)
      this.#own.confirm();
  }

  #advance({ bytes, next }: RangeHash, hashes: Round["hashes"]): void {
    const { host, raft } = this.#deps;
    const { progress } = this.#own;
    const missed = membersOf(raft.state.configuration).filter(
      (id) => progress.missed.includes(id) || !hashes.has(id),
    );
    const last = { pass: progress.pass, missed, endedAt: Math.floor(host.now()) };
    if (next === null) this.#own.moveTo({ ...nextPass(progress), last }, "");
    else this.#own.moveTo({ ...progress, bytes: progress.bytes + bytes, missed }, next);
  }

  /**
   * Suppose that the hashes come with the followers' last answers before a sleep. Without another round of
   * messages, the odd one would not hear of the result, and would go on serving reads.
   */
  #note(differences: readonly Difference[]): void {
    if (this.#deps.divergence.add(differences)) this.#cancelSleep();
  }

  #cancelSleep(): void {
    const { raft, now } = this.#deps;
    const { role } = raft.state;
    if (role.name === "leader" && role.sleepRound !== null) raft.wake(now());
  }
}

const keepsUp = (peer: Progress): boolean => !peer.isAbsent && !isCatchingUp(peer);

const nextPass = (progress: PassProgress): PassProgress => ({
  ...progress,
  pass: progress.pass + 1,
  isFast: false,
  bytes: 0,
  missed: [],
});
