// Collects the evidence for `diagnosis.ts`, and spreads its result (decision 52).
//
// Every node times the RPCs and writes that it makes anyway. Followers add their measurements to their
// answers, and the leader adds its diagnosis to AppendEntries. A leader whose RPCs are all slow can't tell
// whether that is its own fault, so it then asks the followers to probe each other.
//
// Invariants:
// - Nothing here sets a timer, writes a row or keeps a shard awake. A healthy shard makes no extra RPC.
// - Only timing depends on this folder, not safety. A sick node still votes, and its copies still count.

import { QUIET_SHARE, type RateLimiter } from "../../isolate/rate-limiter.ts";
import type { SicknessOptions } from "../../protocol/platform/node-options.ts";
import { roundTripMs } from "../../protocol/platform/round-trips.ts";
import type { Sickness } from "../../protocol/transport/status.ts";
import { isMember } from "../../raft/configuration.ts";
import type { AppendEntries, Message } from "../../raft/messages.ts";
import { isCatchingUp } from "../../raft/progress.ts";
import { interruptsSleep } from "../../raft/sleep.ts";
import type { NodeId, Term } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { PeerRpcs } from "../peer-rpcs.ts";
import { SlidingWindow } from "../sliding-window.ts";
import { diagnose, type Measurements, seemsFailing, seemsSlow } from "./diagnosis.ts";
import { LinkSamples, type LinkSummary, quartilesOf } from "./samples.ts";

interface Deps extends Pick<NodeDeps, "host" | "raft" | "options" | "now"> {
  readonly limiter: Pick<RateLimiter, "workMs">;
  readonly peerRpcs: PeerRpcs;
}

/** How long a diagnosis, a report or a doubt holds. A new leader has its own evidence by then. */
const HOLD_INTERVALS = 15;

/** The platform evicts no object that was idle for less than this. */
const IDLE_INTERVALS = 5;

/** A follower doubts no leader that it has known for less than this. */
const SETTLING_INTERVALS = 3;

/** Probes of each peer in an interval. One shows a delay, but it takes many to show that a tenth fail. */
const probeRates = { none: 0, low: 1, high: 4 };

/** A leader whose estimated work takes more than this share of its time may be overloaded. */
const BUSY_SHARE = 0.1;

/** What nodes tell each other, as JSON. Every field is optional, so that versions can mix. */
export interface Gossip {
  /** When the sender started, on its wall clock. Only set shortly after a restart while it was awake. */
  readonly restartedAt?: number | undefined;
  /** From a follower. */
  readonly measurements?: Measurements;
  readonly doubtsLeader?: boolean;
  /** From the leader. */
  readonly sick?: readonly (readonly [NodeId, Sickness])[];
  readonly probeRate?: number;
  /** Set if the leader has lately had enough work to fill its queue. */
  readonly hadBurst?: true | undefined;
}

/** What a node knows of one peer. Times are in intervals. */
class Peer {
  readonly link = new LinkSamples();
  /** The values of `restartedAt` that the peer has sent. */
  readonly restarts = new SlidingWindow<number>();
  gossip: Gossip = {};
  answeredAt = Number.NEGATIVE_INFINITY;
  heardAt = Number.NEGATIVE_INFINITY;
  toldAt = Number.NEGATIVE_INFINITY;
}

