// Load shedding at the leader (decision 40).
//
// An object runs its events in the order of their arrival, so a follower's answer waits behind every request
// that came before it. If the leader accepted more than it can serve, that wait would grow until pings
// failed and the followers elected another leader, who would fare no better.
//
// An object can't see the platform's queue, and can't time its own code. But it can see how long requests
// wait for a majority, which includes the time that the followers' answers spend in that queue. Like CoDel
// (RFC 8289), it sheds by that delay, and so needs no estimate of its capacity.

import type { Request } from "../../protocol/transport/requests.ts";
import type { NodeDeps } from "../host.ts";
import type { RoundTrips } from "./round-trips.ts";
import type { RequestBacklog, WaitingRequests } from "./waiting.ts";

/**
 * The smallest backlog at which requests are shed. With fewer, a delay has another cause, and shedding would
 * not shorten it.
 */
const BACKLOG_MIN = 32;

/** The most requests in one cycle. Raft's messages never wait for more than these. */
const CYCLE_REQUESTS_MAX = 128;

/** The admitted requests that wait for a cycle, oldest first. */
export class RequestQueue {
  readonly #queued: { readonly since: number; readonly serve: () => void }[] = [];

  get backlog(): RequestBacklog {
    return { size: this.#queued.length, since: this.#queued[0]?.since };
  }

  add(serve: () => void, since: number): void {
    this.#queued.push({ since, serve });
  }

  /** Removes the requests of the next cycle. */
  take(): readonly (() => void)[] {
    return this.#queued.splice(0, CYCLE_REQUESTS_MAX).map(({ serve }) => serve);
  }
}

interface Deps extends Pick<NodeDeps, "raft" | "now"> {
  readonly queue: RequestQueue;
  readonly waiting: WaitingRequests;
  readonly roundTrips: RoundTrips;
}

/** Whether to refuse a request because this node leads, and is behind with the requests that it has. */
export function mustShed(deps: Deps, request: Request): boolean {
  if (deps.raft.state.role.name !== "leader" || !isSheddable(request)) return false;
  const queued = deps.queue.backlog;
  const { writes, reads } = deps.waiting.backlogs;
  if (queued.size + writes.size + reads.size < BACKLOG_MIN) return false;
  const now = deps.now();
  const ageOf = ({ since = now }: RequestBacklog): number => now - since;
  // A read can take two round trips, because it first waits for the round that is in flight.
  const delayMs = ageOf(queued) + Math.max(ageOf(writes), ageOf(reads) / 2);
  return delayMs > deps.roundTrips.delayMsMax;
}

/**
 * Whether an overloaded leader may refuse this request. Only writes and linearizable reads are shed. Local
 * reads must go on when the delay comes from a lost majority. And a split, which relieves the shard, needs
 * its pulls.
 */
export function isSheddable(request: Request): boolean {
  if (request.kind === "query")
    return request.consistency === "linearizable" && request.query.kind !== "pull";
  if (request.kind === "read-index") return request.asker !== undefined;
  if (request.kind === "layer") return request.mode === "read";
  return request.kind === "command" || request.kind === "commands";
}
