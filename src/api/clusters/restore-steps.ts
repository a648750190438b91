import { isRefused } from "../../log/outcome.ts";
import type { RestoreCommand } from "../../log/types.ts";
import { failureProblem } from "../../routing/attempts.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { carryOut, leftMs, type Visit } from "../../routing/visit.ts";

/** The most turns of one request. A turn makes a call to each of up to 16 groups, and a Worker may make only 1,000 calls. */
const turnsMax = 32;

/**
 * Carries out the steps of a restore. Returns how many of the first steps are done: all with one group, else at least one. Some
 * later steps may be done too. Throws the problems of `Router.toLeader`, and those of refusals.
 */
export async function takeSteps(at: Visit, steps: readonly RestoreCommand[]): Promise<number> {
  const hasSeveralGroups = (): boolean => (at.api.roster.groups(at.cluster)?.length ?? 1) > 1;
  if (steps.length === 0) return 0;
  if (hasSeveralGroups()) return inTurns(at, steps);
  // A new isolate learns the number of groups from this answer. Then the steps that were done can be done again.
  try {
    if ((await sendToGroup(at, steps)).length === 0) return steps.length;
  } catch (error) {
    if (!hasSeveralGroups()) throw error;
  }
  return inTurns(at, steps);
}

/**
 * Takes the steps up to the next fork in all groups at once, then the fork's first step alone, and so on. A fork begins after all
 * earlier steps of its source, and before all later ones. No turn begins in the second half of the time, unless no step is done.
 */
async function inTurns(at: Visit, steps: readonly RestoreCommand[]): Promise<number> {
  const halfMs = leftMs(at) / 2;
  let left = steps;
  for (let turn = 1; left[0] !== undefined; turn += 1) {
    const fork = left.findIndex(({ step }) => step.kind === "begin" && step.fork !== null);
    if (fork === 0) {
      await carryOut(at, left[0]);
      left = left.slice(1);
    } else {
      const end = fork === -1 ? left.length : fork;
      left = [...(await sendToHolders(at, left.slice(0, end))), ...left.slice(end)];
    }
    if (left[0] !== steps[0] && (turn >= turnsMax || leftMs(at) < halfMs)) break;
  }
  return left[0] === undefined ? steps.length : steps.indexOf(left[0]);
}

/** Sends each step to the group that holds its log, as far as this isolate knows. Returns the steps that are not done, in order. */
async function sendToHolders(
  at: Visit,
  steps: readonly RestoreCommand[],
): Promise<readonly RestoreCommand[]> {
  const { api, call, cluster } = at;
  const holderOf = ({ name }: RestoreCommand) => api.groups.holder(cluster, name);
  const sent = [...Map.groupBy(steps, (step) => holderOf(step).group)].map(([group, own]) => {
    // The slot only shows the node that the request is for its group. So the slot of any alias serves for all steps.
    const [slot] = own.flatMap((step) => holderOf(step).alias ?? []);
    const carried = { ...call.carried, ...(slot !== undefined && { slot }) };
    return sendToGroup({ api, call: { ...call, carried }, cluster: group }, own);
  });
  const undone = new Set((await Promise.all(sent)).flat());
  return steps.filter((step) => undone.has(step));
}

/** Sends steps to the leader of the visit's group. The leader stops at a name that has an alias. Returns the steps from there on. */
async function sendToGroup(
  { api, call, cluster }: Visit,
  commands: readonly RestoreCommand[],
): Promise<readonly RestoreCommand[]> {
  const { answers } = await api.router.toLeader(call, cluster, { kind: "commands", commands });
  for (const [at, answer] of answers.entries()) {
    if (answer.kind === "failure") throw failureProblem(answer.reason, cluster.name, answer.limit);
    if (!isRefused(answer.outcome)) continue;
    const { refusal } = answer.outcome;
    const name = commands[at]?.name ?? "";
    if (refusal.reason !== "moved") throw refusalProblem(refusal, name);
    // The later answers only repeat this refusal: they say nothing about their own names.
    api.groups.learn(cluster, name, refusal.slot);
    return commands.slice(at);
  }
  return [];
}
