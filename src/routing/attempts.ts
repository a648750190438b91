import { clusterNameOf } from "../core/log/slot.ts";
import type { Command } from "../core/log/types.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { ProblemName } from "../protocol/http/problem-table.ts";
import { type AccountLimit, describeLimit } from "../protocol/transport/account-limit.ts";
import type { Failure, FailureReason } from "../protocol/transport/requests.ts";
import type { Call, World } from "./world.ts";

/**
 * The pause between attempts grows by this much with each one, ms. It must stay short for as long as an
 * election takes.
 */
const BACKOFF_STEP_MS = 20;
const BACKOFF_MS_MAX = 250;
/**
 * The shortest time limit of an attempt, ms. Otherwise an attempt gets half of the remaining time, in case
 * its node hangs.
 */
const ATTEMPT_MS_MIN = 500;

/** The problem if it is not known whether a request happened. */
function outcomeUnknown(cause?: unknown): ProblemError {
  const detail = "The answer was lost: this may have happened, or may still happen.";
  return new ProblemError("outcome-unknown", detail, { cause });
}

/**
 * The problem for a shard whose members have all lost their storage. Its cause tells it from a shard that
 * only has no leader now.
 */
export function shardLost(shard: string): ProblemError {
  const detail = `All nodes of ${shard} have lost their storage. \`timberline status\` says what to do.`;
  return new ProblemError("no-leader", detail, { cause: new ProblemError("node-lost", detail) });
}

/** Whether an error is from `shardLost`. */
export const isShardLost = (error: unknown): boolean =>
  error instanceof ProblemError && error.cause instanceof ProblemError && error.cause.kind === "node-lost";

/** If a limit of the account caused a problem, adds that limit to the problem. */
export function withLimit(problem: ProblemError, limit: AccountLimit | undefined): ProblemError {
  if (limit === undefined) return problem;
  const { kind, message, options } = problem;
  const described = describeLimit(limit, Date.now());
  const members = { ...options.members, account_limit: described };
  return new ProblemError(kind, `${message} ${described.detail}`, { ...options, members });
}

/** The problem if a limit of the account kept a request from being served. */
export const limitReached = (limit: AccountLimit | undefined): ProblemError =>
  withLimit(new ProblemError("account-limit", "This can't be served now."), limit);

