import { ALIASES_LOG, systemLogs } from "../core/log/limits.ts";
import { isRefused, type Outcome, type OutcomeOf, type Refusal, type Refused } from "../core/log/outcome.ts";
import { aliasCommand, clusterNameOf, firstSlotOf, SHARDS_MAX, slotOf, slotOfLog } from "../core/log/slot.ts";
import { createCommand, sourceOf } from "../core/log/state.ts";
import type { Command } from "../core/log/types.ts";
import { type NodeId, toIndex } from "../core/raft/types.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import { isMissing, type ResultOf } from "../protocol/transport/answers.ts";
import type { Moved, Query, QueryAnswer, QueryRequest, QueryResult } from "../protocol/transport/requests.ts";
import { canRepeat, isShardLost } from "./attempts.ts";
import type { MembershipCache } from "./membership-cache.ts";
import type { Router } from "./router.ts";
import type { Shard } from "./shard.ts";
import type { Call } from "./world.ts";

/** A query about one log. */
export type LogQuery = Extract<Query, { readonly name: string }>;

/** The answer of the log's own shard, with that shard and the node that gave it. */
export interface Found<Q extends LogQuery> extends QueryAnswer<Exclude<ResultOf<Q>, Moved>>, LogLocation {
  readonly node: NodeId;
}

/** Where the logs of a name are, as far as this isolate knows. */
export interface LogLocation {
  readonly shard: Shard;
  /** The slot that an alias has named. Null: the name's own slot counts. */
  readonly alias: number | null;
}

interface Routed<A> {
  readonly answer: A;
  readonly location: LogLocation;
}

/** The stored bytes of a page. Its request may keep them while it waits for another call. */
function recordBytesIn(result: QueryResult): number {
  if (result.kind !== "page" && result.kind !== "exported") return 0;
  const ofSnapshot = result.kind === "page" ? (result.snapshot?.value.length ?? 0) : 0;
  return result.batches.reduce((sum, { records }) => sum + records.length, ofSnapshot);
}

/** The most aliases that are remembered. If there are more, all are forgotten. */
const ALIASES_MAX = 10_000;

/**
 * The most times that a request is redirected. Each shard can name a split that the isolate did not know, and
 * an alias.
 */
const HOPS_MAX = 2 * SHARDS_MAX + 1;

/**
 * Sends the requests about a log to the shard that holds it (decision 24). That is the shard with the slot of
 * the log's name, unless that shard has an alias for the name. What this class remembers only saves calls: a
 * node refuses the logs of other shards.
 */
export class Shards {
  readonly #router: Router;
  readonly #membership: MembershipCache;
  /**
   * The slots of aliases, by the names of cluster and log. After a split an alias may lead to another one.
   */
  readonly #aliases = new Map<string, number>();

  constructor(router: Router, membership: MembershipCache) {
    this.#router = router;
    this.#membership = membership;
  }

  /**
   * Sends a command to the leader of its log's shard. A new fork is made in the shard of its source. Throws
   * as `Router.command`, but never `moved`.
   */
  async command<C extends Command>(call: Call, cluster: Shard, command: C): Promise<OutcomeOf<C>> {
    const source = sourceOf(command);
    if (source !== undefined) return this.#fork(call, cluster, command, source);
    return (await this.#send(call, cluster, command)).answer;
  }

  #send<C extends Command>(call: Call, cluster: Shard, command: C): Promise<Routed<OutcomeOf<C>>> {
    const send = (at: Call, shard: Shard) => this.#router.command(at, shard, command);
    return this.#toShard(call, cluster, command.name, send, canRepeat(command));
  }

  /**
   * Asks a node of the log's shard. `build` makes the request of each attempt. Throws as `Router.query`, but
   * never `moved`.
   */
  async query<Q extends LogQuery>(
    call: Call,
    cluster: Shard,
    name: string,
    build: () => QueryRequest<Q>,
  ): Promise<Found<Q>> {
    const send = (at: Call, shard: Shard) => this.#router.query(at, shard, build);
    const { answer, location } = await this.#toShard<QueryAnswer>(call, cluster, name, send);
    const { kind }: QueryResult = answer.result;
    if ((kind === "log-not-found" || isMissing(answer.result)) && this.#mayLackAlias(cluster, build()))
      return this.query(call, cluster, name, () => ({ ...build(), consistency: "linearizable" }));
    call.workingSet?.add(recordBytesIn(answer.result));
    return Object.assign(answer, location) as Found<Q>;
  }

  /**
   * Which shard. It loops only because the log has turned out to be in another shard, after a split or by an
   * alias. `send` finds the node. `isRepeatable`: see `canRepeat`.
   */
  async #toShard<A extends Outcome | QueryAnswer>(
    first: Call,
    cluster: Shard,
    name: string,
    send: (call: Call, shard: Shard) => Promise<A>,
    isRepeatable = false,
  ): Promise<Routed<A>> {
    let call = first;
    for (let hops = 0; hops < HOPS_MAX; hops += 1) {
      const location = this.locate(cluster, name);
      const { shard, alias } = location;
      try {
        const at = alias === null ? call : { ...call, header: { ...call.header, slot: alias } };
        const answer = await send(at, shard);
        const slot = aliasIn(answer);
        if (slot === null) return { answer, location };
        this.learn(cluster, name, slot);
      } catch (error) {
        // The shard that refused has named its splits. A new isolate also learns so how many shards there
        // are.
        if (isProblem(error, "moved")) continue;
        if (this.locate(cluster, name).shard.name === shard.name) throw error;
        // The bootstrap record of a lost first shard has told how many shards there are.
        if (isShardLost(error)) continue;
        if (!isRepeatable || !isProblem(error, "outcome-unknown")) throw error;
        // The shard that has the log now has all that is left of it, so it can tell a duplicate.
        call = { ...call, mayHaveHappened: true };
      }
    }
    throw new Error(`no shard has answered for ${name} after ${HOPS_MAX} calls`);
  }

