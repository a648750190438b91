import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { sign } from "hono/jwt";
import { describe, expect, it, vi } from "vitest";
import { z } from "zod";
import type { Log, SnapshotOrRecord } from "../../../src/client/index.ts";
import type { TokenSource } from "../../../src/client/options.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { CuttingProxy } from "../../support/client/cutting-proxy.ts";
import { followWhileLeadersCrash, readersEnd } from "../../support/client/scenarios/live-readers.ts";
import { securedFor, TIMBERLINE_JWT_SECRET } from "../../support/cluster/admin.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();

// `runtimes/` runs these two scenarios in the other ways.
it.each(["events", "poll"] as const)(
  "a live reader by %s sees each record once and in order while leaders crash",
  (via) => followWhileLeadersCrash({ via })({ url: cluster.url }),
);

it("a live reader by poll ends with its log, or its loop", () =>
  readersEnd({ via: "poll" })({ url: cluster.url }));

describe.each(["websocket", "events", "poll"] as const)("a live reader by %s", (via) => {
  it("sees each record once and in order while connections are cut anywhere", async () => {
    // Short pauses between attempts.
    const random = vi.spyOn(Math, "random").mockReturnValue(0.02);
    const proxy = new CuttingProxy(cluster.url);
    const writer = new Timberline({ url: cluster.url }).log(`cut-${via}`);
    const reader = new Timberline({ url: await proxy.start() }).log(`cut-${via}`);
    await writer.create();
    const seen = Array.fromAsync(reader.tail({ from: 0, via }));
    let count = 0;
    for (; proxy.cuts < 15; count++) {
      const filler = randomBytes(2_500).toString("hex");
      await writer.append({ json: count, headers: { filler } });
    }
    await writer.close();
    expect((await seen).map(({ json }) => json)).toEqual(Array.from({ length: count }, (_, i) => i));
    proxy.stop();
    random.mockRestore();
  });

  it("says once that it has caught up, after the loop has handled the snapshot and all older records", async () => {
    const log = await longLog(`caught-up-${via}`);
    const seen: unknown[] = [];
    const appends: Promise<unknown>[] = [];
    const onCaughtUp = (): void => {
      seen.push("caught up");
      appends.push(log.append({ data: "new" }, { close: true }));
    };
    for await (const item of log.tail({ from: "snapshot", via, onCaughtUp })) seen.push(positionOf(item));
    await Promise.all(appends);
    expect(seen).toEqual(["before 1", 1, 2, 3, "caught up", 4]);
  });

  it("from the snapshot gets the newer one if a trim passes it", async () => {
    const log = await longLog(`passed-${via}`);
    await log.close();
    const seen: unknown[] = [];
    for await (const item of log.tail({ from: "snapshot", via }))
      if (seen.push(positionOf(item)) === 1) await log.saveSnapshot(3, { data: "newer" }, { trim: true });
    expect(seen).toEqual(["before 1", 1, "before 3", 3]);
  });
});

const positionOf = (item: SnapshotOrRecord<unknown, unknown>) =>
  item.isSnapshot ? `before ${item.before}` : item.seq;

/** A log with a snapshot before record 1, and four records. Each fills a page of a live reader. */
async function longLog(name: string, bytes = 70_000): Promise<Log> {
  const log = new Timberline({ url: cluster.url }).log(name);
  await log.create();
  for (let i = 0; i < 4; i++) await log.append({ data: "x".repeat(bytes) });
  await log.saveSnapshot(1, { json: { count: 1 } }, { trim: true });
  return log;
}