export function failureProblem(reason: FailureReason, cluster: string, limit?: AccountLimit): ProblemError {
  if (reason === "account-limit") return limitReached(limit);
  if (reason === "outcome-unknown") return withLimit(outcomeUnknown(), limit);
  const noLeader = `No leader of the cluster ${cluster} answered in time. Its status shows which nodes answer.`;
  const full = `The storage of the cluster ${cluster} has no room for this. Trim or delete logs.`;
  const older = "Some nodes don't run the new version yet, or don't answer, so their version is not known.";
  const problems: Record<typeof reason, readonly [ProblemName, string]> = {
    busy: ["too-many-requests", "The leader accepts no more of this tenant right now."],
    "too-many-requests": ["too-many-requests", "The node accepts no more requests of this tenant right now."],
    "too-many-readers": ["too-many-requests", "The nodes accept no more readers of this tenant right now."],
    "appends-limit": ["too-many-requests", "This tenant has reached its limit of appends a second."],
    "bytes-limit": ["quota-exceeded", "This would pass the tenant's limit of bytes. Trim or delete logs."],
    "logs-limit": ["quota-exceeded", "This tenant has reached its limit of logs. Delete some."],
    "storage-full": ["storage-full", full],
    "upgrade-in-progress": ["upgrade-in-progress", older],
    unreadable: ["unreadable", "The asked nodes can't find these records in their rows."],
    "archive-unavailable": [
      "archive-unavailable",
      "The records are in the archive, which can't be read now.",
    ],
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

/** The attempts of one call. */
export class Attempts {
  readonly #world: World;
  readonly #call: Call;
  readonly #cluster: string;
  #attempts = 0;
  #last: FailureReason = "not-leader";
  #mayHaveHappened: boolean;
  #limit: AccountLimit | undefined;
  #hasMetEmpty = false;
  #hasBootstrapped = false;
  #hasChecked = false;
  /** Whether these attempts are made because another call is slow. */
  readonly isHedge: boolean;

  constructor(world: World, call: Call, shard: string, isHedge = false) {
    this.isHedge = isHedge;
    this.#world = world;
    this.#call = call;
    this.#cluster = clusterNameOf(shard);
    this.#mayHaveHappened = call.mayHaveHappened === true;
  }

  get mayHaveHappened(): boolean {
    return this.#mayHaveHappened;
  }

  /** How long the next attempt may take, ms. Throws when the time is over. */
  attemptMs(mayRepeat: boolean, waitMs = 0): number {
    const leftMs = this.leftMs();
    if (leftMs <= 0) throw this.problem();
    if (!mayRepeat) return leftMs;
    return Math.min(leftMs, waitMs + Math.max((leftMs - waitMs) / 2, ATTEMPT_MS_MIN));
  }

  /** Notes why the last attempt failed. */
  note(reason: FailureReason, limit: AccountLimit | undefined): void {
    this.#limit ??= limit;
    this.#last = reason;
    if (reason === "no-such-cluster") this.#hasMetEmpty = true;
    if (reason === "outcome-unknown") this.#mayHaveHappened = true;
  }

  /**
   * Whether to check the shard's status. True only once, when as many attempts have failed as it has members,
   * and one of them was empty.
   */
  takeStatusCheck(members: number): boolean {
    if (!this.#hasMetEmpty || this.#attempts + 1 < members || this.#hasChecked) return false;
    this.#hasChecked = true;
    return true;
  }

  /**
   * Whether to set up the nodes instead of the next pause. True only once, when they belong to no shard yet.
   */
  takeBootstrap(): boolean {
    if (this.#last !== "no-such-cluster" || this.#hasBootstrapped) return false;
    this.#hasBootstrapped = true;
    this.#attempts++;
    return true;
  }

  /**
   * Waits between two attempts. If the first attempt's answer named another node (`isNamed`), there is no
   * wait.
   */
  async pause(isNamed: boolean): Promise<void> {
    this.#attempts++;
    if (isNamed && this.#attempts === 1) return;
    const backoffMs =
      Math.min(BACKOFF_MS_MAX, BACKOFF_STEP_MS * this.#attempts) * (0.5 + this.#world.random() / 2);
    await this.#world.sleep(Math.max(0, Math.min(backoffMs, this.leftMs())));
  }

  /** The problem that all attempts result in. `known` replaces the problem of the last failure. */
  problem(known?: ProblemError): ProblemError {
    if (this.#mayHaveHappened) return failureProblem("outcome-unknown", this.#cluster, this.#limit);
    if (this.#limit !== undefined) return limitReached(this.#limit);
    return known ?? failureProblem(this.#last, this.#cluster);
  }

  /** Milliseconds until the deadline; negative after it. */
  leftMs(): number {
    return this.#call.deadline - this.#world.now();
  }
}

/**
 * Whether a command that may have happened can be sent again. Two attempts must have the same effect as
 * one, although other commands may come in between. A second delete would delete a log that was created
 * since. A second append without a producer would append twice. A second write with a condition would be
 * refused because of the first write, so it could only end as `outcome-unknown`.
 *
 * Creating, trimming, closing, fencing, leasing and restoring can be repeated: the caller has no answer
 * yet, and still wants this state. If its client has given up and something newer has happened, the leader
 * refuses the command (`isOvertaken`).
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
      return command.expectedVersion === null && command.position === null && command.leaseMs !== 0;
    case "delete":
      return false;
  }
}

/** Whether another request would fail too: the node or its storage is full, or a limit is reached. */
export function isFinal({ reason, limit }: Failure): boolean {
  return limit !== undefined || finalReasons.has(reason);
}

const finalReasons: ReadonlySet<Failure["reason"]> = new Set([
  "busy",
  "storage-full",
  "appends-limit",
  "bytes-limit",
  "logs-limit",
  "too-many-requests",
  "too-many-readers",
]);

/** Stands for an answer that did not arrive. */
export const lostAnswer: Failure = { kind: "failure", reason: "outcome-unknown", leader: null };
