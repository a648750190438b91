import type { ClusterPlan } from "../cluster/plan.ts";
import { drawScenario, hasOpenLoad, type Scenario } from "../workloads/load/scenario.ts";
import type { PlatformMutant } from "./needs.ts";

const draws =
  (suits: (scenario: Scenario) => boolean) =>
  ({ seed }: ClusterPlan): boolean =>
    hasOpenLoad(seed) && suits(drawScenario(seed));

/** Known faults that show only under open load. */
export const loadMutants: readonly PlatformMutant[] = [
  {
    name: "load: each request searches for the leader by itself",
    file: "src/routing/throttle.ts",
    original: "if (search.isOn(now)) {",
    fault: "if (false) {",
    needs: draws(
      ({ fault, mode, isolates }) => fault === "leader and follower" && mode === "fail" && isolates === 1,
    ),
  },
  {
    name: "load: a leader sheds nothing",
    file: "src/node/serving/admission.ts",
    original: "mustShed(deps, request)",
    fault: "false",
    needs: draws(({ fault, queuedMax }) => fault === "burst" && queuedMax === Infinity),
  },
  {
    name: "load: Cloudflare's overload error counts as `busy`",
    file: "src/protocol/transport/transport-error.ts",
    original: '"platform-overloaded"',
    fault: '"busy"',
    needs: draws(({ fault, queuedMax }) => fault === "burst" && queuedMax < Infinity),
  },
];
