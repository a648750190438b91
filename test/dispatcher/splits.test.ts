import { beforeEach, expect, test, vi } from "vitest";
import { createCommand } from "../../src/core/log/state.ts";
import type { Env } from "../../src/protocol/platform/env.ts";
import { createApi } from "../../src/routing/context.ts";
import { type Backend, backendOf } from "../../src/routing/subscription-store.ts";
import { appendTo } from "../node/storage/fixture.ts";
import { FleetNodes, isCommand, isQuery, namesIn } from "../routing/fleet-nodes.ts";
import { Stage } from "./stage.ts";

const [low = "", otherLow = ""] = namesIn(0, "events/");
const [high = "", otherHigh = ""] = namesIn(3, "events/");
const [wakeStream = ""] = namesIn(3, "wake/");
const pull = { type: "pull-wake", pattern: "events/*", wake_stream: wakeStream };
const allNodes = ["main", "main~8", "main~c"].flatMap((shard) => [1, 2, 3].map((id) => `${shard}/${id}`));

let nodes: FleetNodes;
let stage: Stage<Backend>;

/** The cluster, as a new isolate sees it. */
function newBackend(): Backend {
  const { world } = nodes;
  const env = { LOCAL: "on" } as Env;
  const begin = () => ({
    env,
    nodes: world.nodes(env),
    deadline: world.now() + 10_000,
    beganAt: null,
    location: null,
  });
  return backendOf(createApi(world), begin);
}

beforeEach(async () => {
  vi.spyOn(console, "error").mockReturnValue();
  nodes = new FleetNodes();
  stage = new Stage(newBackend());
  for (const path of [wakeStream, low, high]) await stage.create(path);
});

/** Appends as a Worker does, so that the dispatcher learns nothing of the shards. */
async function append(path: string): Promise<void> {
  const backend = newBackend();
  await backend.command(createCommand(path));
  await backend.command(appendTo(path));
}

/** Brings the reports of all living leaders to the dispatcher, and lets it work, until no more come. */
async function report(): Promise<void> {
  for (;;) {
    nodes.fleet.pass(50);
    const living = allNodes.filter((node) => !nodes.down.has(node));
    const reports = living.flatMap((node) => nodes.fleet.host(node).told.splice(0));
    for (const { names, heard } of reports) {
      stage.subscriptions.notify(names);
      heard(true);
    }
    await stage.pass(5_000);
    if (reports.length === 0) return;
  }
}

const stored = () => stage.stored("sub");
const cursors = async () =>
  Object.fromEntries((await stored()).links.map(({ path, acked }) => [path, acked]));

async function expectWake(stream: string): Promise<void> {
  await report();
  await stage.until(async () =>
    expect(await stored()).toMatchObject({ generation: 1, wake: { stream, isDelivered: true } }),
  );
}

test("a dispatcher that began with one shard follows two splits, and the cursors stay", async () => {
  await append(high);
  await newBackend().command(
    createCommand(otherLow, { fork: { sourceName: high, anchor: null, subOffset: 0, at: null } }),
  );
  await stage.put("sub", pull);
  await report();
  nodes.split();
  nodes.split("main~8");
  await report();
  expect(await stored()).toMatchObject({ generation: 0 });
  await append(otherHigh);
  await expectWake(otherHigh);
  expect(await cursors()).toEqual({ [low]: 0, [high]: 1, [otherLow]: 1, [otherHigh]: 0 });
});

test.each(["names", "ends"])("a split just before the query for %s hides no stream", async (kind) => {
  await append(high);
  nodes.events.push({ when: "before", matches: isQuery(kind), happen: () => nodes.split() });
  await stage.put("sub", pull);
  expect(await cursors()).toEqual({ [low]: 0, [high]: 1 });
});

test("a new stream that both shards list is linked once", async () => {
  await stage.put("sub", pull);
  await append(otherHigh);
  const happen = async (): Promise<void> => {
    nodes.split();
    await stored();
  };
  nodes.events.push({ when: "after", matches: isQuery("names"), happen });
  await expectWake(otherHigh);
  expect((await stored()).links.map(({ path }) => path)).toEqual([low, high, otherHigh].sort());
});

test.each([
  ["gets its log", isCommand("create")],
  ["is stored", isCommand("metadata")],
])("a shard reports if it splits off just before the first subscription %s", async (_, matches) => {
  nodes.events.push({ when: "before", matches, happen: () => nodes.split() });
  await stage.put("sub", pull);
  await report();
  await append(high);
  await expectWake(high);
});

test("a record from just before the split wakes, although the old leader dies before it reports", async () => {
  await stage.put("sub", pull);
  await report();
  await append(high);
  nodes.beginSplit();
  nodes.fleet.until(() => nodes.fleet.node("main/2").status()?.splitPoints?.length === 1);
  nodes.down.add("main/1");
  nodes.fleet.until(() => nodes.stepAt("main/2") === "clearing");
  await expectWake(high);
});

test("an alarm takes few subscriptions while a shard may still name others", async () => {
  for (let at = 0; at < 10; at += 1) await stage.put(`sub-${at}`, pull);
  nodes.split();
  stage = new Stage(newBackend());
  stage.subscriptions.notify(null);
  nodes.asked.length = 0;
  await stage.fireAlarm();
  expect(nodes.asked.filter(isQuery("names"))).toHaveLength(8 * 2);
});
