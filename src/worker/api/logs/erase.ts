// Erases a log or a prefix in all shards. `node/erasures.ts` has the steps.
//
// All shards finish a pass before any begins the next. So no backup has a log without its waiting outputs,
// and the check comes after the last of those is gone. If it finds a new log, another round follows.
// The last pass erases nothing: it searches for escaped spellings.

import { logName, logPrefix } from "../../../protocol/http/parameters.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import {
  type EraseRequest,
  type ErasureSelection,
  type ErasureStep,
  erasurePasses,
} from "../../../protocol/transport/erasure.ts";
import { inEachShard, type RequestContext, remainingMs } from "../../../routing/context.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";
import { purgeCachedPages } from "../../reading/page-cache.ts";
import {
  encodePositionsCursor,
  isFinished,
  positionsCursor,
  type ShardPositions,
  stepInEachShard,
} from "../cluster/steps.ts";
import { searchSpellings } from "./escaped-spellings.ts";

/** The most steps that one request takes in each shard. */
const STEPS_MAX = 12;

const ROUNDS_MAX = 5;

/** How soon a step is tried again while a backup holds its shard. */
const HELD_MS = 1_000;

const passes = [...erasurePasses, "spellings"] as const;

const positionSchema = z.object({
  round: z.int(),
  pass: z.enum(passes),
  after: z.string(),
  nonce: z.number().nullable(),
});

type Position = z.infer<typeof positionSchema>;
type Progress = ShardPositions<Position>;

interface Step extends Omit<ErasureStep, "next"> {
  readonly escaped: readonly string[];
  readonly next: Position | null;
}

const startOf = (round: number, pass: Position["pass"]): Progress => [
  [0, { round, pass, after: "", nonce: null }],
];

const erasureInput = z
  .strictObject({
    log: logName.optional().meta({ description: "The log to erase." }),
    prefix: logPrefix
      .regex(/[._~:/-]$/, "must end with a separator such as /, because users/1 would also match users/10")
      .regex(/^[^_~:/]/, "must begin as a log's name does")
      .optional()
      .describe("Erase all logs whose names begin with this. It must end with a separator, such as `/`."),
    cursor: positionsCursor(positionSchema),
  })
  .refine(({ log, prefix }) => (log === undefined) !== (prefix === undefined), "needs either log or prefix")
  .meta({ ...z.openApiName("Erasure"), example: { prefix: "customers/17/" } });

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
    escaped: z.array(z.string()).describe("Other spellings, by `encodeId`, that have logs. Those are kept."),
    cursor: z.string().nullable().describe("Send the request again with this cursor, until it is null."),
  })
  .meta({
    ...z.openApiName("Erased"),
    example: { logs: 3, kept_outputs: 0, forks: [], escaped: [], cursor: null },
  });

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
  responses: { 200: jsonResponseDoc("The erasure is complete if `cursor` is null.", erasedOutput) },
  async handle({ c, body: { log, prefix = "", cursor }, context }) {
    const selection = { name: log ?? prefix, isPrefix: log === undefined };
    const ctx = await context();
    const { steps, progress } = await takeSteps(ctx, selection, cursor ?? startOf(1, "logs"));
    if (log !== undefined && isFinished(progress)) purgeCachedPages(c, log);
    return c.json({
      logs: steps.reduce((sum, { logs }) => sum + logs, 0),
      kept_outputs: steps.reduce((sum, { keptOutputs }) => sum + keptOutputs, 0),
      forks: [...new Set(steps.flatMap(({ forks }) => forks))],
      escaped: [...new Set(steps.flatMap(({ escaped }) => escaped))],
      cursor: encodePositionsCursor(progress),
    });
  },
});

/** Works for at most half of the request's time. */
async function takeSteps(ctx: RequestContext, selection: ErasureSelection, start: Progress) {
  const spareMs = remainingMs(ctx) / 2;
  const steps: Step[] = [];
  let progress = start;
  for (let taken = 0; taken < STEPS_MAX; taken += 1) {
    const [current] = progress.flatMap(([, position]) => position ?? []);
    if (current === undefined) break;
    const { results, positions } = await takeStep(ctx, selection, progress, current).catch((cause) => {
      if (taken === 0 || !(cause instanceof ProblemError)) throw cause;
      throw new ProblemError("outcome-unknown", `The erasure is incomplete (${cause.kind}).`, { cause });
    });
    steps.push(...results);
    progress = progressAfter(current, results, positions);
    if (results.some(({ obstacle }) => obstacle === "hold")) await ctx.api.world.sleep(HELD_MS);
    if (remainingMs(ctx) < spareMs) break;
  }
  return { steps, progress };
}

/** A check begins by telling each shard where all Raft logs end: see `LayerTerm.raiseFences`. */
async function takeStep(
  ctx: RequestContext,
  selection: ErasureSelection,
  progress: Progress,
  current: Position,
) {
  const ask = ({ api, scope, shard }: RequestContext, step: Pick<EraseRequest, "position" | "fences">) =>
    api.router.toLeader(scope, shard, { kind: "erase", ...selection, ...step });
  const beginsCheck = current.pass === "check" && current.after === "";
  const check = { ...current, pass: "check" } as const;
  const answers = beginsCheck ? await inEachShard(ctx, (shard) => ask(shard, { position: check })) : [];
  const fences = answers.map(({ end }) => end);
  return stepInEachShard(ctx, progress, async (shard, position): Promise<Step> => {
    const { pass } = position;
    if (pass === "spellings") {
      const { escaped, after } = await searchSpellings(shard, selection, position.after);
      return {
        logs: 0,
        keptOutputs: 0,
        forks: [],
        escaped,
        next: after === null ? null : { ...position, after },
      };
    }
    const step = await ask(shard, { position: { ...position, pass }, ...(fences.length > 1 && { fences }) });
    return { ...step, escaped: [], next: step.next && { ...step.next, round: current.round } };
  });
}

function progressAfter({ round, pass }: Position, steps: readonly Step[], reached: Progress): Progress {
  if (steps.some(({ obstacle }) => obstacle === "log")) {
    if (round < ROUNDS_MAX) return startOf(round + 1, "logs");
    throw new ProblemError(
      "outcome-unknown",
      "New logs keep appearing. Stop their writers, and erase again.",
    );
  }
  const next = passes[passes.indexOf(pass) + 1];
  return next !== undefined && isFinished(reached) ? startOf(round, next) : reached;
}
