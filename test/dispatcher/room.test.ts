import { beforeEach, describe, expect, it, vi } from "vitest";
import { plainState } from "../../src/core/log/state.ts";
import { type RestoreStep, toSeq } from "../../src/core/log/types.ts";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import {
  LINKS_MAX,
  PREFIX_LINKS_MAX,
  subscriptionInput,
} from "../../src/protocol/subscriptions/configuration.ts";
import { subscriptionOf as shownOf } from "../../src/protocol/subscriptions/view.ts";
import { RateLimiter } from "../../src/protocol/transport/rate-limiter.ts";
import { appendTo } from "../node/storage/fixture.ts";
import { MemoryBackend } from "./memory-backend.ts";
import { STREAM_ROOT, Stage } from "./stage.ts";

const WAKE = "wake/pool";
const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
let stage: Stage;

const numbered = (count: number) => Array.from({ length: count }, (_, i) => `s/${i}`);

/** A subscription with this many links by name, and a pattern. */
function filled(count: number, more: object = {}) {
  const streams = numbered(count);
  return stage.put("sub", { type: "pull-wake", pattern: "events/*", streams, wake_stream: WAKE, ...more });
}

/** Brings back a stream with two records, as from a backup. */
async function restore(name: string): Promise<void> {
  const [start, tail] = [toSeq(0), toSeq(2)];
  const { records } = appendTo(name, { count: 2 });
  const state = plainState(start, 0);
  const steps: readonly RestoreStep[] = [
    { kind: "begin", start, beyond: start, createdAt: 0, contentType: null, fork: null },
    { kind: "batch", start, count: 2, records, timestamp: 0, producer: null },
    { kind: "finish", tail, state, timestamp: 0, producer: null, deleted: false },
  ];
  for (const step of steps) await stage.backend.command({ kind: "restore", name, from: "file", step });
  stage.subscriptions.notify([name]);
}

/** Unlinks a stream, and returns the links of the pattern once the subscription has used the room. */
async function afterUnlinking(path: string) {
  await stage.operate({ kind: "unlink", id: "sub", path });
  await stage.pass(1_000);
  return (await stage.stored("sub")).links.filter(({ isExplicit }) => !isExplicit);
}

const remove = async (name: string) => {
  await stage.backend.command({ kind: "delete", name });
  stage.subscriptions.notify([name]);
};
const untilIncomplete = () =>
  stage.until(async () => expect((await stage.stored("sub")).overflows).toBe(true));
const untilWoken = (stream: string) =>
  stage.until(async () =>
    expect(await stage.records(WAKE)).toMatchObject([{ subscription_id: "sub", stream }]),
  );

beforeEach(async () => {
  warn.mockClear();
  stage = new Stage();
  await stage.create(WAKE);
});

describe("a stream for which there is no room among the links", () => {
  it("is reported by the subscription, and once in the Worker's log", async () => {
    await filled(LINKS_MAX);
    expect(shownOf(await stage.stored("sub"), null)).toMatchObject({ streams_complete: true });
    await stage.append("events/a");
    await untilIncomplete();
    await stage.append("events/b");
    await stage.pass(60_000);
    expect(shownOf(await stage.stored("sub"), null)).toMatchObject({ streams_complete: false });
    expect(await stage.records(WAKE)).toEqual([]);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("the subscription sub matches more streams")]]);
  });

  it("may lack it because of other subscriptions of its creator, and of nobody else, until a new object finds room", async () => {
    const streams = Array.from({ length: LINKS_MAX }, (_, i) => `a/${i}`);
    const made = async (id: string, prefix: string, names: readonly string[]) => {
      const body = {
        type: "pull-wake",
        pattern: `${prefix}new/*`,
        streams: names,
        wake_stream: `${prefix}w`,
      };
      const { configuration } = subscriptionInput.parse(body);
      stage.now += 1_000;
      const wanted = { id: prefix + id, prefix, configuration, streamRoot: STREAM_ROOT };
      return (await stage.operate({ kind: "put", ...wanted })).status;
    };
    const count = Math.floor(PREFIX_LINKS_MAX / LINKS_MAX);
    for (let at = 0; at < count; at += 1) expect(await made(String(at), "a/", streams)).toBe(201);
    const left = PREFIX_LINKS_MAX - count * LINKS_MAX;
    expect(await made("rest", "a/", streams.slice(0, left + 1))).toBe(400);
    expect(await made("rest", "a/", streams.slice(0, left))).toBe(201);
    expect(await made("other", "b/", ["b/1"])).toBe(201);
    await stage.append("a/new/1");
    await stage.append("b/new/1");
    await stage.pass(60_000);
    await stage.until(async () => expect((await stage.stored("a/rest")).overflows).toBe(true));
    await stage.until(async () => expect((await stage.stored("b/other")).links).toHaveLength(2));
    stage.evict();
    stage.subscriptions.notify(["other"]);
    await stage.pass(60_000);
    await stage.operate({ kind: "delete", id: "a/0" });
    stage.evict();
    await stage.pass(60_000);
    expect((await stage.stored("a/rest")).wake).toMatchObject({ stream: "a/new/1" });
  });

  it("is linked, and wakes, when another one is unlinked", async () => {
    await filled(LINKS_MAX);
    await stage.append("events/a");
    await untilIncomplete();
    await stage.operate({ kind: "unlink", id: "sub", path: "s/0" });
    await untilWoken("events/a");
    expect((await stage.stored("sub")).overflows).toBe(false);
  });

  it("is linked when a stream that the pattern matched is deleted, even if the object was lost meanwhile", async () => {
    await filled(LINKS_MAX - 1);
    await stage.append("events/a");
    await untilWoken("events/a");
    await stage.append("events/b");
    await stage.operate({ kind: "claim", id: "sub", worker: "w" });
    await stage.pass(10_000);
    await untilIncomplete();
    await remove("events/a");
    stage.evict();
    const { status, body } = await stage.operate({ kind: "claim", id: "sub", worker: "w" });
    expect(status).toBe(200);
    expect(body).toMatchObject({
      streams: expect.arrayContaining([expect.objectContaining({ path: "events/b" })]),
    });
    expect((await stage.stored("sub")).overflows).toBe(false);
  });

  it("is found by the mere notification that another stream was deleted", async () => {
    await filled(LINKS_MAX - 1);
    await stage.create("events/a");
    await stage.append("events/a");
    await untilWoken("events/a");
    const {
      token,
      wake_id: wakeId,
      generation,
    } = (await stage.operate({ kind: "claim", id: "sub", worker: "w" })).body as {
      token: string;
      wake_id: string;
      generation: number;
    };
    const done = { acks: [], isDone: true, isAll: true };
    await stage.append("events/b");
    await stage.operate({ kind: "ack", id: "sub", token, ref: { wakeId, generation }, ...done });
    await untilIncomplete();
    expect((await stage.stored("sub")).wake).toBeNull();
    await remove("events/a");
    await stage.until(async () =>
      expect((await stage.stored("sub")).wake).toMatchObject({ stream: "events/b" }),
    );
    expect((await stage.stored("sub")).overflows).toBe(false);
  });
});

