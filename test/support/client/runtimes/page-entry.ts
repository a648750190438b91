/** Lets a test run one scenario in a page. */
import { scenarios } from "../scenarios/scenarios.ts";

Object.assign(globalThis, { runScenario: (name: string, setting: never) => scenarios[name]?.(setting) });
