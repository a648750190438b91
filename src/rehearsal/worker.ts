/**
 * The Worker of `timberline rehearse`: Timberline with probes in the regions, and nodes that can be reset. No other Worker
 * imports this file, so no variable can turn these on in a normal deployment.
 */

import { DurableObject } from "cloudflare:workers";
import { timingSafeEqual } from "hono/utils/buffer";
import { Timberline } from "../client/timberline.ts";
import type { Env } from "../http/env.ts";
import { clusterNameFrom } from "../http/scope.ts";
import { serveOwn } from "../own-client.ts";
import type { NodeId } from "../raft/types.ts";
import { places, type Region } from "../routing/regions.ts";
import { abortNode, linkTo, pathOf, paths } from "../transport/calls.ts";
import usual, { TimberlineNode as UsualNode } from "../worker.ts";
import { type ProbeOrder, perform, probedLog, trialPaths } from "./protocol.ts";

export { TimberlineCache, TimberlineDeliverer } from "../worker.ts";

interface TrialEnv extends Env {
  readonly PROBES: DurableObjectNamespace;
}

const echoPath = "/echo";

/** The bootstrap has placed the nodes, so they need no region here. */
const addressOf = (env: Pick<Env, "CLUSTER">, id: number) => ({
  cluster: clusterNameFrom(env),
  id: id as NodeId,
  region: "",
});

export default {
  async fetch(request: Request, env: TrialEnv, ctx: ExecutionContext): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname !== trialPaths.probe && pathname !== trialPaths.reset) return usual.fetch(request, env, ctx);
    const sent = request.headers.get("Authorization") ?? "";
    if (!env.ADMIN_TOKEN || !(await timingSafeEqual(sent, `Bearer ${env.ADMIN_TOKEN}`)))
      return new Response(null, { status: 401 });
    if (pathname === trialPaths.reset) {
      await abortNode(env.NODES, addressOf(env, await request.json<number>()));
      return Response.json(null);
    }
    const order = await request.json<ProbeOrder>();
    const locationHint = order.region as DurableObjectLocationHint;
    const probe = env.PROBES.get(env.PROBES.idFromName(order.region), { locationHint });
    return probe.fetch("https://probe", { method: "POST", body: JSON.stringify(order) });
  },
} satisfies ExportedHandler<TrialEnv>;

export class TimberlineNode extends UsualNode {
  override async fetch(request: Request): Promise<Response> {
    const path = pathOf(request);
    if (path === paths.abort) this.ctx.abort("a crash was asked for");
    return path === echoPath ? new Response(null) : super.fetch(request);
  }
}

/** A client in a region. Each call does one thing, so that no invocation comes near the platform's limits. */
export class Probe extends DurableObject<TrialEnv> {
  override async fetch(request: Request): Promise<Response> {
    const { region, act } = await request.json<ProbeOrder>();
    const beganAt = Date.now();
    if (typeof act === "number")
      await linkTo(this.env.NODES, addressOf(this.env, act)).stub.fetch(`https://node${echoPath}`);
    else await perform(this.#clientIn(region as Region).log(probedLog), act);
    return Response.json(Date.now() - beganAt);
  }

  /** The router finds the nearest node by `cf`, which the platform adds only to requests from outside. So this client adds it. */
  #clientIn(region: Region): Timberline {
    const { latitude, longitude } = places[region];
    const cf = { latitude: String(latitude), longitude: String(longitude) };
    return new Timberline({
      url: "https://timberline",
      fetch: (url, init) => serveOwn(new Request(url, { ...init, cf }), this.env),
    });
  }
}
