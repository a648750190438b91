import { handlerLayer } from "../handlers/leader/layer.ts";
import { ObjectRpcs } from "../handlers/leader/turns/object-rpcs.ts";
import { misreadHandlerRows } from "../handlers/map/golden-rows.ts";
import { type NodeEnv, NodeObject } from "../node/node-object.ts";

/** The Durable Object class of a Raft node. Export it from your Worker, and bind it as `TIMBERLINE_NODES`. */
export class TimberlineNode extends NodeObject {
  constructor(ctx: DurableObjectState, env: NodeEnv) {
    super(ctx, env, (object) => handlerLayer(new ObjectRpcs(object)), misreadHandlerRows);
  }
}
