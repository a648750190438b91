/** Fills a cluster of a38fe576 through its own interfaces, and reads back what a user can see. */

import { expect } from "vitest";
import { waitFor } from "../../../support/wait.ts";
import type { Running } from "../build.ts";
import { type Headers, send } from "./clusters.ts";

/** A write that its sender may repeat. */
export interface Write {
  readonly path: string;
  readonly body: string;
  readonly headers: Headers;
}

const append = (log: string, records: string, headers: Headers, query = ""): Write => ({
  path: `logs/${encodeURIComponent(log)}/records${query}`,
  body: `{"records":[${records}]}`,
  headers,
});

export const call = (log: string, json: object, id: string, query = ""): Write => ({
  path: `handlers/${log.split("/")[0]}/logs/${encodeURIComponent(log)}/calls${query}`,
  body: JSON.stringify({ json }),
  headers: { "Idempotency-Key": id },
});

const key = (id: string): Headers => ({ "Idempotency-Key": id });
const producer = (seq: number): Headers => ({
  "Producer-Id": "writer",
  "Producer-Epoch": "3",
  "Producer-Seq": String(seq),
  "Producer-Nonce": "77",
});

const MIXED = String.raw`{"json": {"id": 674342688083283970, "x": 1.0}, "headers": {"b": "ü", "a": ""}},
  {"data": "two\nlines \ud83c\udf32"}, {"base64": "AP8KgA=="}`;
const TRIMMED = "this record is trimmed";

/** The writes to the log `mixed`, which has all forms of records. */
export const mixedWrites = [
  append("mixed", MIXED, key("first")),
  append("mixed", '{"data":"a"},{"data":"b"}', producer(0)),
  append("mixed", '{"data":"c"}', producer(1)),
] as const;

export const nextOfProducer = (log: string): Write => append(log, '{"data":"d"}', producer(2));

export const trimmedWrite = append("trimmed", `{"data":"${TRIMMED}"}`, key("gone"));
export const trimmedCall = call("ledger/trimmed", { add: 7, fails: TRIMMED }, "seven");

export const repeatableWrites: readonly Write[] = [
  ...mixedWrites,
  append("closed", '{"data":"last"}', producer(0), "?close=true"),
  append("closed-later", '{"data":"a"}', producer(0)),
  { path: "logs/closed-later/close", body: "", headers: producer(1) },
  append("trimmed", '{"data":"cut"},{"data":"kept"}', key("cut")),
  call("ledger/a", { add: 5 }, "five"),
  call("ledger/a", {}, "with-a-default"),
];

export async function write(cluster: Running, { path, body, headers }: Write) {
  const response = await send(cluster, "POST", path, body, headers);
  return { status: response.status, body: await response.json() };
}

export const failedCall = call("ledger/a", { add: 100, fails: "before" }, "fails");
export const pendingCall = call("paused/a", { add: 20 }, "pending", "?wait=0");

