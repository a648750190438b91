import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { slotOf } from "../../../src/log/slot.ts";
import { limits, plans } from "../../../src/tools/strict/rules.ts";
import { databaseText } from "../../support/cluster/database-files.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { Socket } from "../../support/cluster/sockets.ts";
import { range } from "../../support/range.ts";

// A busy machine must not cause an election, which would repeat a call.
const vars = {
  TIMBERLINE_PLAN: "free",
  TIMBERLINE_SHARDS: "2",
  TIMBERLINE_ELECTION_TIMEOUT_MS: "5000",
  TIMBERLINE_HEARTBEAT_MS: "500",
  TIMBERLINE_FOLLOW_WRITERS: "off",
};
const entryPoint = fileURLToPath(new URL("worker/worker-handlers.ts", import.meta.url));
const cluster = useCluster({ entryPoint, vars, strict: { plan: "free" }, onLog: () => {} });
const logOf = (name: string) => new Timberline({ url: cluster.url }).log(name);

const shardOf = (log: string): number => slotOf(log) >> 15;
const nameIn = (shard: number, prefix: string) =>
  prefix + range(0, 99).find((at) => shardOf(prefix + at) === shard);

/** The paths that handlers have fetched. */
let fetched: string[] = [];
/** The paths of the requests that have ended. */
const closed: string[] = [];
/** Whether a request for `/hook` is never answered, like one for `/open`. */
let hangs = true;
const server = createServer(({ url = "" }, response) => {
  fetched.push(url);
  response.on("close", () => closed.push(url));
  if (!url.startsWith("/open") && (url !== "/hook" || !hangs)) response.end(url);
});
const recordFor = (path: string) => ({
  json: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
});

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
});
afterAll(() => server.close().closeAllConnections());

beforeEach(async () => {
  fetched = [];
  await cluster.platform.beginDay();
});
afterEach(async () => expect((await cluster.platform.usage()).refused).toEqual({}));

/**
 * The next values of a log, after `cause`. Only a live reader watches: each other request would begin a new
 * chain of calls at the leader, with new subrequests.
 */
async function outputsOf(name: string, count: number, cause: () => unknown): Promise<readonly unknown[]> {
  const log = logOf(name);
  await log.create();
  const { next: from } = await log.page({ from: "tail" });
  await cause();
  const values: unknown[] = [];
  for await (const { json } of log.tail({ from })) if (values.push(json) === count) break;
  return values;
}

test("a backlog of 100 with one fetch for each record makes 100 sends", async () => {
  const paths = range(0, 100).map((at) => `/${at}`);
  expect(await outputsOf("sent", 100, () => logOf("mails").append(paths.map(recordFor)))).toEqual(paths);
  expect(fetched).toEqual(paths);
});

test("eight logs with eight fetches for each record don't use up each other's subrequests", async () => {
  const records = Array(2).fill(recordFor("/chat"));
  await outputsOf("chatted", 16, () =>
    Promise.all(range(0, 8).map((at) => logOf(`chats/${at}`).append(records))),
  );
  expect(fetched).toHaveLength(16 * 8);
});

describe("on the paid plan", () => {
  const paid = useCluster({ entryPoint, vars: { ...vars, TIMBERLINE_PLAN: "paid", TIMBERLINE_SHARDS: "1" } });

  test("32 calls at once each have a connection, so none waits while its timeout runs", async () => {
    const client = new Timberline({ url: paid.url });
    await Promise.all(range(0, 40).map((at) => client.log(`wide/${at}`).append(recordFor("/open"))));
    await expect.poll(() => fetched.length).toBe(32);
    expect(await paid.platform.usage()).toMatchObject({ queued: 0 });
  });

  test("a run is aborted long before its timeout when the leader moves", async () => {
    const client = new Timberline({ url: paid.url });
    await client.log("careful").append(recordFor("/open?careful"));
    await expect.poll(() => fetched).toContain("/open?careful");
    expect(closed).not.toContain("/open?careful");
    await client.cluster().transfer(2);
    await expect.poll(() => closed).toContain("/open?careful");
  });
});

