import { UsageError } from "../options.ts";
import { type ContenderName, contenders } from "./contenders.ts";
import { type WorkloadName, workloads, yardstickOf } from "./workloads.ts";

export interface Choice {
  readonly contenders: readonly ContenderName[];
  readonly workloads: readonly WorkloadName[];
}

export const contenderNames = Object.keys(contenders) as ContenderName[];
export const workloadNames = Object.keys(workloads) as WorkloadName[];

/**
 * What `--only` names: contenders, workloads, and families of workloads, such as `append`. All contenders if
 * it names none, and so for workloads. Throws `UsageError`.
 */
export function choiceOf(text: string): Choice {
  const names = text.split(",").filter((name) => name !== "");
  const isChosen = (workload: WorkloadName): boolean =>
    names.some((name) => workload === name || workload.startsWith(`${name}-`));
  const chosen: Choice = {
    contenders: contenderNames.filter((name) => names.includes(name)),
    workloads: workloadNames.filter(isChosen),
  };
  for (const name of names) assertKnown(name);
  return {
    contenders: chosen.contenders.length > 0 ? chosen.contenders : contenderNames,
    workloads: chosen.workloads.length > 0 ? chosen.workloads : workloadNames,
  };
}

/** What a check measures for these workloads: Timberline, and their yardsticks. */
export function withYardsticks(names: readonly WorkloadName[]): Choice {
  const yardsticks = names.map(yardstickOf);
  const contenders = new Set(yardsticks.map(({ contender }) => contender));
  const units = new Set(yardsticks.map(({ workload }) => workload));
  return {
    contenders: contenderNames.filter(
      (name) => name === "timberline" || new Set<string>(contenders).has(name),
    ),
    workloads: workloadNames.filter((name) => names.includes(name) || units.has(name)),
  };
}

function assertKnown(name: string): void {
  const isKnown = [...contenderNames, ...workloadNames].some((known) => `${known}-`.startsWith(`${name}-`));
  if (!isKnown) throw new UsageError(`--only knows no "${name}"`);
}
