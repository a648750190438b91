import type { NodeId } from "../../../src/raft/types.ts";
import type { Plan } from "./plan.ts";
import { type Surroundings, strikes } from "./world.ts";

/** The clients' end of a link: nothing cuts them off, but their calls get lost at a rate of their own. */
export const outside: NodeId = 0;

/** The links of one shard, on which calls are late, lost, doubled, replayed or cut off. */
export abstract class BaseNetwork<World extends Surroundings<Plan>> {
  readonly world: World;

  constructor(world: World) {
    this.world = world;
  }

  /** Asked on arrival, so that a cut also stops what is already in flight. */
  protected abstract isCut(from: NodeId, to: NodeId): boolean;

  protected abstract drawLatencyMs(): number;

  /** Carries something over a link, unless it gets lost. */
  travel(from: NodeId, to: NodeId, arrive: () => void, delayMs = 0): void {
    const { plan, coverage, scheduler } = this.world;
    const { loss } = from === outside || to === outside ? plan.clients : plan.network;
    if (strikes(this.world, loss, "message lost")) return;
    scheduler.after(this.drawLatencyMs() + delayMs, () => {
      if (this.isCut(from, to)) coverage.count("fault: message cut off");
      else arrive();
    });
  }

  protected sendOnceOrTwice(send: () => void): void {
    send();
    if (strikes(this.world, this.world.plan.network.doubling, "call doubled")) send();
  }

  /** May send a call again, up to `timeoutsMax` election timeouts later. */
  protected maybeReplay(timeoutsMax: number, send: () => void): void {
    const { random, plan, scheduler } = this.world;
    if (strikes(this.world, plan.network.replay, "call replayed late"))
      scheduler.after(random.float() ** 2 * plan.options.electionTimeoutMs * timeoutsMax, send);
  }
}