  /**
   * The location of a name. Aliases can be forgotten at any `await`, so this is only a hint. A system log is
   * in the given shard.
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
   * Whether a node may not know an alias that the reader has made. The reader's `minIndex` is then from the
   * fork's shard.
   */
  #mayLackAlias(cluster: Shard, { consistency, minIndex }: QueryRequest): boolean {
    return consistency === "local" && minIndex > 0 && this.#membership.hasSeveral(cluster);
  }

  /**
   * Makes a fork. A shard says `source-not-found` also if another shard has the source. Then the name gets an
   * alias if it can, and the command is sent again. So each round of this loop is a step of that protocol,
   * and `#toShard` still finds the shard.
   */
  async #fork<C extends Command>(
    call: Call,
    cluster: Shard,
    command: C,
    source: string,
  ): Promise<OutcomeOf<C>> {
    for (let known: readonly Shard[] | null = null, slot = 0; ; ) {
      const { answer: outcome, location } = await this.#send(call, cluster, command);
      if (refusalIn(outcome)?.reason !== "source-not-found" || !this.#membership.hasSeveral(cluster))
        return outcome;
      // If the shards are still the same after an attempt, no split has come between the name and its source.
      if (known === this.#membership.shards(cluster))
        return location.shard.name === this.#shardAt(cluster, slot).name ? outcome : refused("name-taken");
      known = this.#membership.shards(cluster);
      const query = { kind: "describe", name: source } as const;
      const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
      const { result } = await this.query(call, cluster, source, () => request);
      if (result.kind !== "description")
        return refused(result.kind === "log-gone" ? "source-gone" : "source-not-found");
      slot = slotOfLog(result);
      const refusal = await this.#writeAlias(call, cluster, command, slot);
      if (refusal !== null) return { kind: "refused", refusal };
    }
  }

  /**
   * Lets a name lead to a slot of another shard, unless the name was used or has an alias. The next attempt
   * of the fork shows where the name leads. Returns any other refusal.
   */
  async #writeAlias(call: Call, cluster: Shard, fork: Command, slot: number): Promise<Refusal | null> {
    const { name } = fork;
    const home = this.#shardAt(cluster, slotOf(name));
    if (home === this.#shardAt(cluster, slot)) return null;
    try {
      const foreseen = await this.#dryRun(call, cluster, fork, slot);
      if (foreseen !== null) return foreseen;
      // The log of the aliases counts towards no tenant's limits, and its creation overtakes no command.
      await this.#router.command({ ...call, header: {}, beganAt: null }, home, createCommand(ALIASES_LOG));
      const refusal = refusalIn(await this.#router.command(call, home, aliasCommand(name, slot)));
      if (refusal === null) this.learn(cluster, name, slot);
      return refusal?.reason === "moved" || refusal?.reason === "name-taken" ? null : refusal;
    } catch (error) {
      if (isProblem(error, "moved")) return null;
      throw error;
    }
  }

  /**
   * Why the shard of `slot` would refuse a new fork; null: it would not. An alias is never removed, so this
   * is asked first.
   */
  async #dryRun(call: Call, cluster: Shard, fork: Command, slot: number): Promise<Refusal | null> {
    // A restore that fails is run again, and then needs its alias.
    if (fork.kind !== "create") return null;
    const there = { ...call, header: { ...call.header, slot } };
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

const refused = (reason: "name-taken" | "source-gone" | "source-not-found"): Refused => ({
  kind: "refused",
  refusal: { reason },
});

/** The shard that has a slot. */
function shardAt(shards: readonly Shard[], slot: number): Shard {
  const shard = shards.findLast(({ name }) => firstSlotOf(name) <= slot);
  if (shard === undefined) throw new Error(`no shard has the slot ${slot}`);
  return shard;
}

const isProblem = (error: unknown, kind: ProblemError["kind"]): boolean =>
  error instanceof ProblemError && error.kind === kind;

const refusalIn = (outcome: Outcome): Refusal | null => (isRefused(outcome) ? outcome.refusal : null);

/** The slot of an alias, if the answer names one. */
function aliasIn(answer: Outcome | QueryAnswer): number | null {
  if (answer.kind === "result") return answer.result.kind === "moved" ? answer.result.slot : null;
  const refusal = refusalIn(answer);
  return refusal?.reason === "moved" ? refusal.slot : null;
}
