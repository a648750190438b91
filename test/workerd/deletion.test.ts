import { runDurableObjectAlarm, runInDurableObject } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { expect, it, vi } from "vitest";
import { nodeStatus } from "../../src/transport/calls.ts";
import { delivererPaths } from "../../src/transport/deliverer.ts";
import worker from "../../src/worker.ts";

const patience = { timeout: 30_000, interval: 100 };

/** Node 3 of the cluster can't be reached by this Worker. */
const cutOff = {
  idFromName: (name: string) => env.NODES.idFromName(name),
  get: (id: DurableObjectId, options?: DurableObjectNamespaceGetDurableObjectOptions) =>
    id.name === "gossip/3"
      ? { fetch: () => Promise.reject(new Error("out of reach")) }
      : env.NODES.get(id, options),
} as unknown as DurableObjectNamespace;

const send = async (method: string, path: string, nodes = env.NODES): Promise<Response> =>
  worker.fetch(new Request(`http://timberline.localhost/v1/clusters/gossip${path}`, { method }), {
    ...env,
    NODES: nodes,
  });

/** Whether node 3 takes part. */
const serves = () =>
  nodeStatus(env.NODES, { cluster: "gossip", id: 3, region: "weur" }).then(
    (status) => status !== null,
    () => false,
  );

it("what a Worker could not tell a node, of a deletion or of its end, it hears from the deliverer", async () => {
  const created = await exports.default.fetch("http://timberline.localhost/v1/clusters/gossip", {
    method: "PUT",
  });
  expect(created.status).toBe(201);
  expect((await send("PUT", "/logs/a")).status).toBe(201);
  expect((await send("DELETE", "?confirm=gossip", cutOff)).status).toBe(503);
  await vi.waitFor(async () => expect(await serves()).toBe(false), patience);
  expect((await send("POST", "/undelete", cutOff)).status).toBe(503);
  await vi.waitFor(async () => expect(await serves()).toBe(true), patience);
  expect((await send("GET", "/logs/a")).status).toBe(200);
});

/** A new cluster that is deleted, with its deliverer. */
async function deleted(name: string) {
  const url = `http://timberline.localhost/v1/clusters/${name}`;
  const deliverer = env.DELIVERERS.get(env.DELIVERERS.idFromName(name));
  const bodies = new Map<string, string>();
  const fetch = (to: string, init: RequestInit): Promise<Response> => {
    bodies.set(new URL(to).pathname, String(init.body));
    return deliverer.fetch(to, init);
  };
  const DELIVERERS = { idFromName: String, get: () => ({ fetch }) } as unknown as DurableObjectNamespace;
  const ask = async (method: string, path: string): Promise<number> =>
    (await worker.fetch(new Request(url + path, { method }), { ...env, DELIVERERS })).status;
  expect([await ask("PUT", ""), await ask("DELETE", `?confirm=${name}`)]).toEqual([201, 200]);
  const isSettling = () =>
    runInDurableObject(deliverer, (_object, { storage }) => storage.kv.get("settles") !== undefined);
  expect(await isSettling()).toBe(false);
  /** Calls the deliverer with the version of the deletion. */
  const tell = (path: string) =>
    deliverer.fetch(`https://deliverer${path}`, {
      method: "POST",
      body: `${bodies.get(delivererPaths.forget)}`,
    });
  return { deliverer, ask, tell, isSettling };
}

it("a late call of a deletion does not keep the deliverer from completing an undelete", async () => {
  const { ask, tell, isSettling } = await deleted("late");
  expect(await ask("POST", "/undelete")).toBe(200);
  await tell(delivererPaths.forget);
  expect(await isSettling()).toBe(true);
  expect(await ask("DELETE", "?confirm=late")).toBe(200);
  expect(await isSettling()).toBe(false);
});

it("a deliverer keeps looking while an announced undelete can still come, and then forgets", async () => {
  const { deliverer, tell, isSettling } = await deleted("slow");
  await tell(delivererPaths.settle);
  await runDurableObjectAlarm(deliverer);
  expect(await isSettling()).toBe(true);
  await runInDurableObject(deliverer, (_object, { storage: { kv } }) =>
    kv.put("settles", { ...kv.get<object>("settles"), until: Date.now() - 1 }),
  );
  await runDurableObjectAlarm(deliverer);
  await vi.waitFor(async () => expect(await isSettling()).toBe(false), patience);
});
