// Measures a leader's round trips to its voters, so that `overload.ts` can tell distance from a queue.
//
// Like TCP (RFC 6298 §3), it times one message to each peer at a time. An answer also waits in this node's
// own queue. If every sample counted, an overload would look like a longer distance, the leader would admit
// more, and the next sample would be longer still. So a sample may raise the estimate only if this node had
// little work until its answer. Shedding leads to such a sample, because the isolates then hold back.
//
// A busier leader learns of a slowdown from its own writes, whose completions wait in the same queue. If a
// write ends before an answer comes, that answer was still on its way when the write began (decision 87).

import { QUIET_SHARE, type RateLimiter } from "../../isolate/rate-limiter.ts";
import type { Progress } from "../../raft/progress.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "../tasks/task.ts";
import type { Timeouts } from "../timeouts.ts";

interface Deps extends Pick<NodeDeps, "raft" | "options" | "now"> {
  readonly timeouts: Timeouts;
  readonly limiter: Pick<RateLimiter, "workMs">;
}

/** With more work, not even its writes count. In local workerd, they end without waiting in any queue. */
const BUSY_SHARE = 0.5;

/** What a request costs even if it is refused. The rate limiter does not count that. */
const ARRIVAL_MS = 0.3;

/** On slow disks, a write waits for the one in flight and for its own, at the leader and at a follower. */
const SLOW_ROUND_TRIPS = 4;

export class RoundTrips implements BackgroundTask {
  readonly #deps: Deps;
  /** A peer has a new `Progress` in each term. */
  readonly #timings = new WeakMap<Progress, PeerTiming>();
  #requests = 0;
  /** The estimated work of this node up to the end of the last cycle. */
  #lastWorkMs = 0;
  /** The entries that were not durable yet after the last cycle, and the time of that cycle. */
  #write: { readonly index: number; readonly at: number } | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Counts a request that may be shed, even if it is. A flow of others would never allow a quiet sample. */
  arrived(): void {
    this.#requests += 1;
  }

  /**
   * The longest delay that is no sign of overload. If the nearest voter has just gone down, a write waits for
   * the farthest. And with `inflightMax` messages in flight, it waits for a round trip before its own begins.
   */
  get delayMsMax(): number {
    const { role, configuration } = this.#deps.raft.state;
    if (role.name !== "leader") return 0;
    const peers = configuration.voters.flatMap((id) => role.peers.get(id) ?? []);
    const answering = peers.filter(({ isSilent, matchIndex }) => !isSilent && matchIndex > 0);
    const times = answering.map((peer) => this.#msTo(peer));
    const majorityMs = times.sort((a, b) => a - b)[Math.floor(configuration.voters.length / 2) - 1] ?? 0;
    const farthestMs = Math.max(0, ...peers.map((peer) => this.#msTo(peer)));
    const { queueDelayMsMax } = this.#deps.options;
    const ifSlowMs = SLOW_ROUND_TRIPS * (majorityMs - queueDelayMsMax);
    return Math.max(farthestMs + queueDelayMsMax, 2 * majorityMs, ifSlowMs);
  }

  /** A peer that is slower than a ping is sick rather than far, and must not turn shedding off. */
  #msTo(peer: Progress): number {
    const { timeouts, now } = this.#deps;
    return Math.min(timeouts.pingMs, this.#timingOf(peer).msAt(now(), this.#workMs));
  }

  get #workMs(): number {
    return this.#deps.limiter.workMs + ARRIVAL_MS * this.#requests;
  }

  #timingOf(peer: Progress): PeerTiming {
    // Until a peer has answered, assume that it is on the next continent.
    const timing = this.#timings.get(peer) ?? new PeerTiming(this.#deps.timeouts.pingMs / 4);
    this.#timings.set(peer, timing);
    return timing;
  }

  afterCycle(): void {
    const { role, lastIndex } = this.#deps.raft.state;
    const write = this.#write;
    const workMs = this.#workMs;
    const cycleWorkMs = workMs - this.#lastWorkMs;
    this.#write = null;
    this.#lastWorkMs = workMs;
    if (role.name !== "leader") return;
    for (const peer of role.peers.values()) {
      const timing = this.#timingOf(peer);
      timing.observe(peer, workMs, cycleWorkMs);
      if (write !== null && write.index <= role.durableIndex) timing.wasInTransit(write.at, workMs);
    }
    if (role.durableIndex < lastIndex) this.#write = { index: lastIndex, at: this.#deps.now() };
  }
}

/** A message with new entries, or a new round of reads. No other has an answer of its own. */
interface SentMessage {
  readonly index: number;
  readonly round: number;
  readonly at: number;
  /** The estimated work of this node up to then. */
  readonly workMs: number;
  /** The part of that work which went into the cycle that sent it. */
  readonly cycleWorkMs: number;
}

class PeerTiming {
  #ms: number;
  #last: SentMessage | null = null;
  #timed: SentMessage | null = null;

  constructor(ms: number) {
    this.#ms = ms;
  }

  /** The message in flight counts too. Otherwise each slowdown would begin with a round trip of shedding. */
  msAt(now: number, workMs: number): number {
    const timed = this.#timed;
    if (timed === null || !wasQuiet(timed, now, workMs)) return this.#ms;
    return Math.max(this.#ms, transitMs(timed, now));
  }

  /** Records that the answer to the timed message had not reached this node's queue by this time. */
  wasInTransit(at: number, workMs: number): void {
    const timed = this.#timed;
    if (timed !== null && wasQuiet(timed, at, workMs, BUSY_SHARE))
      this.#ms = Math.max(this.#ms, transitMs(timed, at));
  }

  observe(peer: Progress, workMs: number, cycleWorkMs: number): void {
    const timed = this.#timed;
    if (timed !== null && hasAnswered(peer, timed)) {
      this.#ms = Math.min(this.msAt(peer.answeredAt, workMs), peer.answeredAt - timed.at);
      this.#timed = null;
    }
    // The message may be lost, and the answer to its repeat would time the outage (Karn's algorithm).
    if (peer.mode !== "replicate") this.#timed = null;
    const index = peer.nextIndex - 1;
    if (index === this.#last?.index && peer.sentRound === this.#last.round) return;
    this.#last = { index, round: peer.sentRound, at: peer.sentAt, workMs, cycleWorkMs };
    if (peer.mode === "replicate" && !hasAnswered(peer, this.#last)) this.#timed ??= this.#last;
  }
}

/**
 * The part of a message's age that its own requests don't explain. The clock stands still during a cycle, so
 * a message leaves later than it seems to, and the peer needs time for it too. Suppose that this counted as
 * distance. Each large cycle would then let the leader admit more, and make the next cycle larger still.
 */
const transitMs = ({ at, cycleWorkMs }: SentMessage, now: number): number =>
  now - at - cycleWorkMs / QUIET_SHARE;

const wasQuiet = (since: SentMessage, now: number, workMs: number, share = QUIET_SHARE): boolean =>
  workMs - since.workMs < share * (now - since.at);

const hasAnswered = ({ matchIndex, ackedRound }: Progress, { index, round }: SentMessage): boolean =>
  matchIndex >= index && ackedRound >= round;
