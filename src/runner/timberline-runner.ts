import { DurableObject } from "cloudflare:workers";
import type { Invocation, InvocationResult } from "../core/handlers/invocation.ts";
import { decodeValue, encodeValue } from "../core/handlers/state.ts";
import { outages } from "../isolate/outages.ts";
import { byTimer } from "../isolate/time.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { NodeVars } from "../protocol/platform/node-options.ts";
import { originOf, ownPath, refuseOutsider } from "../protocol/transport/boundary.ts";
import { CLASS_PATH, RUNNER_CLASS } from "../protocol/transport/classes.ts";
import { registeredHandler } from "./registry.ts";
import { Runner } from "./runner.ts";

/**
 * The Durable Object that runs one handler for one node. It has no storage and no alarm. As a separate
 * object, it gives the handler its own connections and subrequests, so the handler can't use up those of a
 * Raft node.
 */
export class TimberlineRunner extends DurableObject<Env & Pick<NodeVars, "TIMBERLINE_PLAN">> {
  readonly #origin = originOf(this.ctx.id);
  readonly #runner = new Runner({
    env: this.env,
    // A request may make 50 subrequests on the free plan and 10,000 on the paid plan. Allow several for each
    // call.
    waitsMax: this.env.TIMBERLINE_PLAN === "paid" ? 1_000 : 12,
    after: byTimer,
    now: () => Date.now(),
    outages,
    logError: (line, thrown) => console.error(line, thrown),
  });

  /**
   * Sends the response headers before the handler starts, and the result later in the body. This way a slow
   * handler holds none of the leader's connections, and the leader can tell a crash from a request that never
   * arrived.
   */
  override async fetch(request: Request): Promise<Response> {
    const path = ownPath(request, this.#origin);
    if (path === null) return refuseOutsider();
    if (path === CLASS_PATH) return new Response(RUNNER_CLASS);
    if (this.#runner.needsReset)
      this.ctx.abort("restarting the runner, because a handler timed out and ignored its abort signal");
    const invocation = decodeValue<Invocation>(new Uint8Array(await request.arrayBuffer()));
    const { readable, writable } = new IdentityTransformStream();
    const writer = writable.getWriter();
    const answer = async (): Promise<void> => {
      await scheduler.wait(0);
      await writer.write(encodeValue(await this.#run(invocation)));
      await writer.close();
    };
    this.ctx.waitUntil(answer().catch((error: unknown) => writer.abort(error)));
    return new Response(readable);
  }

  async #run(invocation: Invocation): Promise<InvocationResult> {
    const handler = registeredHandler(invocation.handler);
    if (handler !== undefined) return this.#runner.run(handler, invocation);
    return {
      kind: "unavailable",
      error: "The runner is on a different version of the code, which does not have this handler.",
    };
  }
}
