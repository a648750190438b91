/** The events of each search's runs, before their faults end. All but the first two run on the platform. */
export const simulations = {
  core: 5_000,
  snapshots: 3_000,
  mixed: 1_500,
  cluster: 2_000,
  splits: 3_000,
  handlers: 1_000,
  states: 2_000,
  consumers: 3_000,
  changes: 1_500,
};

export type Simulation = keyof typeof simulations;

/** The command that shows a finding again, step by step. */
export function replayCommand(seed: number, events: number, simulation: Simulation = "core"): string {
  const flag = simulation === "core" ? "" : ` --${simulation}`;
  const length = events === simulations[simulation] ? "" : ` --events ${events}`;
  return `npm run sim --${flag} --from ${seed} --seeds 1${length} --trace`;
}
