import { reportingSlow } from "../../../src/isolate/time.ts";
import type { OutcomeOf } from "../../../src/log/outcome.ts";
import type { Command } from "../../../src/log/types.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import { locations } from "../../../src/protocol/platform/regions.ts";
import { answerTo } from "../../../src/protocol/transport/answers.ts";
import type { Reply } from "../../../src/protocol/transport/requests.ts";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import {
  type Api,
  ask,
  askShard,
  createApi,
  type Freshness,
  inEachShard,
  newest,
  type RequestContext,
} from "../../../src/routing/context.ts";
import { shardOf } from "../../../src/routing/shard.ts";
import type { Found, LogQuery } from "../../../src/routing/shards.ts";
import type { Call, Nodes } from "../../../src/routing/world.ts";
import { Finding } from "../checks/finding.ts";
import { listQuery } from "./answers.ts";
import type { Network } from "./network.ts";
import type { SplitWorld } from "./world.ts";

/** The problems that faults can cause. A client must never get another one, such as `moved`. */
const usual = ["no-leader", "outcome-unknown", "too-many-requests", "storage-full"];
const isUsual = ({ kind, message }: ProblemError): boolean =>
  usual.includes(kind) || (kind === "unavailable" && message.includes("archive"));

/** An isolate of the Worker, with the production routing. It knows only what nodes have told it. */
export class Isolate {
  readonly #world: SplitWorld;
  readonly #api: Api;
  readonly #nodes: Nodes;
  readonly #fixed: Partial<Call>;

  /** `fixed` replaces what each call would draw. */
  constructor(world: SplitWorld, network: Network, fixed: Partial<Call> = {}) {
    this.#fixed = fixed;
    this.#world = world;
    this.#nodes = nodesOf(world, network);
    this.#api = createApi({
      nodes: () => this.#nodes,
      now: () => world.scheduler.now,
      random: () => world.random.float(),
      // A pause of 0 still takes a moment.
      sleep: (ms, signal) =>
        new Promise((resolve) => {
          signal?.addEventListener("abort", () => resolve());
          void world.sleep(ms + 0.1).then(resolve);
        }),
    });
  }

  command<C extends Command>(command: C): Promise<OutcomeOf<C> | ProblemError> {
    return this.#attempt(({ api, call, shard }) => api.shards.command(call, shard, command));
  }

  query<Q extends LogQuery>(query: Q, fresh: Freshness = newest): Promise<Found<Q> | ProblemError> {
    return this.#attempt((ctx) => ask(ctx, query, fresh), "waitMs" in query ? query.waitMs : 0);
  }

  /** The names of the logs of all shards. */
  list(): Promise<readonly string[] | ProblemError> {
    return this.#attempt(async (ctx) => {
      const answers = await inEachShard(ctx, (shard) => askShard(shard, listQuery, newest));
      return answers.flatMap(({ result }) => result.names);
    });
  }

  async #attempt<T>(work: (ctx: RequestContext) => Promise<T>, waitMs = 0): Promise<T | ProblemError> {
    const { scheduler, random, plan, coverage, timeoutMs, healed } = this.#world;
    const call: Call = {
      env: { TIMBERLINE_ELECTION_TIMEOUT_MS: String(5 * plan.options.pingMs) } as Call["env"],
      nodes: this.#nodes,
      deadline: scheduler.now + waitMs + timeoutMs * (healed ? 20 : random.between(1, 6)),
      beganAt: null,
      location: random.pick([null, locations.weur, locations.enam, locations.apac]),
      preferred: random.between(1, 4),
      ...this.#fixed,
    };
    try {
      return await work({ api: this.#api, call, shard: shardOf("main", plan.regions, plan.shards) });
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

/**
 * All nodes are set up before a Worker can know them. So the routing may only look at a node that has lost
 * its storage.
 */
export function nodesOf(world: SplitWorld, network: Network): Nodes {
  const never = (): never => {
    throw new Error("the Worker sets up a node");
  };
  return {
    prepare: never,
    start: never,
    socket: never,
    abort: never,
    prestart({ shard, id }, handler) {
      const machine = network.machines.find((one) => one.shard === shard && one.id === id);
      if (handler === undefined) world.after(1, () => machine?.step(() => {}));
    },
    bootstrapRecord: async ({ shard }) => ({ shards: world.plan.shards, lastId: recordedId(network, shard) }),
    status: async ({ shard, id }) =>
      network.machines.find((one) => one.shard === shard && one.id === id)?.status ?? null,
    async ask(address, request, terms) {
      // The simulation of one shard covers late commands, and the clocks that they need.
      const sent = { ...request, beganAt: undefined };
      const endWatch = terms.slow && reportingSlow(terms.slow, world.after)(terms.timeoutMs, () => {});
      const reply = await world.promise<Reply | null>((resolve) =>
        network.call(null, address, sent, terms, resolve),
      );
      endWatch?.();
      if (reply === null) throw new TransportError("no answer");
      return { ...reply, answer: answerTo(request, reply.answer) };
    },
  };
}

/**
 * The last node that a shard's bootstrap record names. The record misses all changes, so the Worker must find
 * the members without its help. It is up to date only once a member was lost: that member may have been the
 * last one that leads to the others.
 */
function recordedId(network: Network, shard: string): number {
  const configuration = network.oracle.ledgers.find((one) => one.shard === shard)?.configuration;
  const hasLost =
    configuration?.replacement || configuration?.voters.some((id) => network.machine(shard, id).hasDecayed);
  return configuration && hasLost ? configuration.nextId - 1 : 1;
}
