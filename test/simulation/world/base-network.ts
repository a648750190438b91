import { type Surroundings, strikes } from "./world.ts";

/**
 * Links on which calls are late, lost, doubled, replayed or cut off. Each simulator decides what the ends of
 * a link are, and what its calls carry.
 */
export abstract class BaseNetwork<End> {
  readonly #world: Surroundings;
  readonly #outside: End;

  /** `outside` is the clients' end of a link. Their calls get lost at a rate of their own. */
  constructor(world: Surroundings, outside: End) {
    this.#world = world;
    this.#outside = outside;
  }

  /** Asked on arrival, so that a cut also stops what is already in flight. */
  protected abstract isCut(from: End, to: End): boolean;

  protected abstract drawLatencyMs(): number;

  /** Carries something over a link, unless it gets lost. */
  protected travel(from: End, to: End, arrive: () => void, delayMs = 0): void {
    const { plan, coverage, scheduler } = this.#world;
    const { loss } = from === this.#outside || to === this.#outside ? plan.clients : plan.network;
    if (strikes(this.#world, loss, "message lost")) return;
    scheduler.after(this.drawLatencyMs() + delayMs, () => {
      if (this.isCut(from, to)) coverage.count("fault: message cut off");
      else arrive();
    });
  }

  protected sendOnceOrTwice(send: () => void): void {
    send();
    if (strikes(this.#world, this.#world.plan.network.doubling, "call doubled")) send();
  }

  /** May send a call again, up to `timeoutsMax` election timeouts later. */
  protected maybeReplay(timeoutsMax: number, send: () => void): void {
    const { random, plan, scheduler } = this.#world;
    if (strikes(this.#world, plan.network.replay, "call replayed late"))
      scheduler.after(random.float() ** 2 * plan.options.electionTimeoutMs * timeoutsMax, send);
  }

  /** Returns a function that takes a call's replies. `done` gets the first, or null if none comes in time. */
  protected firstReply<T>(timeoutMs: number, done: (reply: T | null) => void): (reply: T) => void {
    let isSettled = false;
    const settle = (reply: T | null): void => {
      if (isSettled) return;
      isSettled = true;
      timer.cancel();
      done(reply);
    };
    const timer = this.#world.scheduler.after(timeoutMs, () => settle(null));
    return settle;
  }
}