export async function fill(old: Running): Promise<void> {
  const { client } = old;
  const log = (name: string) => client.log(name);
  await log("mixed").create({ retention: { records: 1_000 } });
  for (const one of [trimmedWrite, ...repeatableWrites])
    expect(await write(old, one)).toMatchObject({ status: 200 });

  await log("mixed").fork("fork", { until: 2 });
  await log("fork").append({ data: "own" });
  await log("fork").fork("fork-of-fork", { until: 3 });
  await log("mixed").saveSnapshot(3, { json: { count: 3 } });
  await log("mixed").consumer("billing").move(4);
  await log("mixed").fence("writer-2");
  await log("trimmed").trim(2);

  // Each of these forks needs records that its source no longer shows.
  for (const name of ["cut-source", "deleted-source"]) {
    for (const data of ["a", "b", "c", "d"]) await log(name).append({ data });
    await log(name).fork(`${name}-fork`, { until: 1 });
  }
  await log("cut-source").trim(3);
  await log("deleted-source").delete();
  await log("deleted").append({ data: "secret" });
  await log("deleted").delete();

  await log("settings").create({ ttlS: 86_400, contentType: "text/plain", public: true });
  await log("expiring").create({ expiresAt: Date.now() + 86_400_000, retention: { ageMs: 3_600_000 } });
  await log("archived").create({ archive: { afterBytes: 1 } });
  for (let batch = 0; batch < 20; batch += 1)
    await log("archived").append({ data: `${batch}`.repeat(60_000) });
  await client.cluster().limit("acme/", { bytes: 1_000_000, logs: 3 });

  expect((await write(old, failedCall)).body.type).toContain("call-failed");
  await log("ledger/a").append({ json: { add: 1_000, fails: "before" } });
  await log("paused/a").append({ json: { add: 2 } });
  await log("mails").append([{ json: 0 }, { json: 1 }]);
  await client.handlersIdle();
  await client.handler("paused").pause();
  await log("paused/a").append({ json: { add: 10 } });
  expect((await write(old, pendingCall)).body.type).toContain("call-pending");

  await waitFor(async () => expect((await log("archived").describe()).archived).toBeGreaterThan(0));
  await untilCollected(old, ["0", "8"]);
}

/** Waits until these shards have removed the trimmed records, which the script could otherwise still read. */
export async function untilCollected(old: Running, shards: readonly string[]): Promise<void> {
  const expectCollected = async (shard: string): Promise<void> => {
    const backup = await send(old, "GET", `cluster/backup?salvage=true&shard=${shard}`);
    expect([backup.status, (await backup.text()).includes(TRIMMED)]).toEqual([200, false]);
  };
  for (const shard of shards) await waitFor(() => expectCollected(shard), { interval: 500 });
}

/** A log's records as the server writes them, so that no parser can hide a difference. */
export async function linesOf(cluster: Running, log: string): Promise<string[]> {
  const lines: string[] = [];
  for (let query = ""; ; ) {
    const page = await send(cluster, "GET", `logs/${encodeURIComponent(log)}/export${query}`);
    expect(page.status).toBe(200);
    const text = (await page.text()).replaceAll(/,"fingerprint":[^,}]+/g, "");
    lines.push(...text.split("\n").filter(Boolean));
    const next = page.headers.get("Timberline-Next");
    if (next === page.headers.get("Timberline-Tail")) return lines;
    query = `?from=${next}`;
  }
}

const pick = (value: object, ...keys: string[]) =>
  Object.fromEntries(keys.map((name) => [name, Reflect.get(value, name)]));

const settings = ["retention", "archive", "public", "ttlS", "expiresAt", "contentType"];

/** All that must be the same in both clusters. */
export async function contentsOf(cluster: Running) {
  const { client } = cluster;
  const logs: Record<string, object> = {};
  for await (const description of client.logs()) {
    const { name } = description;
    const log = client.log(name);
    const [handler = ""] = name.split("/");
    const hasState = handler === "ledger" || handler === "paused";
    logs[name] = {
      ...pick(description, "tail", "earliest", "closed", "fencingToken", "fork", "createdAt", ...settings),
      lines: await linesOf(cluster, name),
      consumers: (await Array.fromAsync(log.consumers())).map((one) => pick(one, "name", "position")),
      snapshot: pick((await log.snapshot()) ?? {}, "before", "json"),
      state: hasState && pick(await client.handler(handler).state(name), "state", "position"),
    };
  }
  const handlers = await client.handlers();
  const letters = await Array.fromAsync(client.handler("ledger").deadLetters());
  return {
    logs,
    limits: (await client.cluster().tenant("acme/")).limits,
    handlers: handlers.map((one) => pick(one, "name", "status", "deadLetters")),
    letters: letters.map((one) => pick(one, "log", "seq", "error", "attempts", "failedAt")),
  };
}
