import { env, exports } from "cloudflare:workers";
import { expect, it, vi } from "vitest";
import { nodeStatus } from "../../src/transport/calls.ts";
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
