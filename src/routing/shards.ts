// Finds the shard that holds a log (decision 24).
//
// A log's name hashes to a slot, and each shard owns a range of slots. Forks are the exception: a fork shares
// records with its source, so it must live in the source's shard. The shard that owns the fork's name then
// stores an alias, which points to the source's slot.
//
// What the isolate remembers about splits and aliases is only a cache. A node refuses requests for the logs
// of other shards, so a stale entry costs a redirect, and nothing more.

import { ALIASES_LOG, systemLogs } from "../log/limits.ts";
import {
  isRefused,
  type Outcome,
  type OutcomeOf,
  type Refusal,
  type RefusedOutcome,
} from "../log/outcome.ts";
import { aliasCommand, clusterNameOf, firstSlotOf, SHARDS_MAX, slotOf, slotOfLog } from "../log/slot.ts";
import { createCommand, forkSourceOf } from "../log/state.ts";
import type { Command } from "../log/types.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import { type DoneAnswer, isMissingLogPage, type ResultOf } from "../protocol/transport/answers.ts";
import { isRepeatable, type LayerRequest } from "../protocol/transport/layer.ts";
import type {
  Answer,
  CommandRequest,
  MovedResult,
  Query,
  QueryAnswer,
  QueryRequest,
  QueryResult,
} from "../protocol/transport/requests.ts";
import { type NodeId, toIndex } from "../raft/types.ts";
import { canRepeat, isShardLost } from "./attempts.ts";
import type { MembershipCache } from "./membership-cache.ts";
import type { Router } from "./router.ts";
import type { Shard } from "./shard.ts";
import type { RequestScope } from "./world.ts";

/** A query about one log. */
export type LogQuery = Extract<Query, { readonly name: string }>;

/** The answer of the log's own shard, with that shard and the node that gave it. */
export interface LocatedAnswer<Q extends LogQuery>
  extends QueryAnswer<Exclude<ResultOf<Q>, MovedResult>>,
    LogLocation {
  readonly node: NodeId;
}

/** Where a log lives, as far as this isolate knows. */
export interface LogLocation {
  readonly shard: Shard;
  /** The slot that the name's alias points to, or null if no alias is known. */
  readonly alias: number | null;
}

interface Routed<A> {
  readonly answer: A;
  readonly location: LogLocation;
}

/** The size of a page's data, which the request may hold in memory while it waits for another RPC. */
function recordBytesIn(result: QueryResult): number {
  if (result.kind !== "page" && result.kind !== "exported") return 0;
  const ofSnapshot = result.kind === "page" ? (result.snapshot?.value.length ?? 0) : 0;
  return result.batches.reduce((sum, { records }) => sum + records.length, ofSnapshot);
}

/** The capacity of the alias cache. When the cache is full, it is cleared. */
const ALIASES_MAX = 10_000;

/** A bound on redirects. Each shard can cause two: one for an unknown split, and one for an alias. */
const HOPS_MAX = 2 * SHARDS_MAX + 1;

/** Sends each request to the shard that holds its log, and follows redirects. */
export class Shards {
  readonly #router: Router;
  readonly #membership: MembershipCache;
  /** The slot of each known alias, keyed by cluster and log. After a split, one may lead to another. */
  readonly #aliases = new Map<string, number>();

  constructor(router: Router, membership: MembershipCache) {
    this.#router = router;
    this.#membership = membership;
  }

  /**
   * Sends a command to the leader of its log's shard. A new fork is created in the shard of its source.
   * Throws the problems of `Router.command`, except `moved`.
   */
  async command<C extends Command>(scope: RequestScope, cluster: Shard, command: C): Promise<OutcomeOf<C>> {
    const source = forkSourceOf(command);
    if (source !== undefined) return this.#fork(scope, cluster, command, source);
    return (await this.#send(scope, cluster, command)).answer;
  }

  #send<C extends Command>(scope: RequestScope, cluster: Shard, command: C): Promise<Routed<OutcomeOf<C>>> {
    const send = (at: RequestScope, shard: Shard) => this.#router.command(at, shard, command);
    return this.#toShard(scope, cluster, command.name, send, canRepeat(command));
  }

