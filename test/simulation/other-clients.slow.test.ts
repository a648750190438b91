/** While a majority is up, a sender that never retries loses nothing. */

import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import { expect, test } from "vitest";
import { searchSize } from "../support/suite/nightly.ts";
import type { Cluster } from "./cluster/cluster.ts";
import { Deployments } from "./cluster/deployments.ts";
import { Edge } from "./cluster/edge.ts";
import { regions, steadyPlan } from "./cluster/plan.ts";
import { runScene } from "./cluster/run.ts";
import type { ClusterWorld } from "./cluster/world.ts";

const url = "http://localhost/v1/stream/a";
const contentType = "application/json";

const faults: Record<string, (cluster: Cluster) => unknown> = {
  "the leader crashes": ({ leaders }) => leaders[0]?.crash(0),
  "the leader's region fails": (cluster) => cluster.loseRegion("wnam", "fail"),
  "the leader's region hangs": (cluster) => cluster.loseRegion("wnam", "hang"),
  "the leader's answers are lost": (cluster) => cluster.loseRegion("wnam", "hang", "out"),
  "all nodes restart": (cluster) => [1, 2, 3].map((id) => cluster.machine("main", id).crash(0)),
};

type Send = (url: unknown, init?: RequestInit) => Promise<Response>;
/** `append` returns nothing, or a promise of its problem if it has one. */
type Sender = (send: Send) => Promise<{ append(text: string): unknown }>;

/** An earlier instance of this producer has used the epoch 1. */
const producer =
  (options: ConstructorParameters<typeof IdempotentProducer>[2]): Sender =>
  async (fetch) => {
    const open = (more: typeof options) =>
      new IdempotentProducer(new DurableStream({ url, contentType }), "p", { fetch, ...more });
    const earlier = open({ epoch: 1 });
    earlier.append("-100");
    await earlier.flush();
    return open(options);
  };

/** A sender that never retries. Each of its requests must succeed. */
const poster =
  (to: string, bodyOf = (text: string) => text): Sender =>
  async (send) => ({
    async append(text) {
      const init = { method: "POST", headers: { "Content-Type": contentType }, body: bodyOf(text) };
      const response = await send(to, init);
      return response.ok ? undefined : response.text();
    },
  });

const senders: Record<string, Sender> = {
  "a POST for each line": poster("http://localhost/v1/logs/a/ingest"),
  "a POST for each record": poster(
    "http://localhost/v1/logs/a/records",
    (text) => `{"records":[{"json":${text}}]}`,
  ),
  "a POST to a stream": poster(url),
  "an IdempotentProducer in a new epoch": producer({ epoch: 2 }),
  "an IdempotentProducer that claims its epoch": producer({ autoClaim: true }),
};

const cases = Object.entries(senders).flatMap(([kind, sender]) =>
  Object.entries(faults).map(([name, fault]) => [kind, name, sender, fault] as const),
);

interface Sending {
  readonly kind: string;
  readonly writer: Awaited<ReturnType<Sender>>;
  readonly send: Send;
  readonly everyMs: number;
}

/** Sends 60 messages, and checks that the log has each of them once. */
async function expectEachOnce(world: ClusterWorld, { kind, writer, send, everyMs }: Sending): Promise<void> {
  // The oracle tells records apart by their first four bytes.
  const numbers = Array.from({ length: 60 }, (_, at) => 1_000 + at);
  const problems: unknown[] = [];
  for (const number of numbers) {
    problems.push(writer.append(`${number}`));
    await world.sleep(everyMs);
  }
  await world.sleep(30_000);
  expect((await Promise.all(problems)).filter(Boolean), `seed ${world.plan.seed}`).toEqual([]);
  const stored = (await (await send(`${url}?offset=-1`)).json()) as number[];
  if (!kind.includes("Producer")) stored.sort((a, b) => a - b);
  expect(
    stored.filter((one) => one >= 0),
    `seed ${world.plan.seed}`,
  ).toEqual(numbers);
}

test.each(cases)("%s stores each message once when %s", async (kind, _, sender, fault) => {
  for (let seed = 1; seed <= searchSize({ usual: 2, nightly: 40 }); seed += 1) {
    const plan = steadyPlan(seed, regions.slice(0, 3), { TIMBERLINE_LEADER_REGIONS: "wnam" });
    const { finding } = await runScene(plan, async (world) => {
      const { random } = world;
      const { cluster } = new Deployments(world);
      const edges = Array.from({ length: random.pick([1, 4]) }, () => new Edge(cluster, "enam"));
      const send: Send = (to, init = {}) => random.pick(edges).serve(String(to), init);
      await cluster.bootstrap();
      await send(url, { method: "PUT", headers: { "Content-Type": contentType } });
      const writer = await sender(send);
      await world.sleep(random.pick([0, 60_000]));

      const everyMs = random.pick([10, 50]);
      world.after(random.float() * everyMs * (seed % 2 === 0 ? 1 : 40), () => fault(cluster));
      await expectEachOnce(world, { kind, writer, send, everyMs });
    });
    expect(finding, `seed ${seed}`).toBeNull();
  }
});

test.each(cases)("%s fills a fast clock's new log when %s", async (kind, _, sender, fault) => {
  for (let seed = 1; seed <= searchSize({ usual: 1, nightly: 8 }); seed += 1) {
    const plan = steadyPlan(seed, regions.slice(0, 3), { TIMBERLINE_LEADER_REGIONS: "wnam" });
    const clock = { ...plan.clock, isExact: false, jumpMsMax: 0 };
    const { finding } = await runScene({ ...plan, clock }, async (world) => {
      const { cluster } = new Deployments(world);
      const edge = new Edge(cluster, "enam");
      const send: Send = (to, init = {}) => edge.serve(String(to), init);
      await cluster.bootstrap();
      await world.sleep(60_000);
      cluster.machine("main", 1).clock.jump(200 + 200 * seed);
      for (const method of seed % 2 === 1 ? ["PUT", "DELETE", "PUT"] : ["PUT"])
        await send(url, { method, headers: { "Content-Type": contentType } });
      const writer = await sender(send);

      world.after(world.random.float() * 50, () => fault(cluster));
      await expectEachOnce(world, { kind, writer, send, everyMs: 50 });
    });
    expect(finding, `seed ${seed}`).toBeNull();
  }
});
