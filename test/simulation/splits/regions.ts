import { optionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { locations, type Region } from "../../../src/protocol/platform/regions.ts";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import type { Call } from "../../../src/routing/world.ts";
import { defaultMemoryLimits } from "../../../src/store/memory.ts";
import { Isolate } from "./isolate.ts";
import type { Machine } from "./machine.ts";
import { Network } from "./network.ts";
import { drawSplitPlan } from "./plan.ts";
import { bootstrap } from "./simulate.ts";
import { SplitWorld } from "./world.ts";

export const regions = ["wnam", "enam", "weur"] as const;

/**
 * A network without chance faults, whose calls take as long as between real regions. All Workers are in one
 * region.
 */
export class Regions extends Network {
  readonly world: SplitWorld;
  /** Each way takes between once and this many times as long as usual. */
  jitter = 1;
  /** The region whose calls fail at once. */
  failing: string | null = null;
  /** The requests that Workers and nodes have sent. */
  requests = 0;
  readonly #client: Region;

  constructor(world: SplitWorld, client: Region) {
    super(world);
    this.world = world;
    this.#client = client;
  }

  /** An isolate that has just started. */
  isolate(): Isolate {
    const fixed = { env: {} as Call["env"], location: locations[this.#client], preferred: undefined };
    return new Isolate(this.world, this, fixed);
  }

  override send(...[from, id, messages, failed, answered]: Parameters<Network["send"]>): void {
    if (this.#fails(from, this.machine(from.shard, id))) this.world.scheduler.after(1, failed);
    else super.send(from, id, messages, failed, answered);
  }

  override call(...[from, to, request, terms, done]: Parameters<Network["call"]>): void {
    this.requests += 1;
    if (this.#fails(from, this.machine(to.shard, to.id))) this.world.scheduler.after(1, () => done(null));
    else super.call(from, to, request, terms, done);
  }

  protected override travel(from: Machine | null, to: Machine | null, arrive: () => void): void {
    const { scheduler, random } = this.world;
    const usualMs = 0.5 + roundTripMs(this.#regionOf(from), this.#regionOf(to)) / 2;
    scheduler.after(
      usualMs * (1 + random.float() * (this.jitter - 1)),
      () => this.isCut(from, to) || arrive(),
    );
  }

  #fails(...ends: readonly (Machine | null)[]): boolean {
    return ends.some((one) => one !== null && this.#regionOf(one) === this.failing);
  }

  #regionOf(machine: Machine | null): string {
    return machine === null ? this.#client : (this.world.plan.regions[machine.id - 1] ?? "");
  }
}

/** Plays a scene in simulated time, with the timing of production. The leaders are in wnam. */
export async function inRegions(
  client: Region,
  shards: number,
  scene: (network: Regions) => Promise<void>,
  nodes: readonly Region[] = regions,
): Promise<void> {
  const drawn = drawSplitPlan(1);
  const options = optionsFrom({
    TIMBERLINE_PLAN: "paid",
    TIMBERLINE_LEADER_REGIONS: "wnam",
    TIMBERLINE_FOLLOW_WRITERS: "off",
  });
  const world = new SplitWorld(1, false, {
    ...drawn,
    options,
    memory: defaultMemoryLimits,
    shards,
    regions: nodes,
    nodes: nodes.length,
    hasRelays: false,
    decay: null,
    network: { ...drawn.network, timeoutMs: options.electionTimeoutMs },
    disk: { ...drawn.disk, syncMsMin: 1, syncMsMax: 1 },
    clock: { ...drawn.clock, drift: 0, alarmLostAfterMs: 2_000 },
  });
  world.healed = true;
  const network = new Regions(world, client);
  bootstrap(world, network);
  let isOver = false;
  const play = async (): Promise<void> => {
    await world.sleep(10_000);
    await scene(network);
    isOver = true;
  };
  world.spawn(play());
  await world.runUntil(() => isOver);
  for (const { disk } of network.machines) disk.recycle();
  if (!isOver) throw new Error("nothing happens any more");
}