  /** Sends a call, or a request to the layer, to the leader of the log `name`. Throws as `command`. */
  async toLeader<R extends CommandRequest | LayerRequest>(
    scope: RequestScope,
    cluster: Shard,
    name: string,
    request: R,
  ): Promise<DoneAnswer<R>> {
    const send = (at: RequestScope, shard: Shard) => this.#router.toLeader(at, shard, request);
    const mayRepeat = request.kind === "command" ? canRepeat(request.command) : isRepeatable(request);
    return (await this.#toShard(scope, cluster, name, send, mayRepeat)).answer;
  }

  /**
   * Asks a node of the log's shard. `build` creates the request for each attempt. Throws the problems of
   * `Router.query`, except `moved`.
   */
  async query<Q extends LogQuery>(
    scope: RequestScope,
    cluster: Shard,
    name: string,
    build: () => QueryRequest<Q>,
  ): Promise<LocatedAnswer<Q>> {
    const send = (at: RequestScope, shard: Shard) => this.#router.query(at, shard, build);
    const { answer, location } = await this.#toShard<QueryAnswer>(scope, cluster, name, send);
    const { kind }: QueryResult = answer.result;
    if ((kind === "log-not-found" || isMissingLogPage(answer.result)) && this.#mayLackAlias(cluster, build()))
      return this.query(scope, cluster, name, () => ({ ...build(), consistency: "linearizable" }));
    scope.workingSet?.add(recordBytesIn(answer.result));
    return Object.assign(answer, location) as LocatedAnswer<Q>;
  }

  /**
   * Calls `send` with the log's shard, and again whenever a split or an alias shows that the log is
   * elsewhere. `mayRepeat` says whether that is also safe after an unknown outcome (see `canRepeat`).
   */
  async #toShard<A extends Outcome | Answer>(
    first: RequestScope,
    cluster: Shard,
    name: string,
    send: (scope: RequestScope, shard: Shard) => Promise<A>,
    mayRepeat = false,
  ): Promise<Routed<A>> {
    let scope = first;
    for (let hops = 0; hops < HOPS_MAX; hops += 1) {
      const location = this.locate(cluster, name);
      const { shard, alias } = location;
      try {
        const at = alias === null ? scope : { ...scope, header: { ...scope.header, slot: alias } };
        const answer = await send(at, shard);
        const slot = aliasIn(answer);
        if (slot === null) return { answer, location };
        this.learn(cluster, name, slot);
      } catch (error) {
        // The refusal came with the shard's splits and the number of shards, so `locate` now knows better.
        if (isProblem(error, "moved")) continue;
        if (this.locate(cluster, name).shard.name === shard.name) throw error;
        // The shard is lost, but its bootstrap record has revealed other shards, and the log is in one of
        // them.
        if (isShardLost(error)) continue;
        if (!mayRepeat || !isProblem(error, "outcome-unknown")) throw error;
        // The command may have run just before a split. The new shard has taken over the log's whole state,
        // so it can recognize a duplicate. But we must not forget that the first attempt is in doubt.
        scope = { ...scope, mayHaveHappened: true };
      }
    }
    throw new Error(`no shard has answered for ${name} after ${HOPS_MAX} calls`);
  }

  /**
   * Returns the best guess of where a log lives. The guess can change at any `await`, because the alias cache
   * may be cleared. Each shard has its own system logs, so those resolve to the given shard.
   */
  locate(cluster: Shard, name: string): LogLocation {
    const shards = this.#membership.shards(cluster);
    if (shards === null || systemLogs.includes(name)) return { shard: cluster, alias: null };
    const alias = this.#aliases.size === 0 ? null : (this.#aliases.get(keyOf(cluster, name)) ?? null);
    const isAlone = shards.length === 1 && shards[0]?.name === cluster.name;
    return { shard: isAlone ? cluster : shardAt(shards, alias ?? slotOf(name)), alias };
  }

  /** Notes an alias that a shard has reported. */
  learn(cluster: Shard, name: string, slot: number): void {
    if (this.#aliases.size >= ALIASES_MAX) this.#aliases.clear();
    this.#aliases.set(keyOf(cluster, name), slot);
  }

  /**
   * Whether a local read may have missed a log only because its node lags. Suppose that a client creates a
   * fork, and reads it with the `minIndex` that it got back. That index belongs to the fork's shard. A
   * follower in the name's shard may be past it without having the alias yet, and would report no such log.
   */
  #mayLackAlias(cluster: Shard, { consistency, minIndex }: QueryRequest): boolean {
    return consistency === "local" && minIndex > 0 && this.#membership.hasSeveral(cluster);
  }

  /**
   * Creates a fork, whose name and source may belong to different shards:
   *
   * 1. Send the command to the name's shard. If the source is elsewhere, it answers `source-not-found`.
   * 2. Look up the source, and write an alias from the name to the source's slot.
   * 3. Send the command again. This time it follows the alias.
   *
   * A split can separate the name from the source between these steps, in which case they are repeated.
   */
  async #fork<C extends Command>(
    scope: RequestScope,
    cluster: Shard,
    command: C,
    source: string,
  ): Promise<OutcomeOf<C>> {
    for (let known: readonly Shard[] | null = null, slot = 0; ; ) {
      const { answer: outcome, location } = await this.#send(scope, cluster, command);
      if (refusalIn(outcome)?.reason !== "source-not-found" || !this.#membership.hasSeveral(cluster))
        return outcome;
      // No split has interfered since the last round, so another round would end the same way.
      if (known === this.#membership.shards(cluster))
        return location.shard.name === this.#shardAt(cluster, slot).name ? outcome : refused("name-taken");
      known = this.#membership.shards(cluster);
      const query = { kind: "describe", name: source } as const;
      const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
      const { result } = await this.query(scope, cluster, source, () => request);
      if (result.kind !== "description")
        return refused(result.kind === "log-gone" ? "source-gone" : "source-not-found");
      slot = slotOfLog(result);
      const refusal = await this.#writeAlias(scope, cluster, command, slot);
      if (refusal !== null) return { kind: "refused", refusal };
    }
  }

  /**
   * Writes an alias from the fork's name to `slot`, and returns a refusal if the fork can't be created. A
   * name that was used before, or already has an alias, is left alone and gives null: the next attempt of the
   * fork will show where it leads.
   */
  async #writeAlias(
    scope: RequestScope,
    cluster: Shard,
    fork: Command,
    slot: number,
  ): Promise<Refusal | null> {
    const { name } = fork;
    const home = this.#shardAt(cluster, slotOf(name));
    if (home === this.#shardAt(cluster, slot)) return null;
    try {
      const foreseen = await this.#dryRun(scope, cluster, fork, slot);
      if (foreseen !== null) return foreseen;
      // The alias log is shared, so it is created outside any tenant's limits, and without the start time by
      // which commands overtake each other.
      await this.#router.command({ ...scope, header: {}, beganAt: null }, home, createCommand(ALIASES_LOG));
      const refusal = refusalIn(await this.#router.command(scope, home, aliasCommand(name, slot)));
      if (refusal === null) this.learn(cluster, name, slot);
      return refusal?.reason === "moved" || refusal?.reason === "name-taken" ? null : refusal;
    } catch (error) {
      if (isProblem(error, "moved")) return null;
      throw error;
    }
  }

  /**
   * Returns the reason why the shard of `slot` would refuse the fork, or null if it would accept it. We ask
   * first because an alias is never removed, so a refused fork would leave one behind for good.
   */
  async #dryRun(scope: RequestScope, cluster: Shard, fork: Command, slot: number): Promise<Refusal | null> {
    // A restore needs no dry run. If it fails it will be run again, and will need the alias then.
    if (fork.kind !== "create") return null;
    const there = { ...scope, header: { ...scope.header, slot } };
    const outcome = await this.#router.command(there, this.#shardAt(cluster, slot), {
      ...fork,
      isDryRun: true,
    });
    const refusal = refusalIn(outcome);
    return refusal?.reason === "moved" ? null : refusal;
  }

