import { expect, it } from "vitest";
import { rowsContaining } from "../../support/node/database/stored.ts";
import { TestCluster } from "./cluster.ts";

it("a removed object deletes its rows, and restarts as a redirector", async () => {
  const cluster = await new TestCluster(3).bootstrap();
  await cluster.create("a");
  await cluster.append("a", "secret", { id: "p", epoch: 0, seq: 0 });
  const leader = await cluster.leader();
  const old = (leader % 3) + 1;
  await cluster.read(old, "a");
  const copies = () => cluster.inside(old, ({ storage }) => rowsContaining(storage, "secret"));
  expect(await copies()).toBe(1);
  const startedAt = (await cluster.status(old))?.measures?.startedAt ?? Infinity;

  await cluster.ask(leader, { kind: "members", change: { add: [], remove: [old], expectedIndex: null } });
  await expect.poll(() => cluster.status(old)).toMatchObject({ isRemoved: true, lastIndex: 0 });
  expect((await cluster.status(old))?.measures?.startedAt).toBeGreaterThan(startedAt);
  expect(await copies()).toBe(0);
  expect(await cluster.read(leader, "a")).toMatchObject({ next: 1 });
});
