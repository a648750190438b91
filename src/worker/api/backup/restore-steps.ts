// Sends the steps of a restore to the shards that hold their logs. The steps of one log must stay in order,
// and a fork must stay in order with its source. Every step is idempotent, so when in doubt we send it again.

import { FORGOTTEN_LOG } from "../../../log/limits.ts";
import { isRefused } from "../../../log/outcome.ts";
import { createCommand } from "../../../log/state.ts";
import type { RestoreCommand } from "../../../log/types.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import { failureRules } from "../../../protocol/transport/failures.ts";
import { failureProblem } from "../../../routing/attempts.ts";
import { executeCommand, inEachShard, type RequestContext, remainingMs } from "../../../routing/context.ts";
import { refusalProblem } from "../../../routing/refusal.ts";

/** Limits on the rounds of a request and the RPCs of a round, because a Worker may make only 1,000 RPCs. */
const ROUNDS_MAX = 32;
const RPCS_MAX = 16;

/**
 * Carries out the steps of a restore. Returns how many are done, counted from the start. That is at least
 * one. Some later steps may be done too. Throws the problems of `Router.toLeader`, and those of refusals.
 */
export async function runRestoreSteps(
  ctx: RequestContext,
  steps: readonly RestoreCommand[],
): Promise<number> {
  const hasSeveralShards = (): boolean => (ctx.api.membership.shards(ctx.shard)?.length ?? 1) > 1;
  if (steps.length === 0) return 0;
  if (hasSeveralShards()) return inRounds(ctx, steps);
  // We believe that there is one shard, but the answer may reveal more: this isolate may be new, or the
  // cluster may just have split. Then we start over in rounds.
  try {
    const done = steps.length - (await sendToShard(ctx, steps)).length;
    if (done === steps.length || (done > 0 && !hasSeveralShards())) return done;
  } catch (error) {
    if (!hasSeveralShards()) throw error;
  }
  return inRounds(ctx, steps);
}

/**
 * Runs the steps in all shards in parallel, up to the next one that may need an alias. Then it runs that step
 * alone, and so on. So a fork begins after all earlier steps of its source, and before all later ones. No
 * round begins in the second half of the time, unless no step is done.
 */
async function inRounds(ctx: RequestContext, steps: readonly RestoreCommand[]): Promise<number> {
  const halfMs = remainingMs(ctx) / 2;
  let left = steps;
  let tried: RestoreCommand | undefined;
  for (let round = 1; left[0] !== undefined; round += 1) {
    const alone = left.findIndex(needsAlias);
    // If the last round left this step undone, send it through the normal routing, which copes with a stale
    // alias.
    if (alone === 0 || left[0] === tried) {
      try {
        await executeCommand(ctx, left[0]);
      } catch (error) {
        const isBusy = error instanceof ProblemError && error.kind === "too-many-requests";
        if (isBusy && left[0] !== steps[0]) break;
        throw error;
      }
      left = left.slice(1);
    } else {
      tried = left[0];
      const end = alone === -1 ? left.length : alone;
      left = [...(await sendToHolders(ctx, left.slice(0, end))), ...left.slice(end)];
    }
    const hasProgressed = left[0] !== steps[0];
    if (hasProgressed && (round >= ROUNDS_MAX || remainingMs(ctx) < halfMs)) break;
  }
  return left[0] === undefined ? steps.length : steps.indexOf(left[0]);
}

/** Whether a step begins a fork, whose name may need an alias. */
const needsAlias = ({ step }: RestoreCommand): boolean => step.kind === "begin" && step.fork !== null;

/**
 * Sends each step to the shard that holds its log, as far as this isolate knows. Returns the steps that are
 * not done, in order. An RPC carries one slot, which must be correct for all its logs: the shard checks only
 * that slot, and may create the logs there.
 */
async function sendToHolders(
  ctx: RequestContext,
  steps: readonly RestoreCommand[],
): Promise<readonly RestoreCommand[]> {
  const { api, scope } = ctx;
  const locate = ({ name }: RestoreCommand) => api.shards.locate(ctx.shard, name);
  const send = async (own: readonly RestoreCommand[], order: number): Promise<readonly RestoreCommand[]> => {
    if (own[0] === undefined || order >= RPCS_MAX) return own;
    const { shard, alias } = locate(own[0]);
    const header = { ...scope.header, ...(alias !== null && { slot: alias }) };
    try {
      return await sendToShard({ api, scope: { ...scope, header }, shard }, own);
    } catch (error) {
      // We have just learned of a split. Report all steps as undone, since repeating them is harmless.
      if (own.some((step) => locate(step).shard.name !== shard.name)) return own;
      throw error;
    }
  };
  const rpcs = Map.groupBy(steps, (step) => locate(step).alias ?? locate(step).shard.name);
  const undone = new Set((await Promise.all([...rpcs.values()].map(send))).flat());
  return steps.filter((step) => undone.has(step));
}

/**
 * Sends steps to the leader of the context's shard, which stops at the first refusal. If that refusal is
 * `moved`, or the leader is busy, returns the remaining steps, so that the caller can send them again.
 */
async function sendToShard(
  { api, scope, shard }: RequestContext,
  commands: readonly RestoreCommand[],
): Promise<readonly RestoreCommand[]> {
  const { answers } = await api.router.toLeader(scope, shard, { kind: "commands", commands });
  for (const [at, answer] of answers.entries()) {
    // An error would make the client start over. Suppose that the first step restores a large timer that is
    // due. It fires, each retry restores it again, and the leader never has room for the later steps.
    if (answer.kind === "failure" && failureRules[answer.reason].repeatedBy === "restore")
      return commands.slice(at);
    if (answer.kind === "failure") throw failureProblem(answer.reason, shard.name, answer.limit);
    if (!isRefused(answer.outcome)) continue;
    const { refusal } = answer.outcome;
    const name = commands[at]?.name ?? "";
    if (refusal.reason !== "moved") throw refusalProblem(refusal, name);
    // The later answers only repeat this refusal: they say nothing about their own names.
    api.shards.learn(shard, name, refusal.slot);
    return commands.slice(at);
  }
  return [];
}

/** How many pages of forgotten names one RPC can change. */
const PAGES_PER_RPC = 8;

/** Restores forgotten names, each in its shard. Throws the problems of `Router.toLeader`. */
export async function restoreForgottenNames(ctx: RequestContext, command: RestoreCommand): Promise<void> {
  const commands = [createCommand(FORGOTTEN_LOG), ...Array.from({ length: PAGES_PER_RPC }, () => command)];
  await inEachShard(ctx, async ({ api, scope, shard }) => {
    for (;;) {
      const { answers } = await api.router.toLeader(scope, shard, { kind: "commands", commands });
      for (const answer of answers) {
        if (answer.kind === "failure") throw failureProblem(answer.reason, shard.name, answer.limit);
        if (isRefused(answer.outcome)) throw refusalProblem(answer.outcome.refusal, FORGOTTEN_LOG);
        if (answer.outcome.kind === "restored" && answer.outcome.whole) return;
      }
    }
  });
}
