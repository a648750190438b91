/** An application that forwards requests to all of its Durable Object bindings, in several ways. */
import { routeAgentRequest } from "agents/routing";
import { routePartykitRequest } from "partyserver";
import { client, handle, TimberlineNode as Node } from "../../../../src/index.ts";
import { internalOriginOf } from "../../../../src/protocol/transport/boundary.ts";

export { TimberlineRunner } from "../../../../src/index.ts";
export { Probe, TimberlineNode as TrialNode } from "../../../../src/tools/rehearsal/worker.ts";

const billed: unknown[] = [];
handle("bill", { logs: "orders" }, async ({ json }) => void billed.push(json));

export class TimberlineNode extends Node {
  async stored() {
    const tables = this.ctx.storage.sql.exec("SELECT name FROM sqlite_master").toArray();
    return { tables, alarm: await this.ctx.storage.getAlarm() };
  }
}

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<TimberlineNode>;
}

/** The worst that an application can do: the caller chooses the object and the whole URL. */
function rewrite(request: Request, query: URLSearchParams, env: Env): Promise<Response> {
  const objects: DurableObjectNamespace = Reflect.get(env, query.get("binding") ?? "");
  const url = new URL(query.get("path") ?? "", "https://node");
  return objects.getByName(query.get("name") ?? "").fetch(new Request(url, request));
}

async function order(): Promise<unknown[]> {
  await client.log("orders").create();
  await client.log("orders").append({ json: "real" });
  await client.handlersIdle();
  return billed;
}

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const node = env.TIMBERLINE_NODES.getByName(searchParams.get("name") ?? "");
    switch (pathname) {
      case "/rewrite":
        return rewrite(request, searchParams, env);
      case "/order":
        return Response.json(await order());
      case "/stored":
        return Response.json(await node.stored());
      case "/origin":
        return Response.json(internalOriginOf(node.id));
      case "/open-storage":
        return Response.json(await Reflect.get(node, "openStorage")({}).size().catch(String));
      default: {
        const routed = (await routeAgentRequest(request, env)) ?? (await routePartykitRequest(request, env));
        return routed ?? new Response(null, { status: 404 });
      }
    }
  },
};
