/** Each kind of live reader of the real client, at a node that loses touch with its leader. */

import { expect, test } from "vitest";
import { Timberline } from "../../src/client/timberline.ts";
import { declarations } from "../../src/handlers/isolate/declarations.ts";
import { optionsFrom } from "../../src/protocol/platform/node-options.ts";
import { defaultMemoryLimits } from "../../src/store/memory.ts";
import { isNightly } from "../suite/nightly.ts";
import { Edge } from "./cluster/edge.ts";
import { simulateGlobals } from "./cluster/globals.ts";
import { regions } from "./cluster/plan.ts";
import { runToEnd } from "./cluster/simulate.ts";
import { lotLogs } from "./cluster/states/lot-code.ts";
import { drawStatePlan } from "./cluster/states/plan.ts";
import { HANDLER } from "./cluster/states/shapes.ts";
import { Site } from "./cluster/states/site.ts";
import { endFaults } from "./splits/final-phase.ts";
import type { Barrier } from "./splits/network.ts";
import { bootstrap } from "./splits/simulate.ts";
import { SplitWorld } from "./splits/world.ts";

const log = lotLogs.replace("*", "a");

/** Yields the number of records that it has seen. */
type Reader = (client: Timberline, signal: AbortSignal) => AsyncIterable<number>;

const readers = new Map<string, Reader>();
for (const via of ["websocket", "events", "poll"] as const) {
  readers.set(`a state via ${via}`, async function* (client, signal) {
    for await (const { position } of client.handler(HANDLER).follow(log, { via, signal })) yield position;
  });
  for (const consistency of ["linearizable", "local", "cached"] as const) {
    if (via === "websocket" && consistency === "cached") continue;
    readers.set(`${consistency} records via ${via}`, async function* (client, signal) {
      for await (const { seq } of client.log(log).tail({ via, consistency, signal })) yield seq + 1;
    });
  }
}

/** Node 1 leads, and the readers are near node 3. */
const cuts: Record<string, Barrier> = {
  "the link to the leader is cut": (from, to) => from.id + to.id === 4,
  "only the leader's messages are lost": (from, to) => from.id === 1 && to.id === 3,
  "only the answers to the leader are lost": (from, to) => from.id === 3 && to.id === 1,
  "all links of the node are cut": (from, to) => (from.id === 3) !== (to.id === 3),
};

/** Appends twice a second. Returns the longest time that a record took to reach the reader. */
async function longestDelayMs(reader: Reader, cut: Barrier): Promise<number> {
  const options = optionsFrom({ TIMBERLINE_LEADER_REGIONS: "wnam" });
  const usual = { nodes: 3, regions: regions.slice(0, 3), options, memory: defaultMemoryLimits, decay: null };
  const plan = { ...drawStatePlan(1), ...usual };
  const world = new SplitWorld(1, false, plan);
  const { network, code } = new Site(world, plan);
  const [near, far] = [new Edge(world, network, "wnam"), new Edge(world, network, "weur")];
  const appendedAt: number[] = [];
  let [seen, longestMs] = [0, 0];

  const play = async (): Promise<void> => {
    bootstrap(world, network);
    endFaults(world, network);
    const writer = new Timberline(near.clientOptions).log(log);
    await writer.create();
    const stop = new AbortController();
    const read = async (): Promise<void> => {
      for await (const count of reader(new Timberline(far.clientOptions), stop.signal)) seen = count;
    };
    world.spawn(read().catch((error) => expect(error).toBe(stop.signal.reason)));
    for (let nth = 0; nth < 28; nth++) {
      await world.sleep(400);
      if (nth === 5) network.barriers.add(cut);
      await writer.append([code.recordFor({ isQuiet: false, isCall: false })]);
      appendedAt.push(world.scheduler.now);
      longestMs = Math.max(longestMs, world.scheduler.now - (appendedAt[seen] ?? Infinity));
    }
    stop.abort();
  };
  const restoreGlobals = simulateGlobals(world);
  await runToEnd(world, play()).finally(() => {
    restoreGlobals();
    declarations().length = 0;
  });
  return longestMs;
}

const cases = [...readers].flatMap(([kind, reader], row) =>
  Object.entries(cuts)
    .filter((_, column, { length }) => isNightly || column === row % length)
    .map(([fault, cut]) => [kind, fault, reader, cut] as const),
);

test.each(cases)("a reader of %s moves well within 10 s if %s", async (_, __, reader, cut) => {
  expect(await longestDelayMs(reader, cut)).toBeLessThan(7_000);
});
