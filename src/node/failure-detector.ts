// Lets a follower find out that its leader is gone while a client is waiting, long before the election
// timeout would (decision 31). A follower that has reason to doubt its leader pings it. To pass, the leader
// must both answer and send a heartbeat within `pingMs`.
//
// Invariants:
// - A node gives up on its leader early only after its own ping has failed, never on hearsay. So a leader is
//   replaced only if a majority can't reach it.
// - Only timing depends on this file, not safety. To Raft, a suspicion is an early election timeout, and an
//   ignored heartbeat is a lost message.

import type { Answer } from "../protocol/transport/requests.ts";
import type { Message, PreVote } from "../raft/messages.ts";
import type { NodeId, Term } from "../raft/types.ts";
import type { NodeDeps } from "./host.ts";
import type { SicknessMonitor } from "./sickness/monitor.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "options" | "counters" | "write" | "enter" | "now"> & {
  readonly sickness: SicknessMonitor;
};

/** While a request waits, a leader that has been silent for this fraction of `pingMs` gets a ping. */
const SILENCE_SHARE = 0.8;

/** For this many election timeouts after a false alarm, the pre-votes of others cause no ping. */
const FALSE_ALARM_TIMEOUTS = 2;

/** A ping in flight. */
interface Ping {
  readonly leader: NodeId;
  readonly term: Term;
  isAnswered: boolean;
  /**
   * Whether the leader has sent an AppendEntries since the ping began. An answer alone is not enough: a
   * leader whose outgoing RPCs hang can still answer, but can't replicate.
   */
  isHeard: boolean;
  readonly cancelTimer: () => void;
  readonly waiters: (() => void)[];
}

