/** Draws the handlers of an application, and the load that hangs in them. */
import { type PoolOptions, runnerPoolsByPlan } from "../../../../src/protocol/platform/node-options.ts";
import type { Random } from "../../../simulation/world/random.ts";
import { range } from "../../../support/range.ts";

/** Who hangs. A crowd is many tenants, and a known crowd is watched until each of them has timed out. */
export type Culprit = "tenant" | "tenant everywhere" | "crowd" | "known crowd" | "both";

export interface HandlerPlan {
  readonly name: string;
  readonly form: "record" | "batch";
  readonly options: { readonly maxConcurrency?: number; readonly maxRetries: number };
  readonly stateBytes: number;
  readonly heedsSignal: boolean;
}

/** Logs that hang in one handler. They belong to the tenants `bad-0`, `bad-1` and so on, in turn. */
export interface Load {
  readonly handler: string;
  readonly tenants: number;
  readonly logs: number;
  /** For each log. */
  readonly records: number;
  readonly recordBytes: number;
}

export interface Plan {
  readonly pool: PoolOptions;
  readonly handlers: readonly HandlerPlan[];
  readonly loads: readonly Load[];
  /** Whether the load is older than the handlers, which then have to scan for it. */
  readonly isDeployedLate: boolean;
  /** The size of the neighbors' first records. Later ones are small, which keeps a seed cheap. */
  readonly probeBytes: number;
}

const smallJobs = { handler: "h0", tenants: 400, logs: 400, records: 1, recordBytes: 4_000 };
const smallPool = { ...runnerPoolsByPlan.paid, runnersMax: 4 };

/** A heavy plan fills the memory for jobs, and any other fills the runners. */
export function drawPlan(random: Random, culprit: Culprit, isHeavy: boolean): Plan {
  const count = random.between(2, culprit === "tenant everywhere" ? 6 : 3);
  const handlers = range(0, count).map((nth) => drawHandler(random, `h${nth}`, isHeavy));
  const bytes = isHeavy ? 15_000_000 : 0;
  const ofTenant = (handler: string, share: number) => ({
    ...drawLogs(random, bytes * share),
    handler,
    tenants: 1,
  });
  const ofCrowd = () => {
    const load = drawLogs(random, bytes);
    return { ...load, handler: "h0", tenants: Math.ceil(load.logs / random.pick([1, 1, 3])) };
  };
  const loads = {
    tenant: () => [ofTenant("h0", 0.7)],
    "tenant everywhere": () => handlers.map(({ name }) => ofTenant(name, 1 / count)),
    // Small jobs still begin when large ones wait for memory, and so take what those have left.
    crowd: () => [ofCrowd(), ...(isHeavy ? [smallJobs] : [])],
    "known crowd": () => [ofCrowd()],
    both: () => [ofCrowd(), ofTenant("h1", 0.4)],
  }[culprit]();
  return {
    pool: isHeavy
      ? runnerPoolsByPlan.paid
      : random.pick([runnerPoolsByPlan.paid, runnerPoolsByPlan.free, smallPool]),
    handlers,
    loads: culprit === "crowd" || random.chance(0.5) ? loads : loads.toReversed(),
    isDeployedLate: random.chance(0.2),
    probeBytes: random.pick(isHeavy ? [5_000, 110_000, 1_000_000] : [0, 5_000]),
  };
}

function drawHandler(random: Random, name: string, isHeavy: boolean): HandlerPlan {
  const isLimited = !isHeavy && random.chance(0.6);
  return {
    name,
    form: random.pick(["record", "batch"]),
    options: {
      maxRetries: random.pick([0, 20, 20]),
      ...(isLimited && { maxConcurrency: random.pick([1, 2, 3, 6, 10, 16]) }),
    },
    stateBytes: random.pick([0, 5_000]),
    heedsSignal: random.chance(0.5),
  };
}

function drawLogs(random: Random, bytes: number): Pick<Load, "logs" | "records" | "recordBytes"> {
  if (bytes === 0) return { logs: random.between(10, 30), records: random.between(1, 3), recordBytes: 0 };
  const logBytes = random.pick([120_000, 250_000, 600_000, 1_000_000]);
  const records = logBytes === 250_000 ? 2 : 1;
  return { logs: Math.ceil(bytes / logBytes), records, recordBytes: logBytes / records };
}
