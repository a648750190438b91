import { expect, test } from "vitest";
import { closeCodes } from "../../../src/protocol/sessions/protocol.ts";
import { from, plain, Streams } from "../../support/worker/streams/streams.ts";

const nearNode3 = { latitude: "50.08", longitude: "14.43" };

const waits = [
  `/v1/stream/a${from(1, "&live=sse")}`,
  `/v1/stream/a${from(1, "&live=long-poll")}`,
  "/v1/logs/a/records?from=1&wait=30000",
];

/** Node 3 answers the Worker, but has lost its leader. */
async function withNodeCutOff(): Promise<Streams> {
  const api = new Streams();
  await api.put("a", plain, "x");
  // Only the reader of a quiet log opens a watch.
  api.cluster.pass(1_000);
  api.nodes.faults.set("main/3", ["not-leader"]);
  api.nodes.asked.length = 0;
  return api;
}

const readAt = ({ nodes }: Streams): readonly number[] =>
  nodes.asked.filter(({ request }) => request.kind === "query").map(({ node }) => node);

const socketsAt = ({ nodes }: Streams): ReadonlySet<number> => new Set(nodes.sockets.map(({ node }) => node));

test.each(waits)("%s waits and reads on at the node that confirmed its first page", async (path) => {
  const api = await withNodeCutOff();
  api.meanwhile.push(() => api.appendRecords("a", { data: "news" }));
  expect((await api.send("GET", path, { cf: nearNode3 })).text).toContain("news");
  expect(readAt(api)).toEqual([3, 2, 2]);
  expect(socketsAt(api)).toEqual(new Set([2]));
});

test.each(waits)("%s does so too if the client's location is not known", async (path) => {
  const api = await withNodeCutOff();
  await api.send("GET", path);
  expect(socketsAt(api)).toEqual(new Set(readAt(api)));
});

test("a live reader does not begin at the node that failed to confirm its first page", async () => {
  const api = await withNodeCutOff();
  const init = { cf: nearNode3, headers: { Accept: "text/event-stream" } };
  await (await api.request("GET", "/v1/logs/a/records?from=1", init)).body?.cancel();
  expect(socketsAt(api)).toEqual(new Set([2]));
});

test.each(waits)("%s moves within 10 s if its node loses the link to the leader", async (path) => {
  const api = new Streams();
  const { cluster } = api;
  await api.put("a", plain, "x");
  cluster.pass(1_000);
  api.nodes.asked.length = 0;
  // Reads keep the shard awake until the cut.
  for (const ms of [500, 1_000, 1_500])
    cluster.world.after(ms, () => cluster.send(1, { kind: "read-index" }));
  const cutAt = api.elapsedMs + 2_000;
  cluster.world.after(2_000, () => {
    cluster.network.passes = (from, to) => from === "main/2" || to === "main/2";
    void api.appendRecords("a", { data: "news" });
  });
  const { body } = await api.request("GET", path, { cf: nearNode3 });
  let text = "";
  for await (const chunk of body ?? []) {
    text += new TextDecoder().decode(chunk);
    if (text.includes("news")) break;
  }
  expect(text).toContain("news");
  expect(api.elapsedMs - cutAt).toBeLessThan(10_000);
  expect(readAt(api)[0]).toBe(3);
});

test("a reader whose node sends it away opens a new watch, so that a crowd can't fill the next node", async () => {
  const api = new Streams();
  await api.put("a", plain, "x");
  api.cluster.pass(1_000);
  api.cluster.world.after(2_000, () => api.nodes.sockets[0]?.socket.receive(null, closeCodes.moved));
  await api.send("GET", "/v1/logs/a/records?from=1&wait=5000");
  expect(api.nodes.sockets).toHaveLength(2);
});

test.each(["0", "earliest", "tail"])(
  "an EventSource from %s keeps trying through an outage",
  async (from) => {
    const api = new Streams();
    await api.put("a", plain);
    const connect = (headers = {}) =>
      api.request("GET", `/v1/logs/a/records?from=${from}`, {
        headers: { Accept: "text/event-stream", ...headers },
      });
    let id = "";
    for await (const chunk of (await connect()).body ?? []) {
      id = /^id: (.*)/m.exec(new TextDecoder().decode(chunk))?.[1] ?? "";
      break;
    }
    for (const node of [1, 2]) api.cluster.stop(node);
    const again = await connect({ "Last-Event-ID": id });
    expect([again.status, again.headers.get("Content-Type")]).toEqual([
      200,
      "text/event-stream; charset=utf-8",
    ]);
    expect(await again.text()).toMatch(/^: no-leader\nretry: \d+\n$/);
    expect((await connect()).status).toBe(503);
  },
);

test("an EventSource on a stream continues after any event, and stops after the last", async () => {
  const api = new Streams();
  await api.put("a", { ...plain, "Stream-Closed": "true" }, "news");
  const after = (id = "") =>
    api.send("GET", "/v1/stream/a?offset=-1&live=sse", {
      headers: { Accept: "text/event-stream", "Last-Event-ID": id },
    });
  const [ofData, ofControl] = (await after()).text.match(/(?<=^id: ).*/gm) ?? [];
  expect((await after(ofData)).text).toMatch(/^id: .*\nevent: control\n.*streamClosed/);
  expect((await after(ofControl)).status).toBe(204);
  expect((await after("other")).status).toBe(400);
});
