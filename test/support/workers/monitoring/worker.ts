import { TimberlineNode } from "../../../../src/entry/timberline-node.ts";
import { handle } from "../../../../src/handlers/handle.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { nodePaths } from "../../../../src/protocol/transport/rpcs.ts";
import app from "../../../../src/worker.ts";
import type { Fault } from "./fault.ts";

export { TimberlineRunner } from "../../../../src/handlers/runner/timberline-runner.ts";

function fail(): never {
  throw new Error("the service is down");
}

// One record in the log `bad` gets each of these into another kind of trouble.
handle("retries", { logs: "bad", maxRetries: Infinity }, fail);
handle("stops", { logs: "bad", maxRetries: 0, onFailure: "stop" }, fail);
handle("gives-up", { logs: "bad", maxRetries: 0 }, fail);

/** By node, such as `main/2`. All objects of a local cluster share their memory. */
const faults = new Map<string, Fault>();

/** The production node, to which faults can happen. */
class FaultyNode extends TimberlineNode {
  override async fetch(request: Request): Promise<Response> {
    const fault = faults.get(this.ctx.id.name ?? "") ?? "none";
    const isOfPeer = new URL(request.url).pathname === nodePaths.messages;
    if (fault === "down" || (fault === "deaf" && isOfPeer)) throw new Error("nothing reaches the node");
    if (fault === "slow" && isOfPeer) await new Promise((resolve) => setTimeout(resolve, 1_500));
    return super.fetch(request);
  }
}

export { FaultyNode as TimberlineNode };

/**
 * The production Worker; `POST /faults/NODE/FAULT` makes a fault at a node of `main`, in the shard of
 * `?shard=`.
 */
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const [, root, node, fault] = pathname.split("/");
    if (root !== "faults") return app.fetch(request, env);
    const shard = searchParams.get("shard");
    faults.set(`main${shard === null ? "" : `~${shard}`}/${node}`, fault as Fault);
    return new Response(null, { status: 204 });
  },
};
