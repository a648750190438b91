import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { WebSocket } from "undici";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const entryPoint = fileURLToPath(new URL("../../support/workers/library/worker.ts", import.meta.url));
const logged: string[] = [];
const onLog = ({ message }: { readonly message: string }) => logged.push(message);
const cluster = useCluster({ entryPoint, vars: { TIMBERLINE_SLEEP_AFTER_MS: "0" }, onLog });
const ann = { Cookie: "user=ann" };

const clientOf = (user: string) =>
  new Timberline({ url: `${cluster.url}/log`, headers: () => ({ Cookie: `user=${user}` }), WebSocket: null });

test("a site keeps its own routes beside the API", async () => {
  expect(await (await fetch(cluster.url, { headers: ann })).text()).toBe("Hello ann");
});

test("the client appends and reads below the prefix, by the login of the site", async () => {
  const log = clientOf("ann").log("ann/orders");
  await log.create();
  await log.append([{ json: { id: 1 } }, { json: { id: 2 } }]);
  const { records } = await log.page();
  expect(records).toMatchObject([{ json: { id: 1 } }, { json: { id: 2 } }]);
  await expect(clientOf("bob").log("ann/orders").append({ json: 3 })).rejects.toThrow("forbidden");
});

test("a route of the site appends without a binding or a login", async () => {
  const log = clientOf("ann").log("ann/sold");
  await log.create();
  await fetch(`${cluster.url}/orders`, { method: "POST", body: '{"id":1}' });
  expect((await log.page()).records).toMatchObject([{ json: { id: 1 } }]);
});

test("the API below a prefix and the site's own client reach the cache, and a deletion purges it", async () => {
  const log = clientOf("ann").log("ann/cached");
  await log.append({ json: 1 });
  await cluster.platform.beginDay();
  const page = await log.page({ consistency: "cached" });
  expect(await (await fetch(`${cluster.url}/orders`)).json()).toMatchObject({ next: page.next });
  await log.delete();
  // Each of the three requests calls the cache's entrypoint, which is billed too.
  await expect.poll(async () => (await cluster.platform.usage()).workerRequests).toBeGreaterThanOrEqual(6);
});

test("shared caches keep no stream that needs the login of the site", async () => {
  const log = clientOf("ann").log("ann/done");
  await log.create();
  await log.append({ data: "secret" }, { close: true });
  const { headers } = await fetch(`${cluster.url}/log/v1/stream/ann/done`, { headers: ann });
  expect(headers.get("Cache-Control")).toMatch(/^private, /);
});

test("a session tells the problem that its user has with another's log", async () => {
  const socket = new WebSocket(`${cluster.url.replace("http", "ws")}/log/v1/sessions`, { headers: ann });
  const messages: Record<string, unknown>[] = [];
  const answered = new Promise((resolve) => {
    socket.addEventListener("message", ({ data }) => messages.push(JSON.parse(data)) === 2 && resolve(null));
  });
  socket.addEventListener("open", () => {
    socket.send(JSON.stringify({ kind: "append", id: 1, log: "bob/orders", records: [{ json: 1 }] }));
  });
  await answered;
  socket.close();
  expect(messages).toMatchObject([
    { kind: "welcome" },
    { id: 1, problem: { type: "/log/problems/forbidden" } },
  ]);
});

test("the path that a caller chooses can't crash a node", async () => {
  // Cloudflare just lets this URL pass.
  const path = `/sites/${"x".repeat(16_330)}/log/v1/sessions`;
  const socket = new WebSocket(cluster.url.replace("http", "ws") + path, { headers: ann });
  await once(socket, "error");
  expect(logged.join()).not.toContain("the node is restarting");
});

test("an event stream follows a log", async () => {
  await clientOf("ann").log("ann/news").create();
  const from = `${cluster.url}/log/v1/logs/ann%2Fnews/records?from=earliest`;
  const response = await fetch(from, { headers: { ...ann, Accept: "text/event-stream" } });
  await clientOf("ann").log("ann/news").append({ json: "late" });
  let text = "";
  for await (const chunk of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    if (text.includes("late")) break;
  }
  expect(text).toContain('"seq":0');
  expect((await fetch(from)).status).toBe(401);
});

test("the nodes are in the regions that the code names, whatever the variable says", async () => {
  const status = (await (await fetch(`${cluster.url}/v1/cluster`)).json()) as {
    members: readonly { readonly region: string }[];
  };
  expect(status.members.map(({ region }) => region)).toEqual(["weur", "enam", "apac"]);
});

test("a node has the timing that its subclass gives it", async () => {
  const isAsleep = async () => {
    const { members } = (await (await fetch(`${cluster.url}/v1/cluster`)).json()) as {
      members: readonly { readonly asleep: boolean }[];
    };
    return members.every(({ asleep }) => asleep);
  };
  await expect.poll(isAsleep).toBe(true);
});
