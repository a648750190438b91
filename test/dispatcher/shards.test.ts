import { beforeEach, expect, test, vi } from "vitest";
import { SUBSCRIPTIONS_LOG } from "../../src/core/log/limits.ts";
import { SLOTS, slotOf } from "../../src/core/log/slot.ts";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import type { Env } from "../../src/protocol/platform/env.ts";
import { createApi } from "../../src/routing/context.ts";
import { type Backend, backendOf } from "../../src/routing/subscription-store.ts";
import type { FakeNodes } from "../worker/api/fake-nodes.ts";
import { Harness } from "../worker/api/harness.ts";
import { Stage } from "./stage.ts";

const shards = ["main", "main~4", "main~8", "main~c"];

/** A name that begins with `prefix`, and has a slot of this shard. */
function nameIn(shard: number, prefix: string): string {
  const names = Array.from({ length: 99 }, (_, at) => `${prefix}${at}`);
  return names.find((name) => Math.floor((slotOf(name) * shards.length) / SLOTS) === shard) ?? "";
}

const [a = "", b = "", c = "", d = ""] = shards.map((_, shard) => nameIn(shard, "events/"));
const wakeStream = nameIn(1, "wake/");
const pull = { type: "pull-wake", pattern: "events/*", wake_stream: wakeStream };

let api: Harness;
let nodes: FakeNodes;
let stage: Stage<Backend>;
/** The dispatcher's pauses between two attempts end with this promise. */
let pause: Promise<void>;

beforeEach(async () => {
  vi.spyOn(console, "error").mockReturnValue();
  const vars = { LOCAL: "on", SHARDS: "4" };
  api = new Harness(vars);
  nodes = api.nodes;
  pause = Promise.resolve();
  let now = 0;
  const sleep = (ms: number): Promise<void> => {
    now += ms;
    return pause;
  };
  const own = createApi({ nodes: () => nodes, now: () => now, random: () => 0.5, sleep });
  const begin = () => ({ env: vars as Env, nodes, deadline: now + 10_000, beganAt: null, location: null });
  stage = new Stage(backendOf(own, begin));
  await stage.create(wakeStream);
});

interface Claimed {
  readonly wake_id: string;
  readonly generation: number;
  readonly token: string;
  readonly streams: readonly { readonly path: string; readonly has_pending: boolean }[];
}

const claim = async () => (await stage.operate({ kind: "claim", id: "sub", worker: "w" })).body as Claimed;
const pendingIn = ({ streams }: Claimed) => streams.filter((one) => one.has_pending).map(({ path }) => path);
const cursors = async () =>
  Object.fromEntries((await stage.stored("sub")).links.map(({ path, acked }) => [path, acked]));

/** Ends a wake, and acknowledges the first record of these streams. */
function done({ token, generation, wake_id: wakeId }: Claimed, ...streams: readonly string[]) {
  const acks = streams.map((stream) => ({ stream, offset: formatOffset(1) }));
  const rights = { id: "sub", token, ref: { generation, wakeId } };
  return stage.operate({ kind: "ack", ...rights, acks, isDone: true, isAll: false });
}

const untilWoken = (generation: number) =>
  stage.until(async () =>
    expect(await stage.stored("sub")).toMatchObject({ generation, wake: { isDelivered: true } }),
  );

/** Whether a shard has the log that makes a later shard report its changes. */
async function isMarked(index: number): Promise<boolean> {
  const query = { kind: "describe", name: SUBSCRIPTIONS_LOG } as const;
  return (await stage.backend.query(query, (index * SLOTS) / shards.length)).kind === "description";
}

test("a pattern finds the streams of all shards, and the wake goes to the shard of its stream", async () => {
  await stage.put("sub", pull);
  for (const path of [a, b, c, d]) await stage.appendSilently(path);
  await untilWoken(1);
  expect((await api.read(wakeStream)).json.records).toHaveLength(1);
  expect(pendingIn(await claim())).toEqual([a, b, c, d].sort());
});

