/** Events of a run before its faults end. */
export const defaultEvents = 5_000;

/** The same for a run with splits, whose events cost more. */
export const splitEvents = 3_000;

/** The searches: the flag that chooses each, its events, and the program of its threads. */
export const simulations = {
  core: { flag: "", events: defaultEvents, program: "search-worker.ts" },
  splits: { flag: " --splits", events: splitEvents, program: "splits/search-worker.ts" },
  cluster: { flag: " --cluster", events: 2_000, program: "cluster/search-worker.ts" },
  snapshots: { flag: " --snapshots", events: 3_000, program: "snapshots/search-worker.ts" },
  handlers: { flag: " --handlers", events: 1_000, program: "cluster/handlers/search-worker.ts" },
  states: { flag: " --states", events: 2_000, program: "cluster/states/search-worker.ts" },
};

export type Simulation = keyof typeof simulations;

/** The command that shows a finding again, step by step. */
export function replayCommand(seed: number, events: number, simulation: Simulation = "core"): string {
  const { flag, events: usual } = simulations[simulation];
  const length = events === usual ? "" : ` --events ${events}`;
  return `npm run sim --${flag} --from ${seed} --seeds 1${length} --trace`;
}
