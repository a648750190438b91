import { beforeEach, describe, expect, test, vi } from "vitest";
import { Connection } from "../../../src/client/connection.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { appendBatches } from "../../../src/tools/cli/files/append-batches.ts";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { storedKeys } from "../../support/node/database/stored.ts";
import { options } from "../../support/node/leader.ts";
import { MemoryBucket } from "../../support/node/memory-bucket.ts";
import { newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";

const path = "/v1/logs/a";

let nodes: ScriptedNodes;

const sendJson = (to: string, body: object) => newIsolate(nodes).sendJson("POST", to, body);

/** Each batch fills a segment. Returns the position of the batch, or the status of its refusal. */
async function send(seq: number): Promise<string> {
  const tuple = { "Producer-Id": "sensor", "Producer-Epoch": "0", "Producer-Seq": `${seq}` };
  const body = JSON.stringify({ records: [{ data: ".".repeat(700) }] });
  const { status, json } = await newIsolate(nodes).append("a", body, tuple);
  return status < 300 ? `${json.duplicate ? "was at" : "at"} ${json.start}` : `${status}`;
}

async function lead(node: number): Promise<void> {
  await sendJson("/v1/cluster/leader", { node });
  nodes.cluster.pass(300);
  expect(nodes.cluster.node(`main/${node}`).status()?.role).toBe("leader");
}

/** Three batches are trimmed. Their producer's key stays. */
beforeEach(async () => {
  const archive = { ...options.archive, segmentBytes: 600, blockBytes: 600 };
  nodes = runningNodes({ options: { archive }, archive: new MemoryBucket() });
  await newIsolate(nodes).sendJson("PUT", path, { archive: { after_bytes: 1 } });
  for (const seq of [0, 1, 2]) await send(seq);
  await sendJson(`${path}/trim`, { before: 3 });
  nodes.cluster.pass(12_000);
});

test("a producer whose records are trimmed is known for seven days, and no longer, although its key is still there", async () => {
  nodes.cluster.jumpClocks(PRODUCER_MEMORY_MS - 60_000);
  expect(await send(2)).toBe("was at 2");
  nodes.cluster.jumpClocks(60_000);
  expect([await send(3), await send(0), await send(1), await send(2)]).toEqual([
    "409",
    "at 3",
    "at 4",
    "at 5",
  ]);
});

describe("a forgotten producer that begins again, after the cleanup has freed its key,", () => {
  beforeEach(async () => {
    nodes.cluster.jumpClocks(PRODUCER_MEMORY_MS);
    await sendJson(`${path}/fence`, { token: "writer" });
    nodes.cluster.pass(12_000);
    nodes.cluster.compact(1, 2, 3);
    await sendJson("/v1/cluster/members", { add: [{ region: "eeur" }], remove: [3] });
    nodes.cluster.pass(15_000);
    await lead(4);
    for (const id of [1, 4])
      expect(storedKeys(nodes.cluster.machine(id).database).join()).not.toContain("sensor");
  });

  test("has each batch stored, whichever member leads", async () => {
    expect(await send(0)).toBe("at 3");
    await lead(1);
    expect([await send(1), await send(2), await send(2)]).toEqual(["at 4", "at 5", "was at 5"]);
  });

  test("has its retry recognized after the batch was archived", async () => {
    expect(await send(0)).toBe("at 3");
    await newIsolate(nodes).appendRecords("a", { data: ".".repeat(700) });
    nodes.cluster.pass(25_000);
    await lead(1);
    expect(await send(0)).toBe("was at 3");
  });
});

test("a producer that begins again is known to a member that gets only its second batch, while a fork keeps its old batch", async () => {
  await send(3);
  expect((await newIsolate(nodes).sendJson("PUT", "/v1/logs/b", { fork: { source: "a" } })).status).toBe(201);
  await sendJson(`${path}/trim`, { before: 4 });
  nodes.cluster.pass(12_000);
  nodes.cluster.jumpClocks(PRODUCER_MEMORY_MS);
  nodes.down.add("main/3");
  expect([await send(0), await send(1)]).toEqual(["at 4", "at 5"]);
  await newIsolate(nodes).appendRecords("a", { data: ".".repeat(700) });
  nodes.cluster.pass(25_000);
  nodes.cluster.compact(1, 2);
  nodes.down.clear();
  nodes.cluster.pass(5_000);
  await lead(3);
  expect([await send(1), await send(2)]).toEqual(["was at 5", "at 7"]);
});

/** Appends a line of a live input, and two more after a pause. Returns the total. */
async function pipeAround(pauseMs: number, meanwhile: () => Promise<unknown>) {
  const url = "http://timberline.localhost";
  const fetch = (to: string, { method = "GET", body = null, headers }: RequestInit) =>
    newIsolate(nodes).request(method, to.slice(url.length), {
      body,
      headers: headers as Record<string, string>,
    });
  vi.spyOn(Date, "now").mockImplementation(() => nodes.cluster.now);
  async function* input() {
    const batch = { records: ['{"data":"line"}'], isLast: false };
    yield batch;
    nodes.cluster.jumpClocks(pauseMs);
    await meanwhile();
    yield* [batch, batch];
  }
  const target = { connection: new Connection({ url, fetch }), log: "a", id: "pipe" };
  const totals = [];
  for await (const total of appendBatches(input(), target, true)) totals.push(total);
  return totals.at(-1);
}

test("the command line goes on with a live input after a pause in which the log has forgotten it", async () => {
  const total = await pipeAround(PRODUCER_MEMORY_MS + 60_000, () => sendJson(`${path}/trim`, { before: 4 }));
  expect(total).toMatchObject({ records: 3, duplicates: 0, start: 3, end: 6 });
});

test.each([1_000, PRODUCER_MEMORY_MS])(
  "a live input ends if its log is created again after %i ms",
  async (ms) => {
    const piped = pipeAround(ms, async () => {
      for (const method of ["DELETE", "PUT"]) await newIsolate(nodes).send(method, path);
    });
    await expect(piped).rejects.toThrow("created again");
    expect((await newIsolate(nodes).send("GET", path)).json).toMatchObject({ earliest: 4, tail: 4 });
  },
);
