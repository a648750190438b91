import type { Timberline } from "../../../../src/client/timberline.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { Finding } from "../../checks/finding.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { epochMs } from "../../world/wall-clock.ts";
import { send } from "./operators.ts";
import { outboxesIn, valuesIn } from "./stored.ts";

/** Outputs of this age wait for an operator. But their targets still recognize a repeat. */
const LEAP_MS = 6.5 * 86_400_000;

/** An output that fails when it seems days late gets the longest backoff. This is longer. */
const BACKOFF_MS = 2 * 3_600_000;

/** Whether a letter is for a timer that came due so long ago that it was not sent. */
export const isLateTimer = ({ error }: Pick<Letter, "error">): boolean => error.includes("six days late");

/** Sets the clocks of nodes days ahead, and back again. In the end all are ahead, as after a long outage. */
export class ClockLeap {
  readonly #world: ClusterWorld;
  readonly #offsets = new Map<Machine, number>();
  /** The offset of a new machine. */
  #commonMs = 0;

  constructor({ world, moments }: Cluster) {
    this.#world = world;
    moments.on("created", (machine) => this.#set(machine, this.#commonMs));
    // An RPC that hangs keeps its sender in memory, which is billed, until it times out.
    moments.on("request", ({ name }, { timeoutMs }) => {
      if (timeoutMs < LEAP_MS / 100) return;
      world.fail(new Finding("a leap lengthens no timeout", `an RPC waits ${timeoutMs} ms for ${name}`));
    });
  }

  start(): void {
    this.#world.every("clocks leap by days", (random) => {
      for (const machine of this.#offsets.keys()) this.#set(machine, random.pick([0, 0, LEAP_MS]));
    });
  }

  end(): void {
    this.#setAll(LEAP_MS);
  }

  /** Resumes the handlers, and skips their backoffs, until no output from before a leap is left. */
  async resume(client: Timberline, oracle: Oracle, handlers: readonly string[]): Promise<void> {
    const world = this.#world;
    await world.sleep(15_000);
    for (;;) {
      for (const name of handlers) await send(world, "resume after a leap", client.handler(name).resume());
      await world.sleep(15_000);
      const before = epochMs + this.#commonMs - BACKOFF_MS / 2;
      if (!handlers.some((name) => hasOldOutputs(oracle, name, before))) return;
      this.#setAll(this.#commonMs + BACKOFF_MS);
    }
  }

  #setAll(offsetMs: number): void {
    this.#commonMs = offsetMs;
    for (const machine of this.#offsets.keys()) this.#set(machine, offsetMs);
  }

  #set(machine: Machine, offsetMs: number): void {
    const byMs = offsetMs - (this.#offsets.get(machine) ?? 0);
    this.#offsets.set(machine, offsetMs);
    machine.clock.jump(byMs);
    if (byMs !== 0) this.#world.say(() => `the clock of ${machine.name} leaps by ${byMs} ms`);
  }
}

function hasOldOutputs({ ledgers }: Oracle, handler: string, before: number): boolean {
  const times = ledgers.flatMap((ledger) => [
    ...outboxesIn(ledger, handler).map(({ decidedAt }) => decidedAt),
    ...valuesIn(ledger, handlerKeys.timers(handler)).map(({ at }) => at),
  ]);
  return times.some((time) => time < before);
}
