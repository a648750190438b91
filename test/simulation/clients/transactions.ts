/**
 * Makes leaders propose transactions, in the simulations that have no handlers. No request leads to a
 * transaction, so this enters the leader's cycle directly, as the handlers do.
 */

import { decide } from "../../../src/log/decide.ts";
import type { LogEntry } from "../../../src/log/types.ts";
import type { Member } from "../../../src/node/wiring.ts";
import { require } from "../checks/finding.ts";
import type { Machine } from "../world/machine.ts";
import { Random } from "../world/random.ts";
import type { Surroundings } from "../world/world.ts";

const entriesMax = 6;
const valueBytesMax = 120;

/** A quarter of the seeds have transactions. They are drawn from a stream of their own. */
export const hasTransactions = (seed: number): boolean => new Random(seed ^ 0x71f7).chance(0.25);

/**
 * Every node that thinks that it leads takes part, even a deposed or a superseded one. `woke` hears of each
 * attempt, because even one without entries keeps its leader awake.
 */
export function startTransactions<M extends Pick<Machine, "isInMemory" | "arrive">>(
  world: Surroundings,
  machines: () => readonly M[],
  prefix = "log-",
  woke?: (machine: M) => void,
): void {
  world.repeat(world.plan.options.electionTimeoutMs / 2, () => {
    if (world.scheduler.now < world.quietUntil) return;
    for (const machine of machines().filter(({ isInMemory }) => isInMemory))
      machine.arrive(({ deps }) => {
        if (deps?.raft.state.role.name !== "leader") return;
        woke?.(machine);
        deps.enter(() => transact(deps, world.random, prefix));
      });
  });
}

function transact(deps: Member, random: Random, prefix: string): void {
  const { raft, storageLimit, storage, now } = deps;
  const logs = storage.latest;
  if (raft.state.role.name !== "leader") return;
  raft.wake(now());
  const drawn = Array.from({ length: 1 + random.below(entriesMax) }, () => prefix + random.below(3));
  const names = drawn.filter((name) => {
    const entry = drawEntry(deps, name, random);
    return entry !== null && storageLimit.takes(entry, entriesMax * (300 + valueBytesMax), logs);
  });
  deps.transaction(() => {
    for (const [at, name] of names.entries()) {
      const entry = drawEntry(deps, name, random);
      const result = entry && deps.propose({ by: "layer", name, entry, continues: at < names.length - 1 });
      require(result !== null && typeof result !== "string", "whole transactions", () =>
        `an entry for ${name} was refused: ${result}`);
    }
  });
}

/** An entry that sets metadata, or null if this shard has no such log. */
function drawEntry({ raft, splits, storage, host }: Member, name: string, random: Random): LogEntry | null {
  const logs = storage.latest;
  const key = `transaction-${random.below(4)}`;
  const value = new Uint8Array(random.below(valueBytesMax));
  const command = { kind: "metadata", name, key, value, expectedVersion: null } as const;
  const scope = { slots: splits.slotsAt(raft.state.lastIndex), slot: undefined };
  const decision = decide(command, logs, host.now(), undefined, scope);
  return decision.kind === "propose" ? decision.entry : null;
}
