/** Events of a run before its faults end. */
export const defaultEvents = 5_000;

/** The same for a run with splits, whose events cost more. */
export const splitEvents = 3_000;

/** The command that shows a finding again, step by step. */
export function replayCommand(seed: number, events: number, hasSplits = false): string {
  const length = events === (hasSplits ? splitEvents : defaultEvents) ? "" : ` --events ${events}`;
  return `npm run sim --${hasSplits ? " --splits" : ""} --from ${seed} --seeds 1${length} --trace`;
}
