import { DurableObject, exports } from "cloudflare:workers";
import { outageCount } from "../../isolate/outages.ts";
import { Clock } from "../../isolate/time.ts";
import { Deadlines } from "../../isolate/timers.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { type NodeVars, runnerPoolsByPlan } from "../../protocol/platform/node-options.ts";
import { codeVersionOf } from "../../protocol/platform/version.ts";
import { internalOriginOf, internalPathOf, refuseOutsider } from "../../protocol/transport/boundary.ts";
import { CLASS_PATH, RUNNER_CLASS } from "../../protocol/transport/classes.ts";
import { unpackWire } from "../../protocol/transport/wire-format.ts";
import { declarations } from "../isolate/declarations.ts";
import type { Invocation, JobResult, RunnerReport } from "../rules/invocation.ts";
import { encodeReportFrame } from "../wire/reports.ts";
import { notifyListener } from "./error-listener.ts";
import { closeRegistryWhen, registeredHandler } from "./registry.ts";
import { Runner } from "./runner.ts";

// The runtime fills in `exports` once the main module has run.
closeRegistryWhen(() => Object.keys(exports).length > 0);

/** It includes the application's bindings. Without them, the types of Sentry's wrapper refuse the class. */
type RunnerEnv = Cloudflare.Env & Env & Pick<NodeVars, "TIMBERLINE_PLAN">;

/**
 * A Durable Object in the pool that runs one handler for one node. It has no storage or alarm. As a separate
 * object, it gives the handler its own connections and subrequests, so the handler can't use up those of a
 * Raft node.
 *
 * This API may change before 1.0.
 */
export class TimberlineRunner extends DurableObject<RunnerEnv> {
  readonly #origin = internalOriginOf(this.ctx.id);
  readonly #clock = new Clock(() => performance.now());
  readonly #deadlines = new Deadlines(() => this.#clock.now());
  readonly #runner = new Runner({
    env: this.env,
    version: codeVersionOf(this.env),
    declarations: declarations(),
    pool: this.env.TIMBERLINE_PLAN?.startsWith("paid") ? runnerPoolsByPlan.paid : runnerPoolsByPlan.free,
    after: this.#deadlines.after,
    now: () => Date.now(),
    outages: outageCount,
    logError: (line, thrown, source) => {
      console.error(line, thrown);
      this.ctx.waitUntil(notifyListener(thrown, source));
    },
  });
  /** The invocations that have got their headers, and not yet started. A reset would lose their jobs. */
  #accepted = 0;

  /**
   * Sends the response headers before the handler starts, and the reports later in the body. This way a slow
   * handler holds none of the leader's connections, and the leader can tell a crash from a request that never
   * arrived.
   */
  override async fetch(request: Request): Promise<Response> {
    const path = internalPathOf(request, this.#origin);
    if (path === null || path === CLASS_PATH) {
      this.#runner.notePrestart();
      return path === null ? refuseOutsider() : new Response(RUNNER_CLASS);
    }
    this.#deadlines.beginEvent();
    if (this.#runner.needsReset && this.#accepted === 0)
      this.ctx.abort("restarting the runner, because a handler timed out and ignored its abort signal");
    const invocation = unpackWire(new Uint8Array(await request.arrayBuffer()))[0] as Invocation;
    const refusal = this.#refusalOf(invocation);
    if (refusal !== null)
      return new Response(encodeReportFrame(invocation.jobs.map((_, at) => [at, refusal])));
    const { readable, writable } = new IdentityTransformStream();
    // The signal aborts if the leader ends its request, or is reset.
    this.ctx.waitUntil(this.#answer(invocation, writable.getWriter(), request.signal));
    return new Response(readable);
  }

  /** After a reset, the leader repeats its RPC at once. */
  #refusalOf(invocation: Invocation): JobResult | null {
    const refusal = this.#runner.refusalOf(registeredHandler(invocation.handler), invocation);
    if (refusal !== "restart") return refusal;
    if (this.#accepted === 0) this.ctx.abort("restarting the runner, to get the deployed code");
    return { kind: "declined" };
  }

  async #answer(
    { handler, jobs }: Invocation,
    writer: WritableStreamDefaultWriter,
    signal: AbortSignal,
  ): Promise<void> {
    // A write fails if the leader has gone. The next leader sends the records again.
    const ignore = (): void => {};
    const send = (report: RunnerReport): void => void writer.write(encodeReportFrame(report)).catch(ignore);
    const close = (): Promise<void> => {
      this.#deadlines.stopIfIdle();
      return writer.close().catch(ignore);
    };
    this.#accepted += 1;
    await new Promise<void>((resolve) => this.#deadlines.after(0, resolve));
    this.#accepted -= 1;
    // An `await` would keep all jobs in memory until the slowest has ended.
    return this.#runner.invoke(registeredHandler(handler), jobs, send, signal).finally(close);
  }
}
