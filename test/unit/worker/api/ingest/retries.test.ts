import { gzipSync } from "node:zlib";
import { beforeEach, describe, expect, test } from "vitest";
import { PRODUCER_MEMORY_MS } from "../../../../../src/log/limits.ts";
import type { Request } from "../../../../../src/protocol/transport/requests.ts";
import { TransportError } from "../../../../../src/protocol/transport/transport-error.ts";
import { isCommand, newIsolate, runningNodes } from "../../../../support/routing/running-nodes.ts";
import { type Harness, problem } from "../../../../support/worker/api/harness.ts";
import { asGzip, asJson, ingest, numbered, tenant, withTokens } from "./requests.ts";

const path = "/v1/logs/a";
const key = { "Idempotency-Key": "upload-1" };
const lines = numbered(3_500);
const body = lines.join("\n");
const batches = [0, 1, 2, 3];

let api: Harness;

beforeEach(() => {
  api = newIsolate(runningNodes());
});

async function storedLines(): Promise<readonly string[]> {
  const { text } = await api.sibling().read("a", "?from=earliest&limit=20000", "application/x-ndjson");
  return text.match(/line \d+/g) ?? [];
}

/** Lets something happen once: before this batch of `body` arrives, or while its answer is on the way. */
function on(when: "before" | "after", batch: number, happen: () => unknown): void {
  const matches = (request: Request): boolean =>
    request.kind === "command" &&
    request.command.kind === "append" &&
    Buffer.from(request.command.records).includes(`line ${batch * 1_000}`);
  api.nodes.events.push({ when, matches, happen });
}

/** Sends `body` to a Worker that stops once this batch is stored. Returns a function that lets it go on. */
async function stopAfter(batch: number, headers: object) {
  const stopped = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  on("after", batch, () => {
    stopped.resolve();
    return resumed.promise;
  });
  const answer = ingest(api.sibling(), body, headers);
  expect(await Promise.race([stopped.promise, answer])).toBeUndefined();
  return () => {
    resumed.resolve();
    return answer;
  };
}

/** Without this, all batches would be stored in the millisecond in which their request began. */
function delayBatches(ms: number): void {
  for (const batch of batches) on("before", batch, () => api.cluster.pass(ms));
}

async function recreate(): Promise<void> {
  api.cluster.pass(50);
  for (const method of ["DELETE", "PUT"]) await api.send(method, path);
  api.cluster.pass(50);
}

async function trim(before: number): Promise<void> {
  expect((await api.sendJson("POST", `${path}/trim`, { before })).status).toBe(200);
  api.cluster.pass(12_000);
}

const pasts = {
  "a new log": async () => {},
  "a recreated log": async () => {
    await ingest(api, "old", key);
    await recreate();
  },
  "a trimmed log that is over a week old": async () => {
    await ingest(api, "old");
    await trim(1);
    api.cluster.jumpClocks(PRODUCER_MEMORY_MS + 60_000);
  },
};

describe.each(Object.entries(pasts))("with a key, %s has each line once", (_, past) => {
  beforeEach(async () => {
    await past();
    delayBatches(50);
  });

  test.each(batches)("if the Worker and all nodes crash after batch %i", async (batch) => {
    await stopAfter(batch, key);
    for (const id of [1, 2, 3]) api.cluster.restart(id);
    const duplicates = Math.min(3_500, 1_000 * (batch + 1));
    expect((await ingest(api, body, key)).json).toEqual({ stored: 3_500, duplicates });
    expect(await storedLines()).toEqual(lines);
  });

  test.each(batches)("if the leader crashes with its answer to batch %i", async (batch) => {
    on("after", batch, () => {
      api.cluster.stop(api.cluster.leader() ?? 1);
      throw new TransportError("lost");
    });
    expect(await ingest(api, body, key)).toMatchObject({ status: 200, json: { stored: 3_500 } });
    expect(await storedLines()).toEqual(lines);
  });

  test("if the first attempt goes on beside its retry", async () => {
    const resume = await stopAfter(0, key);
    const answers = await Promise.all([ingest(api, gzipSync(body), { ...key, ...asGzip }), resume()]);
    expect(answers).toMatchObject([{ status: 200 }, { status: 200 }]);
    expect(await storedLines()).toEqual(lines);
  });
});