test("no subscription is stored until all shards have the log of the subscriptions", async () => {
  nodes.leaders.set("main~c", null);
  const explicit = { type: "pull-wake", streams: [a], wake_stream: wakeStream };
  await stage.create(a);
  await expect(stage.put("sub", explicit)).rejects.toMatchObject({ kind: "no-leader" });
  await expect(stage.stored("sub")).rejects.toThrow("there is no subscription");
  nodes.leaders.set("main~c", 1);
  nodes.faults.set("main~c/1", ["lost-after"]);
  stage.evict();
  expect((await stage.put("sub", explicit)).status).toBe(201);
  expect(await Promise.all([0, 1, 2, 3].map(isMarked))).toEqual([true, true, true, true]);
});

test("other shards are asked only for a missing name, and so a fork is found beside its source", async () => {
  await stage.append(b);
  expect(
    (await api.sendJson("PUT", `/v1/logs/${encodeURIComponent(c)}`, { fork: { source: b } })).status,
  ).toBe(201);
  nodes.asked.length = 0;
  await stage.put("sub", { type: "pull-wake", streams: [b, c], wake_stream: wakeStream });
  const askedFor = (name: string) =>
    nodes.asked
      .filter(
        ({ request }) =>
          request.kind === "query" && request.query.kind === "ends" && request.query.names.includes(name),
      )
      .map(({ shard }) => shard);
  expect(askedFor(b)).toEqual(["main~4"]);
  expect(askedFor(c).sort()).toEqual(shards);
  expect(await cursors()).toEqual({ [b]: 1, [c]: 1 });
  await stage.append(c);
  await untilWoken(1);
  expect(pendingIn(await claim())).toEqual([c]);
});

/** A subscription with a link in the third shard and one in the last. The last has a new record, and then loses its leader. */
async function withLostShard(): Promise<void> {
  await stage.create(c);
  await stage.create(d);
  await stage.put("sub", pull);
  await stage.pass(60_000);
  await stage.append(d);
  nodes.leaders.set("main~c", null);
}

test("a shard without a leader stops no wake for other streams, and its own streams keep their cursors and notifications", async () => {
  await withLostShard();
  await stage.append(c);
  await untilWoken(1);
  const claimed = await claim();
  expect(pendingIn(claimed)).toEqual([c]);
  await expect(done(claimed, c, d)).rejects.toMatchObject({ kind: "no-leader" });
  expect((await done(claimed, c)).body).toEqual({ ok: true, next_wake: false });
  await expect(claim()).rejects.toMatchObject({ kind: "no-leader" });
  await stage.pass(5_000);
  expect(await cursors()).toEqual({ [c]: 1, [d]: 0 });
  // No report comes, and the object has lost its memory.
  stage.evict();
  nodes.leaders.set("main~c", 1);
  await stage.pass(5_000);
  await untilWoken(2);
  expect(pendingIn(await claim())).toEqual([d]);
});

test("only the first scan waits for a shard without a leader, and later ones follow after a pause", async () => {
  await withLostShard();
  // The probe is the first query without names. From then on, whoever waits for this shard never ends.
  const ask = nodes.ask.bind(nodes);
  const resumed = Promise.withResolvers<void>();
  vi.spyOn(nodes, "ask").mockImplementation((address, request, options) => {
    if (JSON.stringify(request).includes('"names":[]')) pause = resumed.promise;
    return ask(address, request, options);
  });
  await stage.fireAlarm();
  expect(stage.alarmAt).toBe(stage.now + 2_000);
  const reportedAt = stage.now;
  await stage.append(c);
  await untilWoken(1);
  expect(stage.now).toBe(reportedAt);
  await done(await claim(), c);
  nodes.leaders.set("main~c", 1);
  resumed.resolve();
  await stage.until(async () => expect(pendingIn(await claim())).toEqual([d]));
});

test("a new stream in a shard without a leader is found when the shard is back", async () => {
  await stage.put("sub", pull);
  await stage.appendSilently(d);
  nodes.leaders.set("main~c", null);
  await stage.pass(5_000);
  nodes.leaders.set("main~c", 1);
  await stage.pass(5_000);
  await untilWoken(1);
  expect(pendingIn(await claim())).toEqual([d]);
});
