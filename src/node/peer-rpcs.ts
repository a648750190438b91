// Keeps at most two RPCs open to a peer that has been silent for an election timeout (decision 72).
//
// An object has six outgoing connections, and RPCs to objects may count. Suppose that a follower hangs. Each
// heartbeat and read round would hold a connection until its timeout, and the RPCs to the healthy follower
// would queue behind them. So only two RPCs stay open:
//
// - The oldest, which gets its full time, so that a peer that is merely slow can answer.
// - The newest, so that a peer that has healed does not wait for the timeout of an RPC that was lost.
//
// Only timing depends on this file, not safety. To Raft, an aborted or skipped RPC is a lost message.

import type { Message } from "../raft/messages.ts";
import type { NodeId } from "../raft/types.ts";
import type { NodeDeps, PeerRpc } from "./host.ts";

type Deps = Pick<NodeDeps, "host" | "options" | "counters" | "now">;

/**
 * For this share of `heartbeatMs`, no heartbeat replaces the newest RPC. With 30 read rounds a second, each
 * RPC would otherwise be aborted before its answer came. Regular heartbeats are further apart.
 */
const ANSWER_SHARE = 0.75;

/** The RPCs to a peer since its last answer. Times are on Raft's clock. */
interface Unanswered {
  readonly since: number;
  /** Oldest first. */
  rpcs: { readonly rpc: PeerRpc; readonly sentAt: number }[];
}

export class PeerRpcs {
  readonly #deps: Deps;
  readonly #unanswered = new Map<NodeId, Unanswered>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Sends messages to a peer, or none as a probe. */
  send(to: NodeId, messages: readonly Message[]): void {
    const { host, options, counters, now } = this.#deps;
    const sentAt = now();
    const peer = this.#unanswered.get(to) ?? { since: sentAt, rpcs: [] };
    this.#unanswered.set(to, peer);
    const newest = this.#limit(peer, sentAt) ? peer.rpcs[1] : undefined;
    if (newest !== undefined) {
      const mayBeAnswered = sentAt - newest.sentAt < ANSWER_SHARE * options.heartbeatMs;
      if (mayBeAnswered && messages.every(isHeartbeat)) return;
      newest.rpc.abort();
    }
    counters.sent(messages);
    peer.rpcs.push({ rpc: host.send(to, messages), sentAt });
  }

  /** The RPCs that are still open time out before the peer can count as silent again. */
  answered(peer: NodeId): void {
    this.#unanswered.delete(peer);
  }

  /** The first timeout marks the moment at which a peer becomes silent, so that needs no timer. */
  failed(id: NodeId): void {
    const peer = this.#unanswered.get(id);
    if (peer !== undefined) this.#limit(peer, this.#deps.now());
  }

  /** Returns whether a peer is silent. If it is, only its oldest and its newest open RPC remain. */
  #limit(peer: Unanswered, now: number): boolean {
    const { electionTimeoutMs } = this.#deps.options;
    if (now - peer.since < electionTimeoutMs) return false;
    for (const { rpc, sentAt } of peer.rpcs) if (rpc.isOpen && now - sentAt >= electionTimeoutMs) rpc.abort();
    peer.rpcs = peer.rpcs.filter(({ rpc }) => rpc.isOpen);
    for (const { rpc } of peer.rpcs.splice(1, peer.rpcs.length - 2)) rpc.abort();
    return true;
  }
}

/** The next heartbeat says all that this one does, including its read round. */
const isHeartbeat = (message: Message): boolean =>
  message.type === "AppendEntries" && message.entries.length === 0;
