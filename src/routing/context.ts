import { type DoneOutcome, isRefused, type Refusal, type Refused } from "../core/log/outcome.ts";
import type { Settings } from "../core/log/settings.ts";
import type { Command } from "../core/log/types.ts";
import { type Index, type NodeId, toIndex } from "../core/raft/types.ts";
import type { ProblemError } from "../protocol/http/problem.ts";
import type { ResultOf } from "../protocol/transport/answers.ts";
import type {
  Description,
  Moved,
  NoLog,
  Query,
  QueryAnswer,
  QueryRequest,
  QueryResult,
} from "../protocol/transport/requests.ts";
import { reachingAll } from "./bootstrap.ts";
import { MembershipCache } from "./membership-cache.ts";
import { refusalProblem } from "./refusal.ts";
import { Router } from "./router.ts";
import { firstShard, type Shard } from "./shard.ts";
import { type Found, type LogQuery, Shards } from "./shards.ts";
import type { Call, World } from "./world.ts";

/** A request together with its shard. All of its calls to the cluster share one deadline. */
export interface RequestContext {
  readonly api: Api;
  readonly call: Call;
  readonly shard: Shard;
}

/** How long the check of a changed jurisdiction may take, ms. */
const CHECK_MS = 5_000;

/** The variable `TIMBERLINE_JURISDICTION`, as each isolate has used it so far. */
const jurisdictions = new WeakMap<Api, string>();

/**
 * The first shard, for a call. An isolate can outlive a change of `TIMBERLINE_JURISDICTION`. It then knows
 * other shards, and would go to their objects at once. So it asks the first nodes, which notice a wrong
 * jurisdiction. Throws the problem `misconfigured`.
 */
export async function firstShardFor(api: Api, { env, nodes }: Call): Promise<Shard> {
  const shard = firstShard(env);
  const { TIMBERLINE_JURISDICTION: jurisdiction = "" } = env;
  if (jurisdiction !== (jurisdictions.get(api) ?? jurisdiction)) {
    const asked = Promise.all(shard.members.map((member) => nodes.status(member)));
    await reachingAll(CHECK_MS, asked, "TIMBERLINE_JURISDICTION has changed, and can't be checked now.");
  }
  jurisdictions.set(api, jurisdiction);
  return shard;
}

/** The time until a call's deadline, ms. */
export const leftMs = ({ api, call }: Pick<RequestContext, "api" | "call">): number =>
  call.deadline - api.world.now();

/**
 * What all requests of one isolate share. It is kept by the names of shards, so a new `TIMBERLINE_CLUSTER`
 * inherits none of it.
 */
export interface Api {
  readonly world: World;
  readonly router: Router;
  readonly shards: Shards;
  readonly membership: MembershipCache;
}

export function createApi(world: World): Api {
  const membership = new MembershipCache();
  const router = new Router(world, membership);
  return { world, router, shards: new Shards(router, membership), membership };
}

/** The parameters of every read, see `consistencyQuery`. */
export interface Consistency {
  readonly timeout_ms: number;
  readonly consistency: QueryRequest["consistency"];
  readonly min_index: number;
}

export type Freshness = Omit<Consistency, "timeout_ms">;

/** The consistency that sees every write that was acknowledged before. */
export const newest = { consistency: "linearizable", min_index: 0 } as const;

/** The consistency of any node that has committed this index. Such a node need not ask the leader. */
export const notOlderThan = (index: number): Freshness => ({ consistency: "local", min_index: index });

/** Asks about one log, without a wait. Throws the problems of `Router.query`. */
export function ask<Q extends LogQuery>(
  { api, call, shard }: RequestContext,
  query: Q,
  fresh: Freshness,
): Promise<Found<Q>> {
  const request = requestOf(query, fresh);
  return api.shards.query(call, shard, query.name, () => request);
}

/**
 * Asks the context's shard about all its logs. The other shards of the cluster need `inEachShard`. Throws as
 * `ask`.
 */
export function askShard<Q extends Exclude<Query, LogQuery>>(
  { api, call, shard }: RequestContext,
  query: Q,
  fresh: Freshness,
): Promise<QueryAnswer<ResultOf<Q>> & { readonly node: NodeId }> {
  const request = requestOf(query, fresh);
  return api.router.query(call, shard, () => request);
}

export const requestOf = <Q extends Query>(
  query: Q,
  { consistency, min_index }: Freshness,
): QueryRequest<Q> => ({
  kind: "query",
  query,
  consistency,
  minIndex: toIndex(min_index),
});

