import { DurableObject } from "cloudflare:workers";
import type { Invocation, InvocationResult } from "../core/handlers/invocation.ts";
import { decodeValue, encodeValue } from "../core/handlers/state.ts";
import { outages } from "../protocol/handlers/outages.ts";
import type { Env } from "../protocol/platform/env.ts";
import type { NodeVars } from "../protocol/platform/node-options.ts";
import { CLASS_URL, RUNNER_CLASS } from "../protocol/transport/classes.ts";
import { byTimer } from "../protocol/transport/time.ts";
import { registeredHandler } from "./registry.ts";
import { Runner } from "./runner.ts";

/**
 * The Durable Object in which one handler runs for one node. It has no storage and no alarm. It exists so
 * that the handler has connections and subrequests of its own, and never runs inside a node.
 */
export class TimberlineRunner extends DurableObject<Env & Pick<NodeVars, "TIMBERLINE_PLAN">> {
  readonly #runner = new Runner({
    env: this.env,
    // An invocation may fetch 50 times on the free plan, and 10,000 times on the paid one.
    waitsMax: this.env.TIMBERLINE_PLAN === "paid" ? 1_000 : 12,
    after: byTimer,
    now: () => Date.now(),
    outages,
    logError: (line, thrown) => console.error(line, thrown),
  });

  /**
   * The headers leave before the handler begins. So a slow handler holds none of the leader's connections,
   * and the leader can tell a crash from a call that never arrived.
   */
  override async fetch(request: Request): Promise<Response> {
    if (request.url === CLASS_URL) return new Response(RUNNER_CLASS);
    if (this.#runner.needsReset)
      this.ctx.abort("a handler has ignored its signal, so its runner starts anew");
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
      error: "The runner has another version of the code, without this handler.",
    };
  }
}