describe("a subscription that is told what is done", () => {
  it("gets the restored records of a stream that had no room at first, and of no later one", async () => {
    await restore("events/a");
    const { body } = await filled(LINKS_MAX, { acks: [] });
    expect(body).toMatchObject({ streams_complete: false });
    expect(warn).toHaveBeenCalledOnce();
    await stage.pass(1_000);
    stage.evict();
    expect(await afterUnlinking("s/0")).toMatchObject([{ path: "events/a", acked: 0, tail: 2 }]);
    await restore("events/b");
    await stage.operate({ kind: "unlink", id: "sub", path: "s/1" });
    await stage.operate({ kind: "claim", id: "sub", worker: "w" });
    const { links, overflows } = await stage.stored("sub");
    expect(links.map(({ path }) => path)).not.toContain("events/b");
    expect(overflows).toBe(false);
  });

  it("gets no restored records just because it lacks room later", async () => {
    await stage.create("events/b");
    expect((await filled(LINKS_MAX, { acks: [] })).body).toMatchObject({ streams_complete: true });
    await stage.append("events/b");
    await untilIncomplete();
    await restore("events/a");
    expect(await afterUnlinking("s/0")).toMatchObject([{ path: "events/b" }]);
  });

  it("needs one link for a stream that is named, listed and matched", async () => {
    await stage.append("events/a");
    await stage.append("events/b");
    const streams = ["events/a", ...numbered(LINKS_MAX - 2)];
    const acks = [...streams, "events/b"].map((stream) => ({ stream, offset: formatOffset(1) }));
    const { status, body } = await filled(0, { streams, acks });
    expect([status, body]).toMatchObject([201, { streams_complete: true }]);
    expect((await stage.stored("sub")).links).toHaveLength(LINKS_MAX);
  });
});

describe("the room of a tenant's subscriptions", () => {
  const streams = Array.from({ length: LINKS_MAX }, (_, at) => `a/${at}`.padEnd(255, "x"));
  const put = async (id: number) =>
    (await stage.put(`a/${id}`, { type: "pull-wake", streams, wake_stream: "a/w" }, "a/")).status;

  it("holds fewer streams if their names are long, also if all come at once", async () => {
    // The stage's clock stands still, so a tenant that has used its quota would never get more.
    vi.spyOn(RateLimiter.prototype, "mustWait").mockReturnValue(false);
    const { command } = MemoryBackend.prototype;
    const { promise: allDecided, resolve } = Promise.withResolvers<void>();
    let left = 7;
    const decided = (): void => void (--left === 0 && resolve());
    vi.spyOn(stage.backend, "command").mockImplementation(async (...sent) => {
      decided();
      await allDecided;
      return command.apply(stage.backend, sent);
    });
    const statuses = await Promise.all(Array.from({ length: left }, (_, id) => put(id).finally(decided)));
    expect(statuses.sort()).toEqual([201, 201, 201, 201, 201, 400, 400]);
    expect(await put(7)).toBe(400);
  });
});
