import { expect, test } from "vitest";
import { from, plain, Streams } from "../worker/streams/streams.ts";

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