/**
 * Does some work in each shard of a cluster, all at once. The results are in the order of the shards. `work`
 * must ask a node of its shard, whose answer names the shards that have split off. Then the work is done in
 * those too. So no split can hide a log, but the results of two shards may have the same log.
 */
export function inEachShard<T>(
  ctx: RequestContext,
  work: (shard: RequestContext) => Promise<T>,
): Promise<readonly T[]> {
  const { membership } = ctx.api;
  const known = (): readonly Shard[] => membership.shards(ctx.shard) ?? [ctx.shard];
  return inEach(
    () => known().map(({ name }) => name),
    (name) => work({ ...ctx, shard: known().find((shard) => shard.name === name) ?? ctx.shard }),
  );
}

/** As `inEachShard`, for any keys of shards. `known` gives those that are known so far. */
async function inEach<Key, T>(
  known: () => readonly Key[],
  work: (shard: Key) => Promise<T>,
): Promise<readonly T[]> {
  const results = new Map<Key, T>();
  for (;;) {
    const shards = known();
    const left = shards.filter((shard) => !results.has(shard));
    if (left.length === 0) return shards.map((shard) => results.get(shard) as T);
    await Promise.all(left.map(async (shard) => results.set(shard, await work(shard))));
  }
}

/**
 * The result of a query, if its log exists. Throws the problems `log-not-found` and `log-gone`, and in a node
 * `moved`.
 */
export function found<R extends QueryResult>({ result }: QueryAnswer<R | NoLog | Moved>, log: string): R {
  if (!isNoLog(result)) return result;
  throw refusalProblem(
    result.kind === "moved" ? { reason: "moved", slot: result.slot } : { reason: result.kind },
    log,
  );
}

function isNoLog(result: QueryResult): result is NoLog | Moved {
  return result.kind === "log-not-found" || result.kind === "log-gone" || result.kind === "moved";
}

/**
 * Sends a command to the leader of its log. Throws the problems of `Router.command`, and those of refusals.
 */
export async function execute<C extends Command>(
  { api, call, shard }: RequestContext,
  command: C,
  explain: (refusal: Refusal, log: string) => ProblemError = refusalProblem,
): Promise<DoneOutcome<C>> {
  const outcome = await api.shards.command(call, shard, command);
  if (!isRefused(outcome)) return outcome;
  const { refusal }: Refused = outcome;
  throw explain(refusal, command.name);
}

/**
 * Asks the leader whether a log has expired, if it can expire. Replicas do not know the leader's time, so
 * this happens at any consistency. `touch`: the log is being read, so its time to live begins again. Throws
 * the problems `log-not-found` and `log-gone`, and those of `Router.command`.
 */
export async function renew(
  ctx: RequestContext,
  name: string,
  { ttlS, expiresAt }: Settings,
  touch: boolean,
): Promise<void> {
  if (ttlS === null && expiresAt === null) return;
  await execute(ctx, { kind: "renew", name, touch });
}

/**
 * Limits a reader's `waitMs` to half of the log's time to live. So a reader that asks again at once keeps the
 * log alive.
 */
export function waitWithin({ ttlS }: Settings, waitMs: number): number {
  return ttlS === null ? waitMs : Math.min(waitMs, ttlS * 500);
}

/**
 * How many times one request may renew a log. Each renewal is a write. Without this limit, one request for a
 * log with a short time to live could cause very many writes.
 */
export const RENEWALS_MAX = 8;

/**
 * How long a request that would last `ms` may follow a log, ms. It ends soon after its last renewal, so that
 * its reader has most of the time to live to ask again.
 */
export const lastsWithin = (settings: Settings, ms: number): number =>
  Math.min(ms, Math.round((RENEWALS_MAX - 0.8) * waitWithin(settings, ms)));

/**
 * Describes a log that has not expired, as of a committed index. `touch`: this counts as a read. Throws the
 * problems `log-not-found` and `log-gone`, those of a query, and for a log that can expire those of a
 * command.
 */
export async function fetchDescription(
  ctx: RequestContext,
  name: string,
  options: Freshness,
  touch: boolean,
): Promise<{ readonly log: Description; readonly index: Index }> {
  const answer = await ask(ctx, { kind: "describe", name }, options);
  const log = found(answer, name);
  await renew(ctx, name, log.state, touch);
  return { log, index: answer.index };
}