/** All times in this class are in intervals since the node started, unless their names say otherwise. */
export class SicknessMonitor {
  readonly #deps: Deps;
  readonly #options: SicknessOptions;
  readonly #restartedAt: number | undefined;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #writesMs = new SlidingWindow<number>();
  /** The values of `RateLimiter.workMs` at the leader's reviews. */
  readonly #workMs = new SlidingWindow<number>();
  #sick = new Map<NodeId, { readonly sickness: Sickness; readonly at: number }>();
  #probeRate = probeRates.none;
  /** The term of this node's leader, when this node first heard from it, and when it last pinged it. */
  #following: { readonly term: Term; readonly since: number; doubtedAt: number } | null = null;
  /** The last review before which this node, as the leader, had much work for an interval. */
  #burstAt = Number.NEGATIVE_INFINITY;
  #timedAt = Number.NEGATIVE_INFINITY;
  #probedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: Deps) {
    const { sleepState, currentTerm } = deps.raft.state;
    this.#deps = deps;
    this.#options = deps.options.sickness;
    // The platform evicts sleeping nodes all the time.
    this.#restartedAt = sleepState === null && currentTerm > 0 ? deps.host.now() : undefined;
  }

  /** What is wrong with a member, according to the leader. */
  of(id: NodeId): Sickness | undefined {
    const found = this.#sick.get(id);
    return found !== undefined && this.#holds(found.at) ? found.sickness : undefined;
  }

  get sickNodes(): readonly NodeId[] {
    return [...this.#sick.keys()].filter((id) => this.of(id) !== undefined);
  }

  /** Records an RPC with Raft's messages, or a probe. */
  answered(peer: NodeId, tookMs: number): void {
    const { id, configuration } = this.#deps.raft.state;
    const distanceMs = roundTripMs(configuration.regions[id] ?? "", configuration.regions[peer] ?? "");
    this.#peer(peer).link.answered(this.#interval, tookMs - distanceMs);
    this.#peer(peer).answeredAt = this.#interval;
  }

  /**
   * Records an RPC that has failed. `wasOverloaded` says that Cloudflare has refused it as overloaded.
   *
   * Suppose that a burst fills the leader's queue, and that this queue is too short to delay anything much.
   * The followers' probes are then refused, but the same burst would fill the queue of any successor.
   */
  failed(peer: NodeId, wasOverloaded = false): void {
    const { link, gossip, heardAt } = this.#peer(peer);
    const isExplained = wasOverloaded && gossip.hadBurst && this.#holds(heardAt);
    if (!isExplained) link.failed(this.#interval);
  }

  /** A link also breaks when the platform evicts an idle peer, which is no failure. */
  linkBroke(peer: NodeId): void {
    if (this.#interval - this.#peer(peer).answeredAt < IDLE_INTERVALS) this.failed(peer);
  }

  /** Called after a cycle has written. The first write of each interval is timed. */
  wrote(): void {
    const { host, now } = this.#deps;
    if (!this.#isOn || this.#timedAt === this.#interval) return;
    const interval = this.#interval;
    const sinceMs = now();
    this.#timedAt = interval;
    host.sync(() => this.#writesMs.set(interval, now() - sinceMs));
  }

  /**
   * Called when this node has a reason to doubt its leader. Suppose that only RPCs to the leader stall, or
   * that Cloudflare refuses some as overloaded. Its own RPCs succeed, so it would never ask for probes.
   */
  doubtLeader(): void {
    const following = this.#following;
    // Pings are normal after an election, and while evicted nodes start.
    if (following !== null && this.#interval - following.since >= SETTLING_INTERVALS)
      following.doubtedAt = this.#interval;
  }

  /**
   * Adds this node's gossip to a message, once in each interval. A diagnosis goes with every message, so that
   * a successor has it before the handover, and a sick node right after a restart.
   */
  withGossip(message: Message): Message {
    if (!this.#isOn || (message.type !== "AppendEntries" && message.type !== "AppendEntriesAccepted"))
      return message;
    const leads = message.type === "AppendEntries";
    const peer = this.#peer(message.to);
    if (peer.toldAt === this.#interval && !(leads && this.#sick.size > 0)) return message;
    peer.toldAt = this.#interval;
    const restartedAt = this.#interval < HOLD_INTERVALS ? this.#restartedAt : undefined;
    const gossip: Gossip = { restartedAt, ...(leads ? this.#leaderGossip() : this.#followerGossip()) };
    return { ...message, gossip: JSON.stringify(gossip) };
  }

  #leaderGossip(): Gossip {
    const sick = Array.from(this.#sick, ([id, { sickness }]) => [id, sickness] as const);
    return { sick, probeRate: this.#probeRate, hadBurst: this.#holds(this.#burstAt) || undefined };
  }

  #followerGossip(): Gossip {
    const doubtsLeader = this.#following !== null && this.#holds(this.#following.doubtedAt);
    return { measurements: this.#measurements(), doubtsLeader };
  }

  /** Called before Raft handles a message, or else the output gate would hold probes for its write. */
  received(message: Message): void {
    if (!this.#isOn || (message.type !== "AppendEntries" && message.type !== "AppendEntriesAccepted")) return;
    const { currentTerm, configuration, leader } = this.#deps.raft.state;
    if (message.term < currentTerm || !isMember(configuration, message.from)) return;
    if (message.gossip !== undefined) this.#hear(this.#peer(message.from), JSON.parse(message.gossip));
    if (message.type !== "AppendEntries") return;
    if (this.#following?.term !== message.term)
      this.#following = { term: message.term, since: this.#interval, doubtedAt: Number.NEGATIVE_INFINITY };
    if (message.from === leader) this.#probe(message);
  }

  #hear(peer: Peer, gossip: Gossip): void {
    const { restartedAt, sick } = gossip;
    const at = this.#interval;
    peer.gossip = gossip;
    peer.heardAt = at;
    if (restartedAt !== undefined && !peer.restarts.upTo(at).includes(restartedAt))
      peer.restarts.set(at, restartedAt);
    if (sick !== undefined) this.#sick = new Map(sick.map(([id, sickness]) => [id, { sickness, at }]));
  }

  /** A probe is an RPC without messages. Only AppendEntries causes probes, so they end with the load. */
  #probe(message: AppendEntries): void {
    const { peerRpcs, raft, now } = this.#deps;
    const { id, configuration, sleepState } = raft.state;
    const { probeRate = probeRates.none } = this.#peer(message.from).gossip;
    if (probeRate === probeRates.none || !configuration.voters.includes(id)) return;
    if (message.sleep || (sleepState !== null && !interruptsSleep(sleepState, message))) return;
    const dueAt = Math.floor((now() / this.#options.intervalMs) * probeRate) / probeRate;
    if (dueAt <= this.#probedAt) return;
    this.#probedAt = dueAt;
    for (const peer of configuration.voters.filter((voter) => voter !== id)) peerRpcs.send(peer, []);
  }

  /** Lets a leader renew its diagnosis, once in each interval. */
  review(): void {
    const { raft, limiter } = this.#deps;
    const { id: leader, configuration } = raft.state;
    const at = this.#interval;
    if (this.#workMs.get(at) !== undefined) return;
    const newWorkMs = limiter.workMs - (this.#workMs.upTo(at).at(-1) ?? limiter.workMs);
    if (newWorkMs > QUIET_SHARE * this.#options.intervalMs) this.#burstAt = at;
    this.#workMs.set(at, limiter.workMs);
    const { voters } = configuration;
    for (const id of this.#sick.keys()) if (!this.of(id) || !voters.includes(id)) this.#sick.delete(id);
    if (!this.#isOn) return;
    const own = this.#measurements();
    const measured = new Map([[leader, own]]);
    for (const [id, { gossip, heardAt }] of this.#peers)
      if (gossip.measurements && this.#holds(heardAt)) measured.set(id, gossip.measurements);
    for (const id of voters) {
      const sickness = diagnose({ voters, measured, slowMs: this.#options.slowMs }, id, this.#sick.has(id));
      const isExplained = id === leader ? this.#isOverloaded(own) : this.#isCatchingUp(id);
      if (sickness !== null && (this.#sick.has(id) || !isExplained)) this.#sick.set(id, { sickness, at });
    }
    this.#probeRate = this.#neededProbeRate([...measured.values()]);
  }

  #neededProbeRate(measured: readonly Measurements[]): number {
    if (this.#sick.size > 0) return probeRates.low;
    const links = measured.flatMap((one) => Object.values(one.links));
    const isDoubted = [...this.#peers.values()].some(
      ({ gossip, heardAt }) => gossip.doubtsLeader && this.#holds(heardAt),
    );
    if (isDoubted || links.some(seemsFailing)) return probeRates.high;
    return links.some((link) => seemsSlow(link, this.#options.slowMs)) ? probeRates.low : probeRates.none;
  }

  /**
   * A leader has more to do than its followers. Under too much load it looks slower than they do, but its
   * successor would fare no better. Its queue delays answers and writes alike, which neither a slow disk nor
   * a slow network does.
   */
  #isOverloaded({ writes, links }: Measurements): boolean {
    const { intervalMs, slowMs } = this.#options;
    const workMs = this.#workMs.upTo(this.#interval).slice(-HOLD_INTERVALS);
    const hasMuchWork = (workMs.at(-1) ?? 0) - (workMs[0] ?? 0) > BUSY_SHARE * workMs.length * intervalMs;
    const isBusy = hasMuchWork || [...this.#peers.keys()].some((id) => this.#isCatchingUp(id));
    const times = [writes, ...Object.values(links).map(({ delay }) => delay)];
    return isBusy && times.every((ms) => ms === null || ms.high > slowMs / 2);
  }

  /** Catching up keeps both ends as busy as they can be. */
  #isCatchingUp(id: NodeId): boolean {
    const { role } = this.#deps.raft.state;
    const progress = role.name === "leader" ? role.peers.get(id) : undefined;
    return progress?.isAbsent === false && (progress.snapshot !== null || isCatchingUp(progress));
  }

  #measurements(): Measurements {
    const at = this.#interval;
    const links: Record<NodeId, LinkSummary> = {};
    const restarts: Record<NodeId, number> = {};
    for (const id of this.#deps.raft.state.configuration.voters) {
      const peer = this.#peers.get(id);
      const link = peer?.link.summary(at);
      if (link) links[id] = link;
      if (peer) restarts[id] = peer.restarts.upTo(at).length;
    }
    return { writes: quartilesOf(this.#writesMs.upTo(at)), links, restarts };
  }

  /** With fewer than three voters, no majority can do without one of them. */
  get #isOn(): boolean {
    return this.#options.isDetected && this.#deps.raft.state.configuration.voters.length >= 3;
  }

  get #interval(): number {
    return Math.floor(this.#deps.now() / this.#options.intervalMs);
  }

  #holds(since: number): boolean {
    return this.#interval - since < HOLD_INTERVALS;
  }

  #peer(id: NodeId): Peer {
    const peer = this.#peers.get(id) ?? new Peer();
    this.#peers.set(id, peer);
    return peer;
  }
}
