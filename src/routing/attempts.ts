// The bookkeeping that the retry loops share: the time limit of each attempt, the wait between attempts,
// and the problem to report in the end.
//
// Invariant: once an attempt may have taken effect, the only problem that `Attempts` reports is
// `outcome-unknown`. Any other problem would tell the client that nothing happened.

import { clusterNameOf } from "../log/slot.ts";
import type { SpaceHolder } from "../log/state-machine/space-holder.ts";
import type { Command } from "../log/types.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { ProblemName } from "../protocol/http/problem-table.ts";
import { type AccountLimitName, describeLimit } from "../protocol/transport/account-limit.ts";
import type { Failure, FailureReason } from "../protocol/transport/requests.ts";
import type { NodeCalls } from "./node-calls.ts";
import { Throttle, type TrafficClass } from "./throttle.ts";
import type { Call, World } from "./world.ts";

/** The shortest time limit of an attempt, unless the deadline is even closer. */
const ATTEMPT_MS_MIN = 500;

function outcomeUnknown(): ProblemError {
  const detail = "The answer was lost: this may have happened, or may still happen.";
  return new ProblemError("outcome-unknown", detail);
}

/**
 * The problem for a shard whose members have all lost their storage. Its `cause` distinguishes it from a
 * shard that is only without a leader for the moment.
 */
export function shardLost(shard: string): ProblemError {
  const detail = `All nodes of ${shard} have lost their storage. \`timberline status\` says what to do.`;
  return new ProblemError("no-leader", detail, { cause: new ProblemError("node-lost", detail) });
}

/** Whether an error is from `shardLost`. */
export const isShardLost = (error: unknown): boolean =>
  error instanceof ProblemError && error.cause instanceof ProblemError && error.cause.kind === "node-lost";

/** Adds the Cloudflare account limit that caused a problem, if any, to its message and its JSON fields. */
export function withLimit(problem: ProblemError, limit: AccountLimitName | undefined): ProblemError {
  if (limit === undefined) return problem;
  const { kind, message, options } = problem;
  const described = describeLimit(limit, Date.now());
  const members = { ...options.members, account_limit: described };
  return new ProblemError(kind, `${message} ${described.detail}`, { ...options, members });
}

/** The problem for a request that a limit of the Cloudflare account has blocked. */
export const limitReached = (limit: AccountLimitName | undefined): ProblemError =>
  withLimit(new ProblemError("account-limit", "The request can't be served right now."), limit);

export function failureProblem(
  reason: FailureReason,
  cluster: string,
  limit?: AccountLimitName,
  holder?: SpaceHolder,
): ProblemError {
  if (reason === "account-limit") return limitReached(limit);
  if (reason === "outcome-unknown") return withLimit(outcomeUnknown(), limit);
  const noLeader = `No leader of the cluster ${cluster} answered in time. Check the status of its nodes.`;
  const full = `The storage of the cluster ${cluster} has no room for this. ${howToMakeRoom(holder)}`;
  const copying =
    "Writes are held back so that a copy can end: a node's snapshot, a split or a backup. " +
    "Check the cluster's status.";
  const older = "Some nodes don't run the new version yet, or don't answer, so their version is not known.";
  const problems: Record<typeof reason, readonly [ProblemName, string]> = {
    overloaded: ["too-many-requests", `The cluster ${cluster} gets more requests than it can serve.`],
    busy: ["too-many-requests", "The node has too many writes in flight, from this tenant or from all."],
    "waits-for-copy": ["too-many-requests", copying],
    "waits-for-checkpoint": ["too-many-requests", "Writes are held back until the leader's checkpoint ends."],
    "too-many-requests": ["too-many-requests", "The node has too many requests from this tenant right now."],
    "too-many-readers": ["too-many-requests", "The nodes have too many readers from this tenant right now."],
    "too-many-calls": ["too-many-requests", "Too many calls wait for this log, handler or tenant."],
    "appends-limit": ["too-many-requests", "This tenant has reached its limit of appends per second."],
    "bytes-limit": ["quota-exceeded", "This would exceed the tenant's storage limit. Trim or delete logs."],
    "logs-limit": ["quota-exceeded", "This tenant has reached its limit of logs. Delete some."],
    "storage-full": ["storage-full", full],
    "entry-too-large": ["too-large", "This changes more than a node can store at once. Send less."],
    "upgrade-in-progress": ["unavailable", older],
    unreadable: ["unreadable", "The nodes that were asked can't read these records from their storage."],
    "archive-unavailable": ["unavailable", "The records are in the archive, which can't be read now."],
    moved: ["moved", "The log is in another shard."],
    timeout: ["no-leader", "No node could confirm the read in time."],
    "not-leader": ["no-leader", noLeader],
    undated: ["no-leader", noLeader],
    "unknown-window": ["no-leader", noLeader],
    "out-of-order": ["no-leader", noLeader],
    superseded: ["no-leader", noLeader],
    "no-such-peer": ["no-leader", noLeader],
    "no-such-cluster": ["no-leader", noLeader],
  };
  return new ProblemError(...problems[reason]);
}

