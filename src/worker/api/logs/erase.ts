// Erases a log or a prefix in all shards. `node/handlers/erasure.ts` has the steps.

import { logName, logPrefix } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { EraseRequest, ErasureStep } from "../../../protocol/transport/erasure.ts";
import { leftMs, type RequestContext } from "../../../routing/context.ts";
import { json, route } from "../../http/api-route.ts";
import { purgeCachedPages } from "../../reading/page-cache.ts";
import { cursorAt, isFinished, type Positions, positionsCursor, stepInEachShard } from "../handlers/steps.ts";

/** The most steps that one request takes in each shard. */
const STEPS_MAX = 8;

const positionSchema = z.object({
  part: z.enum(["logs", "copies"]),
  after: z.string(),
  needsCopies: z.boolean(),
  nonce: z.number().nullable(),
  isSecondPass: z.boolean(),
});

type Progress = Positions<z.infer<typeof positionSchema>>;
type Selection = Pick<EraseRequest, "name" | "isPrefix">;

/**
 * There are two passes. Suppose that shard A is done, and a timer in shard B fires before B has removed it.
 * That can create a log with the prefix in A. So once all shards are done, each looks for logs again.
 */
const startOfPass = (isSecondPass: boolean): Progress => [
  [0, { part: "logs", after: "", needsCopies: !isSecondPass, nonce: null, isSecondPass }],
];

const erasureInput = z
  .strictObject({
    log: logName.optional().meta({ description: "The log to erase." }),
    prefix: logPrefix
      .regex(/[._~:/-]$/, "must end with a separator such as /, because users/1 would also match users/10")
      .regex(/^[A-Za-z0-9]/, "must begin with a letter or digit")
      .optional()
      .describe("Erase all logs whose names begin with this. It must end with a separator, such as `/`."),
    cursor: positionsCursor(positionSchema),
  })
  .refine(({ log, prefix }) => (log === undefined) !== (prefix === undefined), "needs either log or prefix")
  .meta({ ...z.named("Erasure"), example: { prefix: "customers/17/" } });

const erasedOutput = z
  .object({
    logs: z.int().min(0).describe("How many logs this request has deleted."),
    kept_outputs: z
      .int()
      .min(0)
      .describe("About how many outputs of the erased logs still wait for other logs. They are kept."),
    forks: z
      .array(z.string())
      .describe("Some forks that were not selected. They keep erased records until you erase them too."),
    cursor: z.string().nullable().describe("Send the request again with this cursor, until it is null."),
  })
  .meta({ ...z.named("Erased"), example: { logs: 3, kept_outputs: 0, forks: [], cursor: null } });

/** `POST /v1/erase`. */
export const eraseLogs = route({
  summary: "Erase a log or a prefix",
  description:
    "Deletes the logs with their handlers' state. It also removes their dead letters, and all timers and " +
    "outputs that wait for them. The logs may be deleted already. The token must cover all logs.",
  allows: "admin",
  body: erasureInput,
  // A cursor has a key for each shard.
  bodyBytesMax: 16_384,
  responses: { 200: json("The erasure is complete if `cursor` is null.", erasedOutput) },
  async handle({ c, body: { log, prefix = "", cursor = startOfPass(false) }, context }) {
    const selection = { name: log ?? prefix, isPrefix: log === undefined };
    const { steps, progress } = await takeSteps(await context(), selection, cursor);
    if (log !== undefined && isFinished(progress)) purgeCachedPages(c, log);
    return c.json({
      logs: steps.reduce((sum, { logs }) => sum + logs, 0),
      kept_outputs: steps.reduce((sum, { keptOutputs }) => sum + keptOutputs, 0),
      forks: [...new Set(steps.flatMap(({ forks }) => forks))],
      cursor: cursorAt(progress),
    });
  },
});

/** Works for at most half of the request's time. */
async function takeSteps(ctx: RequestContext, selection: Selection, start: Progress) {
  const spareMs = leftMs(ctx) / 2;
  const steps: ErasureStep[] = [];
  let progress = start;
  for (let taken = 0; taken < STEPS_MAX && !isFinished(progress); taken += 1) {
    const isSecondPass = progress.some(([, position]) => position?.isSecondPass);
    const { results, positions } = await stepInEachShard(
      ctx,
      progress,
      async ({ api, call, shard }, position) => {
        const step = await api.router.toLeader(call, shard, { kind: "erase", ...selection, position });
        return { ...step, next: step.next && { ...step.next, isSecondPass } };
      },
    ).catch((cause) => {
      if (taken === 0 || !(cause instanceof ProblemError)) throw cause;
      throw new ProblemError("outcome-unknown", `The erasure is incomplete (${cause.kind}).`, { cause });
    });
    steps.push(...results);
    progress = isFinished(positions) && !isSecondPass ? startOfPass(true) : positions;
    if (leftMs(ctx) < spareMs) break;
  }
  return { steps, progress };
}