describe("a snapshot", () => {
  it("comes back in the form in which it was saved, and the log's schema is not for it", async () => {
    const log = new Timberline({ url: cluster.url }).log("forms", { schema: z.int() });
    await log.create();
    await log.append([{ json: 0 }, { json: 1 }, { json: 2 }]);
    for (const [before, value] of [{ json: null }, { data: "é" }, { bytes: Uint8Array.of(65) }].entries()) {
      expect(await log.saveSnapshot(before, value)).toEqual({ before, stored: true });
      const expected = { isSnapshot: true, before, timestamp: expect.any(Number), ...value };
      const [first] = await Array.fromAsync(log.read({ from: "snapshot" }));
      const { snapshot } = await log.page({ from: "snapshot" });
      expect([first, snapshot, await log.snapshot()]).toEqual([expected, expected, expected]);
    }
    await log.deleteSnapshot();
    expect((await Array.fromAsync(log.read({ from: "snapshot" }))).map(positionOf)).toEqual([0, 1, 2]);
  });

  it("that is newer comes next in a read that a trim has passed", async () => {
    const log = await longLog("passed-read", 600_000);
    const seen: unknown[] = [];
    for await (const item of log.read({ from: "snapshot" }))
      if (seen.push(positionOf(item)) === 1) await log.saveSnapshot(3, { data: "newer" }, { trim: true });
    expect(seen).toEqual(["before 1", 1, "before 3", 3]);
  });

  it("is not continued with the records of a new log of the same name", async () => {
    const log = await longLog("passed-incarnation");
    const items = log.tail({ from: "snapshot" })[Symbol.asyncIterator]();
    for (const _ of ["the snapshot", "record 1"]) await items.next();
    await log.delete();
    await log.create();
    await log.append({ data: "of the new log" });
    await expect(items.next()).rejects.toMatchObject({ problem: { kind: "trimmed" } });
  });

  it("begins an event stream, and the newer one follows for a reader that comes back to trimmed records", async () => {
    const log = await longLog("events");
    await log.close();
    const events = async (lastId = "") => {
      const headers = { Accept: "text/event-stream", "Last-Event-ID": lastId };
      const answer = await fetch(`${cluster.url}/v1/logs/events/records?from=snapshot`, { headers });
      return [...(await answer.text()).matchAll(/^(?:id|event): (\d+(?=@\d+$)|[a-z-]+$)/gm)]
        .map(([, value]) => value)
        .join(" ");
    };
    expect(await events()).toBe("start connected 1 snapshot 2 record 3 record 4 record caught-up 4 closed");
    expect(await events("3")).toBe("connected 4 record caught-up 4 closed");
    await log.saveSnapshot(4, { data: "newer" }, { trim: true });
    expect(await events("3")).toBe("connected 4 snapshot caught-up 4 closed");
  });
});

it("a live reader of an empty log has caught up at once", async () => {
  const log = new Timberline({ url: cluster.url }).log("empty");
  await log.create();
  const stop = new AbortController();
  const reader = log.tail({ signal: stop.signal, onCaughtUp: () => stop.abort("caught up") });
  await expect(Array.fromAsync(reader)).rejects.toBe("caught up");
});

it.each([
  { via: "websocket" },
  { via: "events" },
  { via: "poll" },
  { via: "events", consistency: "cached" },
  { via: "poll", consistency: "cached" },
] as const)("a live reader with %j waits for a log that does not exist yet", async (options) => {
  const log = new Timberline({ url: cluster.url }).log(`missing-${Object.values(options).join("-")}`);
  const statuses: string[] = [];
  const onStatus = (status: string) => statuses.push(status);
  const seen = Array.fromAsync(log.tail({ ...options, allowMissing: true, onStatus }), ({ json }) => json);
  await expect.poll(() => statuses).toEqual(["live"]);
  await expect(log.page()).rejects.toMatchObject({ problem: { kind: "log-not-found" } });
  await log.append([{ json: 0 }, { json: 1 }]);
  await log.append({ json: 2 }, { close: true });
  expect([await seen, statuses]).toEqual([[0, 1, 2], ["live"]]);
});

describe("a live reader whose tokens expire", () => {
  const secured = useCluster(securedFor());

  it.concurrent.each(["websocket", "events"] as const)("goes on with new ones, by %s", async (via) => {
    let firstExp: number | undefined;
    let isRenewed = false;
    // A reader gives up if a new token is refused too. So those after the first expiry outlast any stall.
    const shortLived = (): Promise<string> => {
      const now = Math.floor(Date.now() / 1_000);
      firstExp ??= now + 4;
      isRenewed = now >= firstExp;
      const exp = isRenewed ? now + 600 : firstExp;
      return sign({ actions: ["read"], prefix: via, exp }, TIMBERLINE_JWT_SECRET, "HS256");
    };
    const writer = await sign({ actions: ["append", "admin"], prefix: via }, TIMBERLINE_JWT_SECRET, "HS256");
    const logFor = (token: TokenSource) => new Timberline({ url: secured.url, token }).log(via);
    const writing = logFor(writer);
    await writing.create();
    const seen = Array.fromAsync(logFor(shortLived).tail({ from: 0, via }));
    let count = 0;
    for (; !isRenewed; count++) await Promise.all([writing.append({ json: count }), setTimeout(20)]);
    await writing.close();
    expect((await seen).map(({ json }) => json)).toEqual(Array.from({ length: count }, (_, i) => i));
  });
});