/** It names no log, because that may belong to another tenant. */
function howToMakeRoom(holder: SpaceHolder | undefined): string {
  if (holder === undefined) return "Trim or delete logs.";
  const day = "until" in holder ? new Date(holder.until).toISOString().slice(0, 10) : "";
  const advice: Record<SpaceHolder["kind"], string> = {
    producers:
      "the ids of appends and producers, which recognize retries. Once their records are trimmed, they " +
      `stay until about ${day}. Deleting their logs frees them at once.`,
    tombstones: `the names of deleted logs. They stay until about ${day}.`,
    metadata: "the logs' names, consumers, snapshots and states. They stay until you delete their logs.",
    handlers: "dead letters, timers and waiting outputs. They stay until they are dismissed or delivered.",
  };
  return `Most of the space holds ${advice[holder.kind]}`;
}

/** Tracks the attempts to get one request served by one shard. */
export class Attempts {
  readonly #world: World;
  readonly #call: Call;
  readonly #cluster: string;
  readonly #throttle: Throttle;
  #attempts = 0;
  #last: FailureReason = "not-leader";
  #mayHaveHappened: boolean;
  #limit: AccountLimitName | undefined;
  #holder: SpaceHolder | undefined;
  #hasMetEmpty = false;
  #hasBootstrapped = false;
  #hasChecked = false;
  /** Whether these attempts are made because another call is slow. */
  readonly isHedge: boolean;

  constructor({ state: { world }, call, shard, traffic, present }: NodeCalls, trafficClass: TrafficClass) {
    this.isHedge = trafficClass === "hedge";
    this.#throttle = new Throttle({ traffic, world, call, members: present.members.length }, trafficClass);
    this.#world = world;
    this.#call = call;
    this.#cluster = clusterNameOf(shard.name);
    this.#mayHaveHappened = call.mayHaveHappened === true;
  }

  get mayHaveHappened(): boolean {
    return this.#mayHaveHappened;
  }

  /**
   * Returns the time limit of the next attempt, and throws if the deadline has passed.
   *
   * A request that may be repeated gets half of the remaining time, so that another node can be tried if this
   * one hangs. `waitMs`, the time that a long poll may wait for records, is not halved.
   */
  attemptMs(mayRepeat: boolean, waitMs = 0): number {
    const leftMs = this.leftMs();
    if (leftMs <= 0) throw this.problem();
    if (!mayRepeat) return leftMs;
    return Math.min(leftMs, waitMs + Math.max((leftMs - waitMs) / 2, ATTEMPT_MS_MIN));
  }

  /** Notes why the last attempt failed. */
  note(reason: FailureReason, limit: AccountLimitName | undefined, holder?: SpaceHolder): void {
    this.#limit ??= limit;
    this.#holder = holder;
    this.#last = reason;
    this.#throttle.failed(reason);
    if (reason === "no-such-cluster") this.#hasMetEmpty = true;
    if (reason === "outcome-unknown") this.#mayHaveHappened = true;
  }