/** All times in this class are on Raft's clock (`NodeDeps.now`). */
export class FailureDetector {
  readonly #deps: Deps;
  readonly #pingMs: number;
  #ping: Ping | null = null;
  /** Whether the RPC of `#checkAsleep` is in flight. */
  #isChecking = false;
  /** The node that got the last ping. */
  #pinged: NodeId | null = null;
  /** The term of the leader that failed the last ping, or null if the ping succeeded. */
  #failedTerm: Term | null = null;
  /** When the last ping ended. */
  #endedAt = 0;
  /** The pinged leader's messages are dropped until this time. See `ignores`. */
  #ignoreUntil = Number.NEGATIVE_INFINITY;
  /** When this detector last started a campaign. */
  #campaignedAt = Number.NEGATIVE_INFINITY;
  /** When a leader that had failed a ping last turned out to be alive. */
  #falseAlarm: { readonly term: Term; readonly at: number } | null = null;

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
   * Whether to drop a message from a suspected leader.
   *
   * Suppose that the leader can send but not receive. It commits nothing, yet each of its heartbeats would
   * make the followers call off their election. So a follower ignores a leader that has left a ping
   * unanswered. The fault may be the follower's own, so this lasts only briefly, and ends as soon as the
   * leader answers.
   */
  ignores({ type, term, from }: Message): boolean {
    const isFromSuspect = type === "AppendEntries" && term === this.#failedTerm && from === this.#pinged;
    if (!isFromSuspect || this.#deps.now() >= this.#ignoreUntil) return false;
    this.ping(from);
    if (this.#ping !== null) this.#ping.isHeard = true;
    return true;
  }

  /**
   * Called for each request that needs the leader. `suspects` are the nodes that its sender couldn't reach.
   */
  needLeader(suspects: readonly NodeId[] = []): void {
    const { raft, now } = this.#deps;
    const { leader, role } = raft.state;
    if (leader !== null && (this.isLeaderLost || suspects.includes(leader))) this.ping();
    // Try again: the others may have rejected the last pre-vote because they had only just heard from the
    // leader.
    else if (role.name === "pre-candidate" && now() - this.#campaignedAt >= this.#pingMs) this.#campaign();
  }

  /** Calls `done` when the ping of the current leader has ended, or immediately if none is in flight. */
  afterPing(done: () => void): void {
    if (this.#ping === null || this.#ping.leader !== this.#deps.raft.state.leader) done();
    else this.#ping.waiters.push(done);
  }

  /**
   * Watches the leader while a forwarded request waits for it. Calls `abandon` if the request is overdue and
   * a newer term has begun. Returns a function that ends the watch.
   *
   * A request that can't be repeated waits longer, because the old leader's answer may still arrive.
   */
  watch(abandon: () => void, isRepeatable: boolean): () => void {
    const { host, raft, now, enter } = this.#deps;
    const { currentTerm: term } = raft.state;
    const silenceMs = this.#pingMs * SILENCE_SHARE;
    const overdueAt = now() + (isRepeatable ? 0 : 2 * this.#pingMs);
    let checks = 0;
    const check = (): void => {
      cancel = host.after(this.#pingMs - silenceMs, check);
      checks += 1;
      const { currentTerm, leaderHeardAt } = raft.state;
      // A leader may be unreachable even though its heartbeats arrive, so the second check always pings.
      const isPingDue = (): boolean => checks === 2 || now() - leaderHeardAt >= silenceMs;
      if (currentTerm === term && isPingDue()) enter(() => this.ping());
      else if (currentTerm !== term && now() >= overdueAt) abandon();
    };
    let cancel = host.after(silenceMs, check);
    return () => cancel();
  }

  /** Pings the leader, unless a ping is already in flight. Must be called within a cycle. */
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
    this.#deps.sickness.doubtLeader();
    counters.calls += 1;
    host.forward(leader, { kind: "leader", suspects: [leader] }, this.#pingMs, (answer) =>
      enter(() => {
        ping.isAnswered = leaderIn(answer) === leader;
        if (ping.isAnswered) this.#ignoreUntil = Number.NEGATIVE_INFINITY;
        if (!ping.isAnswered || ping.isHeard) this.#end(ping);
      }),
    );
  }

  /** Called after Raft has handled a message and the effects have been written. */
  received(message: Message): void {
    const ping = this.#ping;
    if (message.type === "PreVoteResponse" && message.from === this.#pinged) {
      // The suspect has answered a pre-vote, so it can receive after all.
      this.#ignoreUntil = Number.NEGATIVE_INFINITY;
      if (!message.granted && this.isLeaderLost)
        this.#falseAlarm = { term: message.term, at: this.#deps.now() };
    } else if (message.type === "PreVote") this.#preVoted(message);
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
    // Only the first of several unanswered pings starts this period. Each ignored heartbeat causes another
    // ping, so a follower that can't reach a healthy leader would otherwise ignore that leader forever.
    if (!ping.isAnswered && !this.isLeaderLost) this.#ignoreUntil = this.#deps.now() + 2 * this.#pingMs;
    this.#endedAt = this.#deps.now();
    this.#failedTerm = ping.isAnswered && ping.isHeard ? null : ping.term;
    if (this.#failedTerm === currentTerm && leader === ping.leader) this.#campaign();
    for (const done of ping.waiters) done();
  }

  /**
   * Reacts to another node's pre-vote. If this node still has a leader, it checks on that leader itself.
   *
   * Otherwise it breaks the tie. Followers whose pings fail campaign at the same moment, without Raft's
   * randomized timeout, and would split the vote. So the node with the older log withdraws, or the one with
   * the higher id if their logs are equal.
   */
  #preVoted(message: PreVote): void {
    const { raft, now } = this.#deps;
    const { id, leader, role, currentTerm, lastTerm, lastIndex, configuration } = raft.state;
    if (message.term <= currentTerm || !configuration.voters.includes(message.from)) return;
    const aheadBy = lastTerm - message.lastTerm || lastIndex - message.lastIndex;
    if (leader !== null && raft.state.sleepState !== null) this.#checkAsleep(leader);
    else if (leader !== null) {
      // Ping only if this node has refused the pre-vote, because it heard the leader recently or has the
      // newer log. Otherwise the sender already has its support.
      const isWorthPing = raft.hasLiveLeader(now()) ? !this.#expectsFalseAlarm() : aheadBy > 0;
      if (isWorthPing) this.ping();
    } else if (aheadBy > 0) {
      // The sender's log is older, so it can't get this node's vote, but this node can get the sender's.
      if (role.name !== "candidate") this.#campaign();
    } else if (aheadBy < 0 || message.from < id) raft.withdraw(now());
  }

  /**
   * An absent member has asked for votes. If the leader is dead, only a node like this one can replace it.
   * But the member may be sick for hours, and a ping wakes the shard. So this node first asks the leader who
   * leads, which wakes nobody. The leader gets time to start, because it was probably evicted.
   */
  #checkAsleep(leader: NodeId): void {
    const { host, raft, enter, counters, options } = this.#deps;
    if (this.#isChecking || leader === raft.state.id) return;
    this.#isChecking = true;
    counters.calls += 1;
    host.forward(leader, { kind: "leader" }, options.electionTimeoutMs, (answer) => {
      this.#isChecking = false;
      if (leaderIn(answer) !== leader) enter(() => this.ping());
    });
  }

  /**
   * Suppose that round trips take longer than `pingMs` for a while. One follower's pre-vote makes the others
   * ping. Their pings time out, so they send pre-votes too, and the first follower pings again. That would go
   * on without any client, and the shard would never sleep.
   */
  #expectsFalseAlarm(): boolean {
    const { raft, now, options } = this.#deps;
    if (this.#falseAlarm?.term !== raft.state.currentTerm) return false;
    const isRecent = now() - this.#falseAlarm.at < FALSE_ALARM_TIMEOUTS * options.electionTimeoutMs;
    const hearsHeartbeats = now() - raft.state.leaderHeardAt < 2 * options.heartbeatMs;
    return isRecent && hearsHeartbeats;
  }

  #campaign(): void {
    const { host, raft, now, write } = this.#deps;
    if (!host.history.mayCampaignEarly(host.now())) return;
    this.#campaignedAt = now();
    write();
    raft.suspectLeader(now());
    write();
  }
}

/** The leader according to an answer. Failures count too, because an overloaded leader is still alive. */
const leaderIn = (answer: Answer | null): NodeId | null =>
  answer?.kind === "leader" || answer?.kind === "failure" ? answer.leader : null;
