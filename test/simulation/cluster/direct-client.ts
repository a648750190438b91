import type { OutcomeOf } from "../../../src/log/outcome.ts";
import type { Command } from "../../../src/log/types.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import type { Region } from "../../../src/protocol/platform/regions.ts";
import { locations } from "../../../src/protocol/platform/regions.ts";
import {
  createApi,
  type Freshness,
  inEachShard,
  linearizableRead,
  queryLog,
  queryShard,
  type RequestContext,
} from "../../../src/routing/context.ts";
import { isolateWorld, objectNodes } from "../../../src/routing/isolate.ts";
import { shardInRegions } from "../../../src/routing/shard.ts";
import type { LocatedAnswer, LogQuery } from "../../../src/routing/shards.ts";
import type { RequestScope } from "../../../src/routing/world.ts";
import { Finding } from "../checks/finding.ts";
import { SimulatedWorker } from "../platform/worker.ts";
import { listQuery } from "./answers.ts";
import type { Cluster } from "./cluster.ts";
import { regions } from "./plan.ts";
import type { ClusterWorld } from "./world.ts";

/** The problems that faults can cause. A client must never get another one, such as `moved`. */
const usual = ["no-leader", "outcome-unknown", "too-many-requests", "storage-full", "account-limit"];
const isUsual = ({ kind, message }: ProblemError): boolean =>
  usual.includes(kind) || (kind === "unavailable" && message.includes("archive"));

/** The prefix of the logs that only direct clients write. */
export const DIRECT_LOGS = "log-direct/";

/** An isolate of the Worker that sends commands straight to the routing. It knows only what nodes tell it. */
export class DirectClient {
  readonly #world: ClusterWorld;
  readonly #worker: SimulatedWorker;
  readonly #api = createApi(isolateWorld);
  readonly #fixed: Partial<RequestScope>;

  /** `fixed` replaces what each call would draw. */
  constructor(
    cluster: Cluster,
    region: Region = cluster.world.random.pick(regions),
    fixed: Partial<RequestScope> = {},
  ) {
    this.#world = cluster.world;
    this.#worker = new SimulatedWorker(cluster, region);
    this.#fixed = fixed;
  }

  command<C extends Command>(command: C): Promise<OutcomeOf<C> | ProblemError> {
    return this.#attempt(({ api, scope, shard }) => api.shards.command(scope, shard, command));
  }

  query<Q extends LogQuery>(
    query: Q,
    fresh: Freshness = linearizableRead,
  ): Promise<LocatedAnswer<Q> | ProblemError> {
    return this.#attempt((ctx) => queryLog(ctx, query, fresh), "waitMs" in query ? query.waitMs : 0);
  }

  /** The names of the logs of all shards. */
  list(): Promise<readonly string[] | ProblemError> {
    return this.#attempt(async (ctx) => {
      const answers = await inEachShard(ctx, (shard) => queryShard(shard, listQuery, linearizableRead));
      return answers.flatMap(({ result }) => result.names);
    });
  }

  async #attempt<T>(work: (ctx: RequestContext) => Promise<T>, waitMs = 0): Promise<T | ProblemError> {
    const { random, plan, coverage, timeoutMs, healed } = this.#world;
    const scopeWith = (env: RequestScope["env"]): RequestScope => ({
      env,
      nodes: { ...objectNodes(env), prepare: refuseSetup },
      deadline: Date.now() + waitMs + timeoutMs * (healed ? 20 : random.between(1, 6)),
      beganAt: null,
      location: random.pick([null, locations[this.#worker.region]]),
      preferred: random.between(1, 4),
      ...this.#fixed,
    });
    const shard = shardInRegions("main", plan.regions, plan.shards);
    try {
      return await this.#worker.run((env) => work({ api: this.#api, scope: scopeWith(env), shard }));
    } catch (error) {
      if (error instanceof Finding) throw error;
      if (!(error instanceof ProblemError) || !isUsual(error))
        throw new Finding(
          "routing",
          `a client got ${error instanceof ProblemError ? error.kind : (error as Error).stack}`,
        );
      coverage.count(`client: ${error.kind}`);
      return error;
    }
  }
}

/** All nodes are set up before a Worker can know them. So an empty one has forgotten its votes. */
function refuseSetup(): never {
  throw new Finding("routing", "the Worker sets up a node");
}