  /**
   * Whether to check the shard's status now. Returns true at most once: when as many attempts have failed as
   * the shard has members, and at least one of them reached a node with empty storage.
   */
  takeStatusCheck(members: number): boolean {
    if (!this.#hasMetEmpty || this.#attempts + 1 < members || this.#hasChecked) return false;
    this.#hasChecked = true;
    return true;
  }

  /**
   * Whether to bootstrap the shard instead of backing off. Returns true at most once: when the last attempt
   * reached a node that belongs to no shard yet.
   */
  takeBootstrap(): boolean {
    if (this.#last !== "no-such-cluster" || this.#hasBootstrapped) return false;
    this.#hasBootstrapped = true;
    this.#attempts++;
    return true;
  }

  /** Waits until the request may make an attempt. Throws if the shard is overloaded. */
  async admit(): Promise<void> {
    const refusal = await this.#throttle.admit(this.#mayHaveHappened);
    if (refusal !== null) throw this.problem(failureProblem(refusal, this.#cluster));
  }

  /** Backs off, and then waits as `admit` does. A first attempt that was redirected needs no backoff. */
  async pause(isRedirected: boolean): Promise<void> {
    const isShed = this.#last === "overloaded" && !this.#mayHaveHappened;
    if (isShed && !this.#throttle.mayRetryShed) throw this.problem();
    this.#attempts++;
    if (!isRedirected || this.#attempts > 1) await this.#throttle.backOff(this.#attempts);
    await this.admit();
  }

  /** Ends a pause early, because a call that was still in flight has brought the answer. */
  interrupt(): void {
    this.#throttle.interrupt();
  }

  /** Must be called when the request is over. */
  end(): void {
    this.#throttle.end();
  }

  /** The problem that sums up all attempts. If given, `known` is used in place of the last failure. */
  problem(known?: ProblemError): ProblemError {
    if (this.#mayHaveHappened) return failureProblem("outcome-unknown", this.#cluster, this.#limit);
    if (this.#limit !== undefined) return limitReached(this.#limit);
    return known ?? failureProblem(this.#last, this.#cluster, undefined, this.#holder);
  }

  /** Milliseconds until the deadline; negative after it. */
  leftMs(): number {
    return this.#call.deadline - this.#world.now();
  }
}

/**
 * Whether a command that may have taken effect can be sent again. Two attempts must have the same effect as
 * one, even if other commands run between them. That rules out:
 *
 * - A delete. Somebody may have created the log again, and the second attempt would delete the new log.
 * - An append without a producer, which would be stored twice.
 * - A compare-and-set. The first attempt changes the value, so the second is refused, and the result would
 *   still be `outcome-unknown`.
 *
 * Creating, trimming, closing, fencing, leasing and restoring can be repeated, because the caller is still
 * waiting and still wants that state. If the client has given up and something newer has happened to the log,
 * the leader refuses the command (`isOvertaken`).
 */
export function canRepeat(command: Command): boolean {
  switch (command.kind) {
    case "append":
      return command.producer !== null;
    case "create":
    case "trim":
    case "close":
    case "renew":
    case "snapshot":
    case "restore":
      return true;
    case "fence":
      return command.expected === undefined;
    case "metadata":
      return command.expectedVersion === null;
    case "consumer":
      // Only acquiring or renewing a lease can be repeated. After a move or a release, another worker may
      // take over, and the second attempt would undo its progress or be refused.
      return command.expectedVersion === null && command.position === null && command.leaseMs !== 0;
    case "delete":
      return false;
  }
}

/** Whether a retry is pointless, because the node is full or at a limit. */
export function isFinal({ reason, limit }: Failure): boolean {
  return limit !== undefined || finalReasons.has(reason);
}

const finalReasons: ReadonlySet<Failure["reason"]> = new Set([
  "busy",
  "waits-for-copy",
  "waits-for-checkpoint",
  "storage-full",
  "entry-too-large",
  "appends-limit",
  "bytes-limit",
  "logs-limit",
  "too-many-requests",
  "too-many-readers",
  "too-many-calls",
]);
