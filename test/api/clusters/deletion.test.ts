import { beforeEach, describe, expect, test } from "vitest";
import { delivererPaths } from "../../../src/transport/deliverer.ts";
import { Harness, problem } from "../harness.ts";

const weekMs = 604_800_000;
const minuteMs = 60_000;

/** The paths that the deliverers of subscriptions were asked for. */
let delivered: string[];
let api: Harness;

beforeEach(async () => {
  delivered = [];
  const stub = {
    fetch: async (url: string) => {
      const { pathname } = new URL(url);
      // The status asks for it too.
      if (pathname === delivererPaths.delays) return new Response(null, { status: 404 });
      delivered.push(pathname);
      return new Response(null, { status: 204 });
    },
  };
  const DELIVERERS = { idFromName: (name: string) => name, get: () => stub };
  api = new Harness({ LOCAL: "on", DELIVERERS: DELIVERERS as unknown as DurableObjectNamespace });
  await api.send("PUT", "/v1/clusters/eu");
  await api.send("PUT", "/v1/clusters/eu/logs/a");
});

const remove = (isolate = api, query = "?confirm=eu", name = "eu") =>
  isolate.send("DELETE", `/v1/clusters/${name}${query}`);
const undelete = (isolate = api) => isolate.send("POST", "/v1/clusters/eu/undelete");
const names = async (query = "") =>
  (await api.sibling().send("GET", `/v1/clusters${query}`)).json.clusters.map(
    (one: { name: string }) => one.name,
  );
const deletions = () => [1, 2, 3].map((id) => api.nodes.deletions.get(`eu/${id}`));

describe("a deleted cluster", () => {
  test("serves nothing more, in any isolate, and is listed as deleted for a week", async () => {
    const other = api.sibling();
    expect((await other.send("GET", "/v1/clusters/eu/logs/a")).status).toBe(200);
    const erasedAt = api.now + weekMs;
    expect(await remove()).toMatchObject({ status: 200, json: { name: "eu", erased_at: erasedAt } });
    for (const isolate of [api, other, api.sibling()])
      for (const [method, path] of [
        ["GET", "/logs/a"],
        ["PUT", "/logs/b"],
      ] as const)
        expect(await isolate.send(method, `/v1/clusters/eu${path}`)).toMatchObject(
          problem(410, "cluster-deleted"),
        );
    expect([await names(), await names("?deleted=true")]).toEqual([["main"], ["eu"]]);
    expect(deletions()).toEqual(
      Array(3).fill({ cluster: "eu", version: 2, eraseAt: erasedAt, isErased: false }),
    );
    expect(delivered).toEqual(["/settle", "/forget"]);
  });

  test("comes back with all that it had", async () => {
    await remove();
    expect(await undelete(api.sibling())).toMatchObject({ status: 200, json: { name: "eu" } });
    for (const isolate of [api, api.sibling()])
      expect(await isolate.send("GET", "/v1/clusters/eu/logs/a")).toMatchObject({ status: 200 });
    expect(deletions()).toEqual(Array(3).fill({ cluster: "eu", version: 3, eraseAt: null, isErased: false }));
    expect([await names(), await names("?deleted=true")]).toEqual([["main", "eu"], []]);
    expect(delivered).toEqual(["/settle", "/forget", "/settle", "/news"]);
  });

  test("may have lost all of its storage before", async () => {
    for (const id of [1, 2, 3]) api.nodes.loseStorage(`eu/${id}`);
    expect(await remove()).toMatchObject({ status: 200 });
    expect(deletions()).toMatchObject(Array(3).fill({ eraseAt: api.now + weekMs }));
  });

  test("reaches members that no first node names any more", async () => {
    await api.sendJson("POST", "/v1/clusters/eu/members", { add: [{ region: "oc" }, { region: "oc" }] });
    for (const id of [1, 2, 3]) api.nodes.loseStorage(`eu/${id}`);
    expect(await remove(api.sibling())).toMatchObject({ status: 200 });
    expect(api.nodes.deletions.get("eu/5")).toMatchObject({ eraseAt: api.now + weekMs });
  });

  test("can be deleted again", async () => {
    for (let i = 0; i < 2; i += 1) {
      expect(await remove()).toMatchObject({ status: 200 });
      expect(await undelete()).toMatchObject({ status: 200 });
    }
    expect(await remove()).toMatchObject({ status: 200 });
    expect(await names()).toEqual(["main"]);
  });

  test("keeps its name for ever", async () => {
    await remove();
    expect(await api.sibling().send("PUT", "/v1/clusters/eu")).toMatchObject(problem(410, "cluster-deleted"));
  });

  test("says so as its status too, in an isolate that knew it before", async () => {
    const other = api.sibling();
    expect((await other.send("GET", "/v1/clusters/eu")).status).toBe(200);
    await remove();
    for (const id of [1, 2, 3]) api.nodes.down.add(`eu/${id}`);
    expect(await other.send("GET", "/v1/clusters/eu")).toMatchObject(problem(410, "cluster-deleted"));
  });
});

describe("a deletion", () => {
  test.each(["", "?confirm=", "?confirm=main", "?confirm=EU"])("with %j is refused", async (query) => {
    expect(await remove(api, query)).toMatchObject(problem(400, "invalid-request"));
    expect(await names()).toEqual(["main", "eu"]);
  });

  test("of main, or of no cluster, is refused", async () => {
    expect(await remove(api, "?confirm=main", "main")).toMatchObject(problem(409, "cluster-needed"));
    expect(await remove(api, "?confirm=us", "us")).toMatchObject(problem(404, "cluster-not-found"));
    expect(await api.send("POST", "/v1/clusters/us/undelete")).toMatchObject(
      problem(404, "cluster-not-found"),
    );
  });

  test("that reaches not all nodes goes on where it stopped, and so does its end", async () => {
    api.nodes.down.add("eu/3");
    expect(await remove()).toMatchObject(problem(503, "cluster-incomplete"));
    api.nodes.down.clear();
    const erasedAt = api.now + weekMs;
    api.now += minuteMs;
    expect(await remove()).toMatchObject({ status: 200, json: { erased_at: erasedAt } });
    api.nodes.down.add("eu/2");
    expect(await undelete()).toMatchObject(problem(503, "cluster-incomplete"));
    api.nodes.down.clear();
    expect(await undelete()).toMatchObject({ status: 200 });
    expect(deletions()).toEqual(Array(3).fill({ cluster: "eu", version: 4, eraseAt: null, isErased: false }));
  });

  test("tells also nodes that are no members any more", async () => {
    const body = JSON.stringify({ add: [{ region: "eeur" }], remove: [1] });
    const headers = { "Content-Type": "application/json" };
    expect((await api.send("POST", "/v1/clusters/eu/members", { body, headers })).status).toBeLessThan(300);
    expect(await remove()).toMatchObject({ status: 200 });
    expect([...api.nodes.deletions.keys()].toSorted()).toEqual(["eu/0", "eu/1", "eu/2", "eu/3", "eu/4"]);
  });

  test("by two at once happens once", async () => {
    const both = await Promise.all([remove(), remove(api.sibling())]);
    expect(both.map(({ status }) => status)).toEqual([200, 200]);
    expect(new Set(both.map(({ json }) => json.erased_at)).size).toBe(1);
  });
});
