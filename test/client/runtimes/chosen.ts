import { isNightly } from "../../suite/nightly.ts";
import { aDeadWorkerIsReplaced, workersTakeTurns } from "../scenarios/consumers.ts";
import { producesWhileLeadersCrash } from "../scenarios/produce.ts";
import { scenarios } from "../scenarios/scenarios.ts";

/** These take seconds each. "Everything at once" also runs producers and consumers while leaders crash. */
const long = [aDeadWorkerIsReplaced, workersTakeTurns, producesWhileLeadersCrash];

/** The names of the scenarios for a runtime. Node runs all of them, and at night every runtime does. */
export const scenariosFor = (runtime: string): readonly string[] =>
  Object.entries(scenarios)
    .filter(([, scenario]) => isNightly || runtime === "Node" || !long.includes(scenario))
    .map(([name]) => name);
