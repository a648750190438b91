/** Durable Streams takes larger batches than the native API. Everything that reads a log must cope. */

import { isUtf8 } from "node:buffer";
import fc from "fast-check";
import { expect, test } from "vitest";
import { readLines } from "../../../../src/client/read-pages.ts";
import { RECORD_BYTES_MAX, STREAM_BATCH_BYTES_MAX } from "../../../../src/log/limits.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { importSteps } from "../../../../src/tools/cli/backup/import-log.ts";
import { sendSteps } from "../../../../src/tools/cli/backup/send-steps.ts";
import { bytesToRecords, MESSAGES_MAX } from "../../../../src/worker/streams/messages.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { backedUp, clusterWith, connectionTo, done, fileOf, restore } from "../../../support/backup/files.ts";
import { MemoryBucket } from "../../../support/node/memory-bucket.ts";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { Harness } from "../../../support/worker/api/harness.ts";

interface Sent {
  readonly type: string;
  readonly body: Buffer<ArrayBuffer>;
  readonly count: number;
}

function messages(count: number, bytes: number): Sent {
  const texts = range(0, count).map((at) => `${at}`.padEnd(bytes / count - 2));
  return { type: "application/json", body: Buffer.from(JSON.stringify(texts)), count };
}

const filledWith = (byte: number): Sent => ({
  type: "application/octet-stream",
  body: Buffer.alloc(STREAM_BATCH_BYTES_MAX, byte),
  count: 2,
});

/** Sends a producer's batch to the stream `a`. The status is 200 if the batch is new, and 204 for a retry. */
async function produce(api: Harness, { type, body }: Sent, seq = 0): Promise<number> {
  const headers = {
    "Content-Type": type,
    "Producer-Id": "p",
    "Producer-Epoch": "0",
    "Producer-Seq": `${seq}`,
  };
  return (await api.send("POST", "/v1/stream/a", { headers, body })).status;
}

async function store(api: Harness, sent: Sent): Promise<Harness> {
  await done(api.send("PUT", "/v1/stream/a", { headers: { "Content-Type": sent.type } }));
  expect(await produce(api, sent)).toBe(200);
  return api;
}

async function expectStored(api: Harness, sent: Sent): Promise<void> {
  const read = await api.request("GET", "/v1/stream/a");
  expect(sent.body.equals(await read.bytes())).toBe(true);
  expect(await produce(api, sent)).toBe(204);
}

async function expectImportable(api: Harness, sent: Sent): Promise<void> {
  const pages = await Array.fromAsync(readLines(connectionTo(api), "logs/a/export", {}));
  const file = fileOf(Buffer.from(pages.flatMap(({ records }) => records).join("\n")));
  const copy = clusterWith(1);
  const steps = importSteps(file, {
    name: "a",
    from: "file",
    format: "records",
    contentType: sent.type,
    now: 0,
  });
  await sendSteps(connectionTo(copy), steps, () => undefined, 0);
  await expectStored(copy, sent);
  expect(await produce(copy, sent, 1)).toBe(200);
}

test("a long body becomes two records with the same bytes, and text stays text", () => {
  const text = fc.string({ unit: "binary", minLength: 4 }).map((one) => Buffer.from(one));
  fc.assert(
    fc.property(fc.oneof(text, fc.uint8Array()), fc.nat(8), (middle, before) => {
      const body = Buffer.alloc(RECORD_BYTES_MAX + 100);
      body.set(middle, RECORD_BYTES_MAX - before);
      const records = bytesToRecords(body);
      expect(body.equals(Buffer.concat(records.map(({ value }) => value)))).toBe(true);
      expect(records.map(({ value }) => value.length <= RECORD_BYTES_MAX)).toEqual([true, true]);
      expect(records.every(({ format }) => format === "text")).toBe(isUtf8(body));
    }),
    { numRuns: 25 },
  );
});

test("any batch of a producer can be exported and imported, and the producer goes on", async () => {
  const sizes = fc.integer({ min: 100_000, max: STREAM_BATCH_BYTES_MAX });
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 2, max: 6_000 }), sizes, async (count, bytes) => {
      const sent = messages(count, bytes);
      await expectImportable(await store(clusterWith(1), sent), sent);
    }),
    { numRuns: searchSize({ usual: 4, nightly: 50 }), examples: [[1_001, 10_000]] },
  );
});

test.each([
  ["messages", () => messages(MESSAGES_MAX, STREAM_BATCH_BYTES_MAX)],
  ["control characters", () => filledWith(0x01)],
  ["bytes", () => filledWith(0x80)],
])("the largest batch of %s is archived, backed up, exported and followed", async (_, make) => {
  const sent = make();
  const archive = new MemoryBucket();
  const usual = nodeOptionsFrom({ TIMBERLINE_ARCHIVE_AFTER_BYTES: "1" });
  const options = { ...usual, archive: { ...usual.archive, segmentBytes: 1 } };
  const cluster = new ScriptedCluster({ regions: [], options, archive });
  const api = await store(new Harness(undefined, new ScriptedNodes(cluster)), sent);
  await expectStored(await restore(clusterWith(1), await backedUp(api)), sent);
  // The newest batch is never archived.
  await done(api.send("POST", "/v1/stream/a", { headers: { "Content-Type": sent.type }, body: "1" }));
  await cluster.wait(60_000);
  expect((await api.send("GET", "/v1/logs/a")).json.archived).toBe(sent.count);
  await expectStored(api, sent);
  await expectImportable(api, sent);

  await done(api.send("POST", "/v1/logs/a/close"));
  let events = "";
  void api.read("a", "?from=-100", "text/event-stream").then(({ text }) => {
    events = text;
  });
  await cluster.waitUntil(() => events !== "");
  expect(events.match(/^event: record$/gm)?.length).toBe(Math.min(100, sent.count + 1));
});
