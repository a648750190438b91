// Sends an operator's request about a handler to the leaders of all shards. Each leader answers for its own
// logs. There is no transaction across shards, so a change may reach only some of them.

import { firstSlotOf } from "../../log/slot.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import { inEachShard, type RequestContext } from "../../routing/context.ts";
import type { Replay } from "../rules/state.ts";
import { type AnswerBody, type RequestBody, unwrapAnswer, wrapRequest } from "../wire/envelope.ts";
import type { HandlerOperation, HandlerResults } from "../wire/requests.ts";

export const handlerParams = z.object({
  handler: z
    .string()
    .regex(
      /^[A-Za-z0-9][\w.-]{0,63}$/,
      "must be up to 64 letters, digits and ._-, beginning with a letter or digit",
    )
    .meta({ description: "The name in the handler's declaration.", example: "invoicing" }),
});

export const handlerNotFound = (handler: string): ProblemError =>
  new ProblemError("not-found", `The Worker declares no handler ${handler}.`);

export const handlerInUse = (handler: string): ProblemError =>
  new ProblemError("conflict", `The Worker still declares ${handler}. Deploy it without the handler first.`);

export const replayInProgress = (handler: string): ProblemError =>
  new ProblemError("conflict", `An earlier replay of ${handler} has not finished. Wait until it has.`);

export const replayWithState = (handler: string): ProblemError =>
  new ProblemError(
    "conflict",
    `${handler} has state, which can't be computed again from its logs. A replay can only skip the record ` +
      "at which one log fails: name that log, and begin just after the record. In an imported log, it can " +
      "start the state once, at a sequence number that the log has. To change states, migrate " +
      "or set them, or deploy a second handler. See docs/reference/changing-state.md.",
  );

/**
 * Asks the leader of the request's log, or of the context's shard if it names none. Throws the problems of
 * `Router.toLeader`.
 */
export async function askLeader<R extends RequestBody>(
  { api, scope, shard }: RequestContext,
  body: R,
): Promise<AnswerBody<R>> {
  const request = wrapRequest(body);
  const { name } = request;
  const asking =
    name === undefined
      ? api.router.toLeader(scope, shard, request)
      : api.shards.toLeader(scope, shard, name, request);
  return unwrapAnswer(body, await asking);
}

/** Asks the leader of the context's shard. Throws its refusal, and the problems of `Router.toLeader`. */
export async function sendOperation<O extends HandlerOperation>(
  ctx: RequestContext,
  handler: string,
  operation: O,
): Promise<HandlerResults[O["kind"]]> {
  const answer = await askLeader(ctx, { kind: "handler", handler, operation });
  if (answer.kind === "handler") return answer.result as HandlerResults[O["kind"]];
  if (answer.reason === "handler-not-found") throw handlerNotFound(handler);
  if (answer.reason === "handler-in-use") throw handlerInUse(handler);
  if (answer.reason === "other-pattern")
    throw new ProblemError(
      "conflict",
      `A leader has other logs for ${handler}. Wait for the deployment to end.`,
    );
  if (answer.reason === "too-many-redrives")
    throw new ProblemError(
      "too-many-requests",
      `Too many retries are waiting in one log. Is ${handler} paused?`,
    );
  if (answer.reason === "replay-in-progress") throw replayInProgress(handler);
  if (answer.reason === "handler-blocked")
    throw new ProblemError("handler-blocked", `${handler} waits for another handler. Its status says why.`);
  if (answer.reason === "replay-with-state") throw replayWithState(handler);
  throw new ProblemError("overtaken", `Another request has changed ${handler} meanwhile.`);
}

/** Like `sendOperation`, for a read-only operation, which never fails with `outcome-unknown`. */
export function sendReadOnlyOperation<
  O extends HandlerOperation & { kind: "describe" | "count" | "letters" | "calls" | "timers" | "states" },
>(ctx: RequestContext, handler: string, operation: O): Promise<HandlerResults[O["kind"]]> {
  return treatAsReadOnly(ctx, sendOperation(ctx, handler, operation));
}

/** Turns `outcome-unknown` into `no-leader`, for a request to the leader that changes nothing. */
export async function treatAsReadOnly<T>(ctx: RequestContext, asking: Promise<T>): Promise<T> {
  try {
    return await asking;
  } catch (error) {
    if (!(error instanceof ProblemError) || error.kind !== "outcome-unknown") throw error;
    throw new ProblemError("no-leader", `The leader of ${ctx.shard.name} did not answer.`);
  }
}

/**
 * A `catch` callback that returns null if a shard does not know the handler, as after an interrupted
 * deletion.
 */
export function nullIfHandlerUnknown(error: unknown): null {
  if (error instanceof ProblemError && error.kind === "not-found") return null;
  throw error;
}

interface Described {
  /** The timestamp for the next change, which is later than all earlier changes. */
  readonly at: number;
  /** False if the handler is no longer in the code. */
  readonly isDeclared: boolean;
  /** What each shard that knows the handler has answered, with the shard's first slot. */
  readonly shards: readonly (HandlerResults["describe"] & { readonly slot: number })[];
}

/**
 * Asks all leaders before a change. If a shard has no leader, the request fails here, before any shard has
 * changed. Throws `not-found`, and `unavailable` while a deployment adds or removes the handler.
 */
export async function describeHandler(ctx: RequestContext, handler: string): Promise<Described> {
  const answers = await inEachShard(ctx, async (there) => {
    const answer = await sendReadOnlyOperation(there, handler, { kind: "describe" }).catch(
      nullIfHandlerUnknown,
    );
    return answer && { ...answer, slot: firstSlotOf(there.shard.name) };
  });
  const shards = answers.filter((answer) => answer !== null);
  const stamps = shards.map(({ changedAt }) => changedAt);
  if (stamps.length === 0) throw handlerNotFound(handler);
  const isDeclared = answers.some((answer) => answer?.isDeclared);
  if (isDeclared && !answers.every((answer) => answer?.isDeclared))
    throw new ProblemError("unavailable", `Only some shards know ${handler}: a deployment is in progress.`);
  return { at: Math.max(ctx.api.world.now(), Math.max(...stamps) + 1), isDeclared, shards };
}

/**
 * Counts what a replay of one log would repeat. Throws `log-not-found` unless the handler has the log.
 * Without `from`, it only checks that.
 */
export async function countReplayInLog(
  ctx: RequestContext,
  handler: string,
  log: string,
  from: Replay["from"] | null,
): Promise<number> {
  const counts = await inEachShard(ctx, (shard) =>
    sendReadOnlyOperation(shard, handler, { kind: "count", log, from, after: null }),
  );
  // A log that a split has just moved may be in two answers. The later shard has its newer state.
  const count = counts.findLast(({ logs }) => logs > 0);
  if (count !== undefined) return count.records;
  throw new ProblemError("log-not-found", `There is no log ${log} that matches the pattern of ${handler}.`);
}
