// Measures a leader's round trips to its voters, so that `overload.ts` can tell distance from a queue.
//
// Like TCP (RFC 6298 §3), it times one message to each peer at a time. An answer also waits in this node's
// own queue. If every sample counted, an overload would look like a longer distance, the leader would admit
// more, and the next sample would be longer still. So a sample may raise the estimate only if few requests
// have arrived ahead of its answer. Shedding leads to such a sample, because the isolates then hold back.

import type { Progress } from "../../raft/progress.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "../tasks/task.ts";

type Deps = Pick<NodeDeps, "raft" | "options">;

/**
 * The smallest backlog at which requests are shed. With fewer, a delay has another cause, and shedding would
 * not shorten it.
 */
export const BACKLOG_MIN = 32;

/** Requests that arrive further apart than this leave even a slow node time to spare. */
const REQUEST_MS_MAX = 10;

export class RoundTrips implements BackgroundTask {
  readonly #deps: Deps;
  /** A peer has a new `Progress` in each term. */
  readonly #timings = new WeakMap<Progress, PeerTiming>();
  #requests = 0;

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
    const times = peers.filter(({ mode }) => mode === "replicate").map((peer) => this.#msTo(peer));
    const majorityMs = times.sort((a, b) => a - b)[Math.floor(configuration.voters.length / 2) - 1] ?? 0;
    const farthestMs = Math.max(0, ...peers.map((peer) => this.#msTo(peer)));
    return Math.max(farthestMs + this.#deps.options.queueDelayMsMax, 2 * majorityMs);
  }

  /** A peer that is slower than a ping is sick rather than far, and must not turn shedding off. */
  #msTo(peer: Progress): number {
    return Math.min(this.#deps.options.pingMs, this.#timingOf(peer).ms);
  }

  #timingOf(peer: Progress): PeerTiming {
    // Until a peer has answered, assume that it is on the next continent.
    const timing = this.#timings.get(peer) ?? new PeerTiming(this.#deps.options.pingMs / 4);
    this.#timings.set(peer, timing);
    return timing;
  }

  afterCycle(): void {
    const { role } = this.#deps.raft.state;
    if (role.name !== "leader") return;
    for (const peer of role.peers.values()) this.#timingOf(peer).observe(peer, this.#requests);
  }
}

/** A message with new entries, or a new round of reads. No other has an answer of its own. */
interface SentMessage {
  readonly index: number;
  readonly round: number;
  readonly at: number;
  /** How many requests had arrived by then. */
  readonly requests: number;
}

class PeerTiming {
  ms: number;
  #last: SentMessage | null = null;
  #timed: SentMessage | null = null;

  constructor(ms: number) {
    this.ms = ms;
  }

  observe(peer: Progress, requests: number): void {
    const timed = this.#timed;
    if (timed !== null && hasAnswered(peer, timed)) {
      const ms = peer.answeredAt - timed.at;
      const wasQuiet = requests - timed.requests < Math.min(BACKLOG_MIN, ms / REQUEST_MS_MAX);
      if (ms < this.ms || wasQuiet) this.ms = ms;
      this.#timed = null;
    }
    // The message may be lost, and the answer to its repeat would time the outage (Karn's algorithm).
    if (peer.mode !== "replicate") this.#timed = null;
    const index = peer.nextIndex - 1;
    if (index === this.#last?.index && peer.sentRound === this.#last.round) return;
    this.#last = { index, round: peer.sentRound, at: peer.sentAt, requests };
    if (peer.mode === "replicate" && !hasAnswered(peer, this.#last)) this.#timed ??= this.#last;
  }
}

const hasAnswered = ({ matchIndex, ackedRound }: Progress, { index, round }: SentMessage): boolean =>
  matchIndex >= index && ackedRound >= round;
