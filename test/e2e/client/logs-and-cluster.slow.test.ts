import { describe, expect, it } from "vitest";
import { isProblem } from "../../../src/client/errors.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const local = useCluster();
const connect = (): Timberline => new Timberline({ url: local.url });

describe("logs", () => {
  it("are listed by their prefix", async () => {
    const client = connect();
    for (const name of ["list/b", "list/a", "other"]) await client.log(name).create();
    const names = (await Array.fromAsync(client.logs({ prefix: "list/" }))).map(({ name }) => name);
    expect(names).toEqual(["list/a", "list/b"]);
    const { logs, cursor, prefix } = await client.logsPage({ contains: "T/", limit: 1 });
    expect(logs).toEqual([await client.log("list/a").describe()]);
    expect(prefix).toBe("");
    const second = await client.logsPage({ contains: "T/", limit: 1, cursor: cursor ?? "" });
    expect(second).toMatchObject({ logs: [{ name: "list/b" }], cursor: null });
  });

  it("are forked at a record, with their type", async () => {
    const client = connect();
    const source = client.log("fork/source");
    await source.create({ contentType: "application/json" });
    await source.append([{ json: 1 }, { json: 2 }]);
    expect(await source.fork("fork/a", { until: 1 })).toMatchObject({ created: true, tail: 1 });
    expect(await source.fork("fork/a", { until: 1 })).toMatchObject({ created: false, tail: 1 });
    expect(await source.fork("fork/b")).toMatchObject({ created: true, tail: 2 });
    const fork = client.log("fork/a");
    await fork.append({ json: "own" });
    expect((await fork.page()).records.map(({ json }) => json)).toEqual([1, "own"]);
    expect(await fork.describe()).toMatchObject({
      contentType: "application/json",
      fork: { source: "fork/source", until: 1 },
    });
    const forks = await Array.fromAsync(client.logs({ forksOf: "fork/source" }));
    expect(forks.map(({ name }) => name)).toEqual(["fork/a", "fork/b"]);
  });

  it("refuse a fork with a typed problem", async () => {
    const client = connect();
    const missing = client.log("fork/missing").fork("fork/c");
    await expect(missing).rejects.toMatchObject({ problem: { kind: "source-not-found" } });
    await client.log("fork/short").create();
    const beyond = client.log("fork/short").fork("fork/d", { until: 5 });
    await expect(beyond).rejects.toMatchObject({ problem: { kind: "beyond-tail", tail: 0 } });
  });
});

describe("a cluster", () => {
  const small = useCluster({ nodes: 1, vars: { TIMBERLINE_CLUSTER: "second" } });

  it("has the name that its Worker gives it", async () => {
    const cluster = new Timberline({ url: small.url }).cluster();
    expect(await cluster.status()).toMatchObject({ name: "second", leader: 1 });
    expect(await cluster.metrics()).toContain('timberline_node_up{cluster="second",node="1"');
  });

  it("moves its leadership, and tells that in its status", async () => {
    const cluster = connect().cluster();
    const { leader } = await cluster.status();
    const next = leader === 1 ? 2 : 1;
    expect(await cluster.transfer(next)).toMatchObject({ leader: next });
    expect(await cluster.status()).toMatchObject({ leader: next, configuration: { faultTolerance: 1 } });
  });

  it("changes its members only from the configuration that the caller knows", async () => {
    const cluster = new Timberline({ url: small.url }).cluster();
    const expectedIndex = (await cluster.status()).configuration?.index ?? 0;
    const changed = await cluster.changeMembers({ add: [{ region: "eeur" }], expectedIndex });
    expect(changed.added).toEqual([2]);
    const again = await cluster
      .changeMembers({ add: [{ region: "eeur" }], expectedIndex })
      .catch((error: unknown) => error);
    expect(isProblem(again, "stale-configuration", "members-change-in-progress")).toBe(true);
    await expect.poll(async () => (await cluster.status()).configuration?.voters).toEqual([1, 2]);
    await cluster.changeMembers({ remove: [1] });
    await expect.poll(async () => (await cluster.status()).configuration?.voters).toEqual([2]);
  });
});
