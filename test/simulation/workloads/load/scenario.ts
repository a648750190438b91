import { producers } from "../../../../scripts/bench/reference/workload.ts";
import { Random } from "../../world/random.ts";

/** An open load on three distant nodes, and the one fault that disturbs it. */
export interface Scenario {
  /** The appends a second that a leader can take: see `Instance.charge`. */
  readonly capacity: number;
  /** In a burst, Cloudflare refuses the calls to a node that has this many events in its queue. */
  readonly queuedMax: number;
  /** The requests a second before, during and after the fault. */
  readonly perSecond: number;
  readonly isolates: number;
  /** The fraction of the Worker's requests that are cancelled at a random time, unless they end first. */
  readonly cancelled: number;
  /** How long the clients retry on top of the Worker. */
  readonly retryForMs: number;
  /**
   * A burst raises the load to three times the capacity. In a detour, the nearest follower is lost and the
   * round trips triple. The other faults are outages of these regions.
   */
  readonly fault: "burst" | "detour" | "leader" | "leader and follower" | "followers";
  readonly faultMs: number;
  /** Whether calls into and out of a lost region fail quickly, or hang until it is back. */
  readonly mode: "fail" | "hang";
  /** Whether the load pauses during the outage, apart from a single append. */
  readonly isLone: boolean;
}

const outage: Scenario = {
  capacity: 300,
  queuedMax: Infinity,
  perSecond: 100,
  isolates: 1,
  cancelled: 0,
  retryForMs: 0,
  fault: "leader and follower",
  faultMs: 8_000,
  mode: "fail",
  isLone: false,
};

const burst: Scenario = { ...outage, capacity: 150, perSecond: 25, fault: "burst", faultMs: 6_000 };

/** The scenarios of `npm run sim:load`. */
export const scenarios = {
  outage,
  "outage-many": { ...outage, capacity: 150, perSecond: 30, isolates: producers.length },
  "outage-cancelled": { ...outage, capacity: 150, perSecond: 30, cancelled: 0.5, mode: "hang" },
  "outage-lone": { ...outage, perSecond: 5, faultMs: 12_000, isLone: true },
  "outage-lone-hang": { ...outage, perSecond: 5, faultMs: 12_000, isLone: true, mode: "hang" },
  detour: { ...outage, perSecond: 80, fault: "detour", faultMs: 10_000 },
  burst,
  "burst-many": { ...burst, isolates: producers.length },
} satisfies Record<string, Scenario>;

/** Whether a seed of `--cluster` plays a scenario instead. Those cost several times as much as the others. */
export const hasOpenLoad = (seed: number): boolean => seed % 24 === 23;

/** A seed's nodes are slower than real ones, so that fewer requests overload them. */
export function drawScenario(seed: number): Scenario {
  const random = new Random(seed ^ 0x10ad);
  const fault = random.pick(["burst", "leader", "leader and follower", "followers"] as const);
  return {
    capacity: 150,
    perSecond: random.pick([10, 20, 40]),
    isolates: random.pick([1, 1, 5, producers.length]),
    cancelled: random.pick([0, 0.05, 0.3]),
    // Clients that retry would prolong a burst until all its appends are stored.
    retryForMs: fault === "burst" ? 0 : random.pick([0, 60_000]),
    fault,
    faultMs: random.between(4_000, 9_000),
    mode: random.pick(["fail", "hang"]),
    isLone: false,
    queuedMax: random.pick([20, Infinity]),
  };
}
