import type { Message, PreVote } from "../core/raft/messages.ts";
import type { NodeId, Term } from "../core/raft/types.ts";
import type { Answer } from "../protocol/transport/requests.ts";
import type { NodeDeps } from "./host.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "options" | "counters" | "write" | "enter" | "now">;

/**
 * A follower pings a leader that leaves a request waiting, after this share of `pingMs` without any message.
 */
const SILENCE_SHARE = 0.8;

/** A ping in flight. */
interface Ping {
  readonly leader: NodeId;
  readonly term: Term;
  isAnswered: boolean;
  /**
   * Whether the leader has sent a message of its own since. Its calls may hang while its answers get through.
   */
  isHeard: boolean;
  readonly cancelTimer: () => void;
  readonly waiters: (() => void)[];
}

/**
 * Lets a follower find out that its leader is gone while a client waits, long before the election timeout
 * (decision 31). Any doubt leads to a ping, and only a failed ping of its own makes a node campaign or grant
 * a pre-vote early. So a leader is replaced only if a majority can't reach it. Only timing depends on this
 * class: to consensus, a suspicion is an election timeout.
 */
export class FailureDetector {
  readonly #deps: Deps;
  readonly #pingMs: number;
  #ping: Ping | null = null;
  /** The node that got the last ping. */
  #pinged: NodeId | null = null;
  /** The term whose leader has failed the last ping. */
  #failedTerm: Term | null = null;
  /** When that ping ended, on the clock of consensus. */
  #endedAt = 0;
  /** Until when this node ignores that leader, on the clock of consensus: see `ignores`. */
  #ignoreUntil = Number.NEGATIVE_INFINITY;
  /** When this class last began a campaign, on the clock of consensus. */
  #campaignedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#pingMs = deps.options.pingMs;
  }

  /** Whether the leader has just failed a ping. A request that is forwarded now would probably be lost. */
  get isLeaderLost(): boolean {
    const { raft, now } = this.#deps;
    return (
      this.#failedTerm === raft.state.currentTerm &&
      now() - this.#endedAt < raft.state.options.electionTimeoutMs
    );
  }

  /**
   * Whether to drop a message. A leader that nobody can reach may still send heartbeats, and each would end
   * the election. So a node ignores a leader that has left a ping unanswered, but only briefly, and only
   * until it answers anything: the fault may be this node's.
   */
  ignores({ type, term, from }: Message): boolean {
    const isOfSuspect = type === "AppendEntries" && term === this.#failedTerm && from === this.#pinged;
    if (!isOfSuspect || this.#deps.now() >= this.#ignoreUntil) return false;
    this.ping(from);
    if (this.#ping !== null) this.#ping.isHeard = true;
    return true;
  }

  /** A request needs the leader. Its sender could not reach the nodes in `suspects`. */
  needLeader(suspects: readonly NodeId[] = []): void {
    const { raft, now } = this.#deps;
    const { leader, role } = raft.state;
    if (leader !== null && (this.isLeaderLost || suspects.includes(leader))) this.ping();
    // The other nodes may have heard the leader until just after the last pre-vote.
    else if (role.name === "pre-candidate" && now() - this.#campaignedAt >= this.#pingMs) this.#campaign();
  }

  /** Calls `done` once no ping of the present leader is in flight. */
  afterPing(done: () => void): void {
    if (this.#ping === null || this.#ping.leader !== this.#deps.raft.state.leader) done();
    else this.#ping.waiters.push(done);
  }

  /**
   * Watches the leader while a forwarded request waits for it. Calls `abandon` if the request is overdue and
   * a newer term has begun. Returns a function that ends the watch.
   */
  watch(abandon: () => void): () => void {
    const { host, raft, now, enter } = this.#deps;
    const { currentTerm: term } = raft.state;
    const silenceMs = this.#pingMs * SILENCE_SHARE;
    const overdueAt = now() + 2 * this.#pingMs;
    let checks = 0;
    const check = (): void => {
      cancel = host.after(this.#pingMs - silenceMs, check);
      checks += 1;
      const { currentTerm, leaderHeardAt } = raft.state;
      // Heartbeats don't show that the leader can be reached, so it gets one ping in any case.
      if (currentTerm === term && (checks === 2 || now() - leaderHeardAt >= silenceMs))
        enter(() => this.ping());
      else if (currentTerm !== term && now() >= overdueAt) abandon();
    };
    let cancel = host.after(silenceMs, check);
    return () => cancel();
  }

  /** Pings the leader, unless a ping is in flight. Call it within a cycle. */
  ping(leader = this.#deps.raft.state.leader): void {
    const { host, raft, enter, counters, now, write } = this.#deps;
    const { id, currentTerm: term } = raft.state;
    if (this.#ping !== null || leader === null || leader === id) return;
    raft.wake(now());
    write();
    const cancelTimer = host.after(this.#pingMs, () => enter(() => this.#end(ping)));
    const ping: Ping = { leader, term, isAnswered: false, isHeard: false, cancelTimer, waiters: [] };
    this.#ping = ping;
    this.#pinged = leader;
    counters.calls += 1;
    host.forward(leader, { kind: "leader", suspects: [leader] }, this.#pingMs, (answer) =>
      enter(() => {
        ping.isAnswered = leaderIn(answer) === leader;
        if (ping.isAnswered) this.#ignoreUntil = Number.NEGATIVE_INFINITY;
        if (!ping.isAnswered || ping.isHeard) this.#end(ping);
      }),
    );
  }

  /** Call this after consensus has handled a message, and its effects are written. */
  received(message: Message): void {
    const ping = this.#ping;
    if (message.type === "PreVoteResponse" && message.from === this.#pinged)
      this.#ignoreUntil = Number.NEGATIVE_INFINITY;
    else if (message.type === "PreVote") this.#preVoted(message);
    else if (message.type === "AppendEntries" && ping !== null) {
      ping.isHeard ||= message.from === ping.leader;
      if ((ping.isAnswered && ping.isHeard) || ping.term !== this.#deps.raft.state.currentTerm)
        this.#end(ping);
    }
  }

  #end(ping: Ping): void {
    if (this.#ping !== ping) return;
    this.#ping = null;
    ping.cancelTimer();
    const { currentTerm, leader } = this.#deps.raft.state;
    if (!ping.isAnswered && !this.isLeaderLost) this.#ignoreUntil = this.#deps.now() + 2 * this.#pingMs;
    this.#endedAt = this.#deps.now();
    this.#failedTerm = ping.isAnswered && ping.isHeard ? null : ping.term;
    if (this.#failedTerm === currentTerm && leader === ping.leader) this.#campaign();
    for (const done of ping.waiters) done();
  }

  /**
   * Another node wants to lead. Nodes that suspect a leader do so at the same moment, so random timeouts
   * don't keep them apart.
   */
  #preVoted(message: PreVote): void {
    const { raft, now } = this.#deps;
    const { id, leader, role, currentTerm, lastTerm, lastIndex, configuration } = raft.state;
    if (message.term <= currentTerm || !configuration.voters.includes(message.from)) return;
    const lead = lastTerm - message.lastTerm || lastIndex - message.lastIndex;
    if (leader !== null) {
      if (raft.hasLiveLeader(now()) || lead > 0) this.ping();
    } else if (lead > 0) {
      // The candidate can't get this node's vote, but this node can get the candidate's.
      if (role.name !== "candidate") this.#campaign();
    } else if (lead < 0 || message.from < id) raft.withdraw(now());
  }

  #campaign(): void {
    const { raft, now, write } = this.#deps;
    this.#campaignedAt = now();
    write();
    raft.suspectLeader(now());
    write();
  }
}

/** The leader that an answer names. A leader that is too busy for a ping names itself too. */
const leaderIn = (answer: Answer | null): NodeId | null =>
  answer?.kind === "leader" || answer?.kind === "failure" ? answer.leader : null;