  #shardAt(cluster: Shard, slot: number): Shard {
    return shardAt(this.#membership.shards(cluster) ?? [], slot);
  }
}

const keyOf = (cluster: Shard, name: string): string => `${clusterNameOf(cluster.name)} ${name}`;

const refused = (reason: "name-taken" | "source-gone" | "source-not-found"): RefusedOutcome => ({
  kind: "refused",
  refusal: { reason },
});

/** Returns the shard that owns a slot. */
function shardAt(shards: readonly Shard[], slot: number): Shard {
  const shard = shards.findLast(({ name }) => firstSlotOf(name) <= slot);
  if (shard === undefined) throw new Error(`no shard has the slot ${slot}`);
  return shard;
}

const isProblem = (error: unknown, kind: ProblemError["kind"]): boolean =>
  error instanceof ProblemError && error.kind === kind;

const refusalIn = (outcome: Outcome): Refusal | null => (isRefused(outcome) ? outcome.refusal : null);

/** The slot of an alias, if the answer names one. */
function aliasIn(answer: Outcome | Answer): number | null {
  if (answer.kind === "result") return answer.result.kind === "moved" ? answer.result.slot : null;
  if (answer.kind === "outcome") return aliasIn(answer.outcome);
  return "refusal" in answer && answer.refusal.reason === "moved" ? answer.refusal.slot : null;
}
