// `/readyz` and `/alertz`. Anyone may call them, so they give no details, and each isolate caches their
// results. Like the status, they don't wake a healthy cluster.

import type { VerdictKind } from "../../../client/verdict.ts";
import { awaitWithTimeout } from "../../../isolate/time.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { reachedByMajority } from "../../../raft/progress.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { Api, RequestContext } from "../../../routing/context.ts";
import type { ShardStatus } from "../../../routing/shard-status.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";
import { statusOfCluster, withSlowNodeGrace } from "../cluster/cluster-status.ts";
import { fetchBackupStatus, isNewCluster, publicStatus } from "../cluster/status.ts";
import type { LayerStatus } from "../layer-api.ts";

/** How long a probe waits for a majority before it fails. That majority may be slow, or have to start. */
const STATUS_MS = 8_000;
/** The same for a look that another one will follow. */
const EARLY_STATUS_MS = 2_000;

/** `/alertz` looks again for this long before it reports an outage. An election is over by then. */
const CONFIRM_MS = 6_000;
const CONFIRM_PAUSE_MS = 1_000;

/**
 * `/alertz` fails after this long, by when its last look has had its full time. Suppose that the nodes of a
 * sleeping shard keep crashing. Each look then overruns its time, because it retries after a reset and wakes
 * the shard. The monitor would give up before it got its answer.
 */
const ALERT_MS_MAX = CONFIRM_MS + EARLY_STATUS_MS + CONFIRM_PAUSE_MS + STATUS_MS;

/** How often a caller looks whether another caller's check has ended. */
const POLL_MS = 100;

/** A check that takes longer has died with its request. */
const CHECK_MS_MAX = 20_000;

/** While a check is running, a result that has expired less than this long ago is good enough. */
const STALE_MS_MAX = 3_000;

/** Runs one check at a time for each app, and caches its result. */
class Probe<Result> {
  readonly #states = new WeakMap<Api, { last?: { result: Result; until: number }; busyUntil: number }>();
  readonly #keptMs: (result: Result) => number;

  constructor(keptMs: (result: Result) => number) {
    this.#keptMs = keptMs;
  }

  async get(api: Api, check: () => Promise<Result>): Promise<Result> {
    const { world } = api;
    const state = this.#states.get(api) ?? { busyUntil: 0 };
    this.#states.set(api, state);
    const askedAt = world.now();
    for (;;) {
      const isBusy = world.now() < state.busyUntil;
      if (state.last && askedAt < state.last.until + (isBusy ? STALE_MS_MAX : 0)) return state.last.result;
      if (!isBusy) break;
      // Callers can't share a promise. It would never settle if the request that made it were cancelled.
      await world.sleep(POLL_MS);
    }
    state.busyUntil = world.now() + CHECK_MS_MAX;
    try {
      const result = await check();
      state.last = { result, until: world.now() + this.#keptMs(result) };
      return result;
    } finally {
      state.busyUntil = 0;
    }
  }
}

const healthOutput = z
  .object({ status: z.string() })
  .meta({ ...z.openApiName("Health"), example: { status: "ready" } });

type Readiness = "ready" | "leaderless" | "refusing";

const readiness = new Probe<Readiness>((result) => (result === "leaderless" ? 100 : 1_000));

/** `GET /readyz`. */
export const readyz = (layer: LayerStatus) =>
  route({
    summary: "Check that the cluster takes appends",
    description:
      "This route needs no token, wakes no healthy cluster and creates nothing. The cluster is ready once " +
      "it is bootstrapped, every shard has a leader, and no verdict has the level `down`. The result may " +
      "be a few seconds old.",
    responses: { 200: jsonResponseDoc("Every shard takes appends.", healthOutput) },
    async handle({ c, api, context }) {
      const result = await readiness.get(api, async () => readinessOf(layer, await context(STATUS_MS)));
      if (result === "leaderless") throw new ProblemError("no-leader", "The cluster is not ready.");
      if (result === "refusing") throw new ProblemError("unavailable", "The cluster takes no appends now.");
      return c.json({ status: "ready" });
    },
  });

async function readinessOf(layer: LayerStatus, ctx: RequestContext): Promise<Readiness> {
  const reports = await statusOfCluster(withSlowNodeGrace(ctx));
  if (!reports.every(({ status }) => hasLeader(status))) return "leaderless";
  return publicStatus(layer, ctx, reports).verdicts.some(({ level }) => level === "down")
    ? "refusing"
    : "ready";
}

/**
 * Whether a majority follows the leader. A leader that has lost its majority reports itself as leader for an
 * election timeout.
 */
function hasLeader({ leader, configuration, found }: ShardStatus): boolean {
  if (leader === null || configuration === null) return false;
  const follows = (id: NodeId): boolean => {
    const status = found.get(id);
    return typeof status === "object" && status.currentTerm === leader.currentTerm;
  };
  return reachedByMajority(configuration, (id) => Number(follows(id))) === 1;
}

/** Longer than the ten seconds after which an idle object leaves memory. */
const alerting = new Probe<boolean>(() => 15_000);

/** `GET /alertz`. */
export const alertz = (layer: LayerStatus) =>
  route({
    summary: "Check whether an operator must act",
    description:
      "This route is for an uptime monitor. It fails with 503 `unavailable` while a verdict has " +
      "`must_act`, but not during an election, or for a fault that the cluster copes with. It needs no " +
      "token, gives no details, and does not wake a healthy cluster. The result may be 20 seconds old, " +
      "and may take 17 seconds during an outage.",
    responses: { 200: jsonResponseDoc("Nothing needs an operator.", healthOutput) },
    async handle({ c, api, context }) {
      const late = () => new Error("the nodes took too long");
      const check = () =>
        awaitWithTimeout(ALERT_MS_MAX, needsOperator(layer, api, context), late).catch((error: unknown) => {
          console.error("the cluster can't be checked:", error);
          return true;
        });
      if (await alerting.get(api, check))
        throw new ProblemError("unavailable", "The cluster needs an operator. Run `timberline status`.");
      return c.json({ status: "ok" });
    },
  });

/** One look can find these in any deployment or election, or because an RPC was lost. */
const fleeting: readonly VerdictKind[] = ["no-leader", "no-majority"];

async function needsOperator(
  layer: LayerStatus,
  api: Api,
  context: (ms: number) => Promise<RequestContext>,
): Promise<boolean> {
  const until = api.world.now() + CONFIRM_MS;
  // The shards that were down at every look. Suppose that a sick region has the leaders of many idle shards.
  // Almost every look then misses one of them, but each time another.
  let down: readonly (string | undefined)[] | undefined;
  for (;;) {
    const isLast = api.world.now() >= until;
    const ctx = withSlowNodeGrace(await context(isLast ? STATUS_MS : EARLY_STATUS_MS));
    const [reports, backup] = await Promise.all([statusOfCluster(ctx), fetchBackupStatus(ctx)]);
    if (isNewCluster(reports)) return false;
    const urgent = publicStatus(layer, ctx, reports, backup).verdicts.filter(({ mustAct }) => mustAct);
    if (urgent.some(({ kind }) => !fleeting.includes(kind))) return true;
    down = urgent.map(({ shard }) => shard).filter((shard) => down?.includes(shard) ?? true);
    if (down.length === 0 || isLast) return down.length > 0;
    await api.world.sleep(CONFIRM_PAUSE_MS);
  }
}
