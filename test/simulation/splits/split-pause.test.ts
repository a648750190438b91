import { expect, test } from "vitest";
import { Clocks } from "../../../src/isolate/time.ts";
import { SLOTS, slotOf } from "../../../src/log/slot.ts";
import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { Region } from "../../../src/protocol/platform/regions.ts";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { askDated } from "../../../src/protocol/transport/dating.ts";
import type { Reply } from "../../../src/protocol/transport/requests.ts";
import { encodeBatch } from "../clients/payload.ts";
import type { Machine } from "./machine.ts";
import { inRegions, type Regions, regions } from "./regions.ts";

const five = [...regions, "eeur", "apac"] as const;
const logs = Array.from({ length: 8 }, (_, at) => `log${at}`);

/** Makes all callers date their commands as in production, so they must learn each node's clock first. */
function dateCalls(network: Regions, client: Region): void {
  const { world } = network;
  const call = network.call.bind(network);
  const known = new Map<Machine | null, Clocks>();
  network.call = (from, to, request, terms, done) => {
    const clocks = known.get(from) ?? new Clocks();
    known.set(from, clocks);
    const caller = { clocks, now: () => from?.now() ?? world.scheduler.now };
    const node = network.machine(to.shard, to.id);
    const wayMs = roundTripMs(from?.status?.identity.region ?? client, five[to.id - 1] ?? "") / 2;
    const asked = askDated(caller, node.name, request, terms.timeoutMs, async (sent) => {
      const arrivedAt = node.now() + wayMs;
      const reply = await world.promise<Reply | null>((resolve) => call(from, to, sent, terms, resolve));
      if (reply === null) throw new Error(`${node.name} did not answer`);
      return { ...reply, arrivedAt };
    });
    world.spawn(asked.then(done));
  };
}

/** The longest append during a split, in milliseconds. One isolate serves a producer for each log. */
async function longestAppends(network: Regions) {
  const { world } = network;
  const isolate = network.isolate();
  for (const log of logs) await isolate.command(createCommand(log));
  world.after(1_000, () => network.machine("main", 1).request({ kind: "split" }, 5_000, true, () => {}));
  const longest = { moved: 0, stayed: 0 };
  let records = 0;
  const produce = async (log: string): Promise<void> => {
    const half = slotOf(log) < SLOTS / 2 ? "stayed" : "moved";
    for (let seq = 0; seq < 30; seq += 1) {
      const since = world.scheduler.now;
      const batch = { count: 1, records: encodeBatch([records++], world.random, 8) };
      const command = appendCommand(log, batch, { producer: { id: "p", epoch: 0, seq } });
      expect((await isolate.command(command)).kind).toBe("appended");
      longest[half] = Math.max(longest[half], world.scheduler.now - since);
    }
  };
  await Promise.all(logs.map(produce));
  return longest;
}

test.each(regions)("a split of five nodes sends no append from %s on a detour", (region) => {
  const scene = async (network: Regions): Promise<void> => {
    dateCalls(network, region);
    const { moved, stayed } = await longestAppends(network);
    const appendMs = roundTripMs(region, "wnam") + roundTripMs("wnam", "apac");
    expect(network.oracle.ledgers).toHaveLength(2);
    expect(stayed).toBeLessThan(1.15 * appendMs);
    // The old shard refuses the append, the new leader shows its clock, and then it stores the append.
    expect(moved).toBeLessThan(1.15 * 3 * appendMs);
  };
  return inRegions(region, 1, scene, five);
});
