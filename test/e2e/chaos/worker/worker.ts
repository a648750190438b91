import { firstSlotOf, shardNameAt } from "../../../../src/log/slot.ts";
import type { NodeEnv } from "../../../../src/node/node-object.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { locations, type Region } from "../../../../src/protocol/platform/regions.ts";
import { internalOriginOf } from "../../../../src/protocol/transport/boundary.ts";
import { nodePaths } from "../../../../src/protocol/transport/rpcs.ts";
import { ownRegions } from "../../../../src/routing/shard.ts";
import worker, { TimberlineNode as Node, TimberlineRunner as Runner } from "../../../../src/worker.ts";
import { type Damage, damageRow, hasDamagedRow } from "../../../support/node/database/object-damage.ts";
import { fireByThisClock, setClock } from "./clock.ts";
import { reachedBucket, reachedFrom, reachedFromObject, setNetwork } from "./faulty-links.ts";
import { declareHandlers, type RunnerBindings } from "./handlers.ts";
import { type Network, WORKER } from "./network.ts";

declareHandlers();

const damagePath = "/chaos/damage";

/**
 * A production node, whose calls to its peers go through the network of the test, and whose rows can be
 * damaged.
 */
export class TimberlineNode extends Node {
  constructor(ctx: DurableObjectState, env: NodeEnv) {
    fireByThisClock(ctx.storage);
    const archive =
      env.TIMBERLINE_ARCHIVE === undefined
        ? {}
        : { TIMBERLINE_ARCHIVE: reachedBucket(env.TIMBERLINE_ARCHIVE) };
    super(ctx, { ...env, ...archive, TIMBERLINE_NODES: reachedFromObject(ctx, env.TIMBERLINE_NODES) });
  }

  override async fetch(request: Request): Promise<Response> {
    if (new URL(request.url).pathname !== damagePath) return super.fetch(request);
    if (request.method === "GET") return Response.json(hasDamagedRow(this.ctx.storage));
    return Response.json(damageRow(this.ctx.storage, await request.json<Damage>()));
  }
}

/** The runners that were invoked since `abortRunners` last struck them. All objects share this module. */
const usedRunners = new Set<string>();

/** The production runner, which can be crashed as a node can. */
export class TimberlineRunner extends Runner {
  constructor(ctx: DurableObjectState, env: Env) {
    const bindings: RunnerBindings = { crash: () => ctx.abort("a crash was asked for") };
    super(ctx, { ...env, ...bindings });
  }

  override fetch(request: Request): Promise<Response> {
    if (new URL(request.url).pathname === nodePaths.abort) this.ctx.abort("a crash was asked for");
    usedRunners.add(this.ctx.id.name ?? "");
    return super.fetch(request);
  }
}

const shardIn = (query: URLSearchParams): string =>
  shardNameAt("main", firstSlotOf(`~${query.get("shard") ?? "0"}`));

const nodeAt = (query: URLSearchParams, env: Env): DurableObjectStub =>
  env.TIMBERLINE_NODES.getByName(`${shardIn(query)}/${query.get("place")}`);

/** The object dies before it can answer. */
async function abort(stub: DurableObjectStub, search = ""): Promise<void> {
  await stub
    .fetch(`${internalOriginOf(stub.id)}${nodePaths.abort}${search}`, { method: "POST" })
    .catch(() => undefined);
}

async function abortRunners(shard: string, { TIMBERLINE_RUNNERS }: Env): Promise<readonly string[]> {
  if (TIMBERLINE_RUNNERS === undefined) throw new Error("the runners are not bound");
  const names = [...usedRunners].filter((name) => name.startsWith(`${shard}/`));
  for (const name of names) usedRunners.delete(name);
  await Promise.all(names.map((name) => abort(TIMBERLINE_RUNNERS.getByName(name))));
  return names;
}

/**
 * Between distant regions, each request enters near a random member. So a retry may take another way than its
 * first attempt.
 */
function placed(request: Request, env: Env & { readonly TIMBERLINE_DISTANT?: string }): Request {
  if (env.TIMBERLINE_DISTANT !== "on") return request;
  const regions = ownRegions(env);
  const { latitude, longitude } = locations[regions[Math.floor(Math.random() * regions.length)] as Region];
  const cf = { latitude: String(latitude), longitude: String(longitude) };
  return new Request(request, { cf, signal: request.signal });
}

/**
 * The production Worker, with faults by request. `PUT /chaos/network` sets the network and the clock. The
 * other routes take `place=N` for node N, and `shard`. They also reach a node that is not initialized yet, or
 * is cut off.
 *
 * - `POST /chaos/abort` crashes the node, and with `erase` deletes its database.
 * - `DELETE /chaos/runners` crashes all pools of the shard, and returns the names of their runners.
 * - `PUT /chaos/damage` damages a row, and `GET` tells whether that row is still there.
 */
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, search, searchParams } = new URL(request.url);
    switch (pathname) {
      case "/chaos/network": {
        const network = (await request.json()) as Network;
        setClock(network.aheadMs ?? 0);
        return Response.json(setNetwork(network));
      }
      case "/chaos/abort":
        await abort(nodeAt(searchParams, env), search);
        return new Response(null, { status: 204 });
      case "/chaos/runners":
        return Response.json(await abortRunners(shardIn(searchParams), env));
      case damagePath:
        return nodeAt(searchParams, env)
          .fetch(request.url, { method: request.method, body: (await request.text()) || null })
          .catch((error: unknown) => Response.json(String(error), { status: 503 }));
      default:
        return worker.fetch(placed(request, env), {
          ...env,
          TIMBERLINE_NODES: reachedFrom(WORKER, env.TIMBERLINE_NODES),
        });
    }
  },
};