describe("a key", () => {
  test("counts a trimmed batch as stored, but only for its own body", async () => {
    await stopAfter(1, key);
    await trim(1_000);
    api.cluster.jumpClocks(PRODUCER_MEMORY_MS + 60_000);
    for (const other of ["short", `${body}!`])
      expect(await ingest(api, other, key)).toMatchObject(problem(422, "batch-mismatch"));
    expect((await ingest(api, body, key)).json).toEqual({ stored: 3_500, duplicates: 2_000 });
    expect(await storedLines()).toEqual(lines.slice(1_000));
  });

  test("refuses a body that differs only after the batches that are stored", async () => {
    await stopAfter(0, key);
    expect(await ingest(api, `${body}!`, key)).toMatchObject(problem(422, "batch-mismatch", { stored: 0 }));
    expect(await storedLines()).toHaveLength(1_000);
  });

  test("refuses the same bytes with a type that means other records", async () => {
    await ingest(api, "[1,2]", key);
    expect(await ingest(api, "[1,2]", { ...key, ...asJson })).toMatchObject(problem(422, "batch-mismatch"));
  });

  test("has the same cuts and the same producer in every version", async () => {
    await ingest(api, `${"x".repeat(1_048_575)}\na\n${body}`, key);
    const sent = api.nodes.asked.map(({ request }) => request).filter(isCommand("append"));
    const producer = {
      id: "upload-1",
      epoch: 0,
      fingerprint: "iIRuiAshh5eqoLFZq3No1bXpvZbp",
      nonce: 1_247_430_488_197_015,
    };
    expect(sent).toMatchObject(
      [2, 1_000, 1_000, 1_000, 500].map((count, seq) => ({
        command: { count, producer: { ...producer, seq } },
      })),
    );
  });
});

describe.each(Object.entries(pasts))("without a key, %s has each line once", (_, past) => {
  test.each(batches)("if the answer to batch %i is lost", async (batch) => {
    await past();
    delayBatches(50);
    on("after", batch, () => Promise.reject(new TransportError("lost")));
    expect((await ingest(api, body)).json).toEqual({ stored: 3_500, duplicates: 0 });
    expect(await storedLines()).toEqual(lines);
  });
});

test("equal bodies without a key are all stored", async () => {
  for (let round = 0; round < 5; round += 1)
    await Promise.all([ingest(api, "line 0"), ingest(api, "line 0")]);
  expect(await storedLines()).toHaveLength(10);
});

test.each([{}, key])(
  "a body does not continue in a log that was recreated meanwhile: %j",
  async (headers) => {
    const resume = await stopAfter(1, headers);
    await recreate();
    // By the clock alone, the rest of the body would now seem to be on time.
    api.cluster.jumpClocks(-5_000);
    const detail = expect.stringContaining("At least 2000 records were stored.");
    expect(await resume()).toMatchObject(problem(409, "overtaken", { stored: 2_000, detail }));
    expect(await storedLines()).toEqual([]);
  },
);

test("each batch has its own timeout", async () => {
  delayBatches(6_000);
  expect((await ingest(api, body)).status).toBe(200);
  expect(api.elapsedMs).toBeGreaterThan(24_000);
});

test("a body with more batches than its tenant may append in a second is stored at that rate", async () => {
  const limited = api.deployed(withTokens);
  const headers = await tenant({ limits: { appends_per_second: 1 } });
  expect((await ingest(limited, body, headers)).status).toBe(200);
  expect(await ingest(limited, body, headers)).toMatchObject(
    problem(429, "too-many-requests", { stored: 0 }),
  );
  expect(await storedLines()).toEqual(lines);
});

test("a batch that stays throttled fails within its timeout", async () => {
  on("after", 0, () => api.nodes.faults.set("main/1", Array(100).fill("appends-limit")));
  const beganMs = api.elapsedMs;
  expect(await ingest(api, body)).toMatchObject(problem(429, "too-many-requests", { stored: 1_000 }));
  expect(api.elapsedMs - beganMs).toBeLessThanOrEqual(10_000);
});