const writers: Readonly<Record<string, (log: string) => Promise<unknown>>> = {
  HTTP: (log) => logOf(log).append({ json: [] }),
  "Durable Streams": (log) =>
    fetch(`${cluster.url}/v1/stream/${log}`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: "[[]]",
    }),
  async "a session"(log) {
    const session = new Socket(cluster.url, `/v1/sessions?log=${log}`);
    await session.until("welcome");
    session.say({ kind: "append", id: 1, log, records: [{ json: [] }] });
    await session.until("appended");
    session.close();
  },
  "another shard": (log) => logOf(nameIn(1, "relay/")).append({ json: [log] }),
};

test.each(Object.entries(writers))("new code handles what new code wrote through %s", async (_, write) => {
  const log = nameIn(0, "relay/");
  await logOf(log).create({ contentType: "application/json" });
  const [before] = await outputsOf("versions", 1, () => write(log));
  const deploy = () => fetch(`${cluster.url}/deploy`).then(() => write(log));
  expect(await outputsOf("versions", 1, deploy)).toEqual([Number(before) + 1]);
});

test("a handler whose fetches hang holds up no other, and recovers when its server does", async () => {
  await Promise.all(range(0, 8).map((at) => logOf(`hooks/${at}`).append(recordFor("/hook"))));
  await expect.poll(() => fetched.length).toBeGreaterThanOrEqual(limits.connections);
  expect(await outputsOf("sent", 1, () => logOf("mails").append(recordFor("/good")))).toEqual(["/good"]);
  // The requests so far stay open. Only a reset of the runner frees their connections.
  const recovered = await outputsOf("hooked", 8, () => {
    hangs = false;
  });
  expect(recovered).toEqual(Array(8).fill("/hook"));
});

test.each(["appended", "emitted"])(
  "a chain of 40 %s records across shards does not get ever deeper",
  async (name) => {
    expect(await outputsOf(name, 1, () => logOf(`${name}/first`).append({ json: 40 }))).toEqual([-1]);
    expect((await cluster.platform.usage()).depth).toBeLessThan(limits.depth);
  },
);

test("a backlog that needs more calls than one invocation may make is worked off", async () => {
  const values = range(0, 120);
  const append = () => logOf("backlog").append(values.map((json) => ({ json })));
  expect(await outputsOf("copies/0", values.length, append)).toEqual(values);
  expect((await cluster.platform.usage()).requests).toBeGreaterThan(plans.free.calls);
});

test("no client can append as the producer of a handler's outputs", async () => {
  // Only an output to another shard has a producer.
  const source = logOf(nameIn(1 - shardOf("versions"), "relay/"));
  const relay = () => outputsOf("versions", 1, () => source.append({ json: [] }));
  const before = await relay();
  const [stolen = ""] = /handler relay [\w-]+\.\d+\.\d+/.exec(databaseText(cluster.directory)) ?? [];
  expect(stolen).not.toBe("");

  const epoch = 2 ** 50;
  const records = [{ json: "forged" }];
  const session = new Socket(cluster.url, "/v1/sessions?log=versions");
  await session.until("welcome");
  session.say({ kind: "append", id: 1, log: "versions", records, producer: { id: stolen, epoch, seq: 0 } });
  await expect.poll(() => session.saidTexts.join()).toContain("visible ASCII");
  session.close();

  const post = async (path: string, id: string) => {
    const headers = {
      "Content-Type": "application/json",
      "Producer-Id": id,
      "Producer-Epoch": String(epoch),
      "Producer-Seq": "0",
    };
    const response = await fetch(cluster.url + path, {
      method: "POST",
      headers,
      body: JSON.stringify({ records }),
    });
    return `${response.status} ${await response.text()}`;
  };
  for (const path of ["/v1/logs/versions/records", "/v1/stream/versions"]) {
    expect(await post(path, stolen)).toMatch(/^400 .*visible ASCII/);
    // If any interface decoded this id, its epoch would fence the handler out.
    await post(path, encodeURIComponent(stolen));
  }
  expect(await relay()).toEqual(before);
});
