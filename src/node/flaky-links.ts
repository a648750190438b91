// Decides whether a node sends a failed RPC to a peer again at once (decision 87).
//
// Suppose that half of all RPCs fail. Without retries, each failed ping would start a campaign, and each
// failed AppendEntries would pause its peer until the next heartbeat. But if the peer is dead, retries only
// cost requests and delay the failover. So a node retries only after it has seen that failures pass: a peer
// has failed, and has answered right afterwards.
//
// Only timing depends on this file, not safety. To Raft, a retry is a duplicate message.

import type { NodeId } from "../raft/types.ts";

/** How long a failure that has passed justifies retries. */
const FLAKY_MS = 30_000;

/** A peer with more failures in a row counts as down. If 60 % of RPCs fail, one run in 750 is that long. */
const FAILURES_MAX = 12;

/** A failure has passed if its peer answers within this time, which spans a few heartbeats. */
const PASSING_MS = 2_000;

/** All times are in ms, on a clock that never goes back. */
export class FlakyLinks {
  readonly #now: () => number;
  /** The failures since each peer's last answer. */
  readonly #failures = new Map<NodeId, { readonly count: number; readonly since: number }>();
  /** It holds for all peers, because a follower makes too few RPCs to learn about each. */
  #flakyUntil = Number.NEGATIVE_INFINITY;

  constructor(now: () => number) {
    this.#now = now;
  }

  answered(peer: NodeId): void {
    const failures = this.#failures.get(peer);
    if (failures === undefined) return;
    this.#failures.delete(peer);
    if (this.#now() - failures.since < PASSING_MS) this.#flakyUntil = this.#now() + FLAKY_MS;
  }

  /** Records that a new link to a peer has broken, and returns whether to try another one. */
  takeRetry(peer: NodeId): boolean {
    const { count = 0, since = this.#now() } = this.#failures.get(peer) ?? {};
    this.#failures.set(peer, { count: count + 1, since });
    return count < FAILURES_MAX && this.#now() < this.#flakyUntil;
  }
}
