import { integerOption, parseCommandLine, UsageError } from "../../../scripts/options.ts";
import { type Bounds, boundNames, none } from "./bounds.ts";
import type { Limits } from "./exploration.ts";
import { type Scenario, scenarios } from "./scenarios.ts";
import { starts } from "./start.ts";

export interface Command {
  readonly scenarios: readonly Scenario[];
  readonly limits: Limits;
  /** Puts each known fault into the core, and reports which ones are found. */
  readonly mutants: boolean;
  /** Stops at the first scenario with a fault. */
  readonly first: boolean;
}

/** Most scenarios need fewer states. The largest are cut off, so that all together take a few minutes. */
const scenarioStates = "3000000";
/**
 * A smaller limit, because a fault that is not found costs all scenarios. Enough for the fault of figure 8,
 * the deepest.
 */
const mutantStates = "330000";

export const USAGE = `Usage: npm run explore -- [options]

Runs the core of Raft through every order of events within bounds. Exits with 1 if a check fails, and
prints the shortest sequence of steps that leads to the failure.

  --states N     Cuts a scenario off after N states (default ${scenarioStates}; with --mutants ${mutantStates})
  --depth N      Cuts a scenario off after N steps
  --mutants      Puts known faults into a copy of the core, and prints which are found
  --first        Stops at the first finding
  --help         Shows this help

These options describe one scenario of your own, which runs instead of the usual ones:

  --start NAME   The initial state: ${Object.keys(starts).join(", ")}
  --BOUND N      An upper limit, where BOUND is one of: ${boundNames.join(", ")}`;

const text = { type: "string" } as const;

/** The scenarios that the command line selects: all, or one with its own bounds. Throws `UsageError`. */
export function parseCommand(): Command {
  const { values } = parseCommandLine({
    options: {
      start: text,
      nodes: text,
      terms: text,
      timeouts: text,
      heartbeats: text,
      proposals: text,
      transactions: text,
      reads: text,
      crashes: text,
      duplicates: text,
      rests: text,
      delegations: text,
      writingReads: text,
      compactions: text,
      failedCalls: text,
      depth: { ...text, default: "1000" },
      states: text,
      mutants: { type: "boolean", default: false },
      first: { type: "boolean", default: false },
    },
  });
  const { mutants, first } = values;
  const states = values.states ?? (mutants ? mutantStates : scenarioStates);
  const limits = { depth: natural("depth", values.depth), states: natural("states", states) };
  const given = boundNames.flatMap((name) => {
    const value = values[name];
    return value === undefined ? [] : [[name, natural(name, value)] as const];
  });
  const isOwn = values.start !== undefined || given.length > 0;
  const own = ownScenario(values.start ?? "empty", Object.fromEntries(given));
  return { scenarios: isOwn ? [own] : scenarios, limits, mutants, first };
}

const least: Bounds = {
  terms: 2,
  timeouts: 2,
  ...none,
};

function ownScenario(start: string, given: Partial<Bounds>): Scenario {
  if (start !== "empty" && starts[start] === undefined)
    throw new UsageError(`--start must be one of ${Object.keys(starts).join(", ")}`);
  return { name: "as given", start, bounds: { ...least, ...given } };
}

const natural = (name: string, value: string): number =>
  integerOption(name, value, 0, Number.MAX_SAFE_INTEGER);
