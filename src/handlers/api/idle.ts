import { naturalParameter } from "../../protocol/http/parameters.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import { inEachShard, type RequestContext } from "../../routing/context.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { askLeader, treatAsReadOnly } from "./operations.ts";

/** How often one request asks each leader at most, to stay within the Worker's limit on subrequests. */
const ROUNDS_MAX = 16;

const DEFAULT_WAIT_MS = 20_000;

const idleOutput = z
  .object({
    idle: z
      .boolean()
      .describe("False if the handlers are still working. Send the request again to keep waiting."),
  })
  .meta({ ...z.openApiName("HandlersIdle"), example: { idle: true } });

/** `GET /v1/handlers-idle`. */
export const handlersIdle = route({
  summary: "Wait until all handlers are idle",
  description:
    "Responds once the handlers have processed all records so far, including those that they " +
    "emitted. Paused handlers and dead letters are ignored. This request wakes all shards.",
  allows: "read",
  problems: ["handler-failed", "handler-blocked"],
  query: queryWithTimeout({
    wait: naturalParameter(0, 60_000)
      .default(DEFAULT_WAIT_MS)
      .meta({ description: "The longest wait, in ms.", default: DEFAULT_WAIT_MS }),
  }),
  responses: { 200: jsonResponseDoc("Whether the handlers are idle.", idleOutput) },
  async handle({ c, api, query: { wait, timeout_ms }, context }) {
    const ctx = await context(wait + timeout_ms);
    return c.json({ idle: await becomeIdle(ctx, api.world.now() + wait) });
  },
});

/**
 * Waits until all shards are idle at the same moment. One round is not enough: shard A reports idle, then
 * shard B emits a record to A, and reports idle too. So we ask until no shard has made progress between two
 * rounds (Mattern's termination detection).
 */
async function becomeIdle(ctx: RequestContext, until: number): Promise<boolean> {
  let previous = "";
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const progress = await inEachShard(ctx, (shard) => progressWhenIdle(shard, until));
    if (progress.includes(null)) return false;
    if (progress.length === 1 || String(progress) === previous) return true;
    previous = String(progress);
  }
  return false;
}

/**
 * Returns the shard's progress index once it is idle, or null if it is still busy at `until`. Throws the
 * problems `handler-failed` and `handler-blocked`.
 */
async function progressWhenIdle(ctx: RequestContext, until: number): Promise<number | null> {
  const request = { kind: "idle", waitMs: Math.max(0, until - ctx.api.world.now()) } as const;
  const answer = await treatAsReadOnly(ctx, askLeader(ctx, request));
  if (answer.state === "blocked") throw new ProblemError("handler-blocked", answer.why);
  if (answer.state !== "failed") return answer.state === "idle" ? answer.progressIndex : null;
  const { name, status, position, failure } = answer.log;
  const where = `${answer.handler} is ${status} at record ${position} of ${name}`;
  throw new ProblemError("handler-failed", `The handler ${where}: ${failure?.error}`);
}
