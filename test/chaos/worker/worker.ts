import type { Env } from "../../../src/http/env.ts";
import { firstSlotOf, groupNameAt } from "../../../src/log/slot.ts";
import type { NodeEnv } from "../../../src/node/object/durable-object.ts";
import { paths } from "../../../src/transport/calls.ts";
import worker, { TimberlineDeliverer as Deliverer, TimberlineNode as Node } from "../../../src/worker.ts";
import { ringByThisClock, setClock } from "./clock.ts";
import { type Network, WORKER } from "./network.ts";
import { reachedBucket, reachedFrom, reachedFromObject, setNetwork } from "./ways.ts";

/** A production node, whose calls to its peers go through the network of the test. */
export class TimberlineNode extends Node {
  constructor(ctx: DurableObjectState, env: NodeEnv) {
    ringByThisClock(ctx.storage);
    const archive = env.ARCHIVE === undefined ? {} : { ARCHIVE: reachedBucket(env.ARCHIVE) };
    super(ctx, { ...env, ...archive, NODES: reachedFromObject(ctx, env.NODES) });
  }
}

/** The production deliverer, which can be crashed as a node can. It is where the Worker is. */
export class TimberlineDeliverer extends Deliverer {
  constructor(ctx: DurableObjectState, env: Env) {
    ringByThisClock(ctx.storage);
    super(ctx, { ...env, NODES: reachedFrom(WORKER, env.NODES) });
  }

  override fetch(request: Request): Promise<Response> {
    if (new URL(request.url).pathname === paths.abort) this.ctx.abort("a crash was asked for");
    return super.fetch(request);
  }
}

/** The object at a place: a node of a group of `main`, or the deliverer. */
function objectAt(place: number, groupId: string, { NODES, DELIVERERS }: Env): DurableObjectStub {
  const group = groupNameAt("main", firstSlotOf(`~${groupId}`));
  if (place !== WORKER) return NODES.get(NODES.idFromName(`${group}/${place}`));
  return DELIVERERS.get(DELIVERERS.idFromName("main"));
}

/**
 * The production Worker, with faults by request. `PUT /chaos/network` sets the network and the clock. `POST /chaos/abort?place=N`
 * crashes node N; place 0 is the object that delivers. It takes `group`, and also reaches a node that is not born yet.
 */
export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/chaos/network") {
      const network = (await request.json()) as Network;
      setClock(network.aheadMs ?? 0);
      return Response.json(setNetwork(network));
    }
    if (pathname !== "/chaos/abort")
      return worker.fetch(request, { ...env, NODES: reachedFrom(WORKER, env.NODES) });
    // The object dies before it can answer.
    await objectAt(Number(searchParams.get("place")), searchParams.get("group") ?? "0", env)
      .fetch(`https://node${paths.abort}`, { method: "POST" })
      .catch(() => undefined);
    return new Response(null, { status: 204 });
  },
};
