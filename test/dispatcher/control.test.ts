import { beforeEach, describe, expect, it } from "vitest";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import {
  LINKS_MAX,
  SUBSCRIPTIONS_MAX,
  subscriptionInput,
} from "../../src/protocol/subscriptions/configuration.ts";
import { STREAM_ROOT, Stage } from "./stage.ts";

const hook = { type: "webhook", pattern: "events/*", webhook: { url: "https://worker.example/hooks" } };
const pull = { type: "pull-wake", streams: ["manual/a"], wake_stream: "wake/pool" };

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

const linksOf = async (id: string) => (await stage.stored(id)).links;

describe("a subscription", () => {
  it("is created once, and confirmed for a client that asks for the same", async () => {
    const made = await stage.put("sub", { ...hook, description: "x" });
    expect(made).toMatchObject({
      status: 201,
      body: {
        ...{ id: "sub", subscription_id: "sub", type: "webhook", pattern: "events/*", streams: [] },
        ...{ wake_stream: null, lease_ttl_ms: 10_000, status: "active", description: "x" },
        created_at: new Date(stage.now).toISOString(),
        webhook: { url: "https://worker.example/hooks", signing: { alg: "ed25519" } },
      },
    });
    expect(await stage.put("sub", { ...hook, description: "x" })).toEqual({ ...made, status: 200 });
    stage.evict();
    expect(await stage.put("sub", { ...hook, description: "x" })).toEqual({ ...made, status: 200 });
    const other = await stage.put("sub", hook);
    expect(other).toMatchObject({ status: 409, body: { error: { code: "SUBSCRIPTION_ALREADY_EXISTS" } } });
  });

  it("is created once by several concurrent requests", async () => {
    const other = stage.successor();
    const first = stage.put("sub", hook);
    stage.subscriptions = other;
    const replies = await Promise.all([first, stage.put("sub", hook)]);
    expect(replies.map(({ status }) => status).sort()).toEqual([200, 201]);
    expect(replies[0].body).toEqual(replies[1].body);
  });

  it("costs its tenant each stream that a request names, also if there is no such stream", async () => {
    const streams = Array.from({ length: 3_000 }, (_, at) => `a/${at}`);
    const body = { ...pull, streams, wake_stream: "a/wake" };
    stage.quota = 0.01;
    stage.evict();
    await stage.put("a/first", body, "a/");
    await expect(stage.put("a/second", body, "a/")).rejects.toMatchObject({ kind: "too-many-requests" });
  });

  it("without a webhook has no key", async () => {
    const { body } = await stage.put("sub", pull);
    expect(body).toMatchObject({ webhook: null, wake_stream: "wake/pool", pattern: null });
  });

  it("begins at the tails of existing streams, so that earlier records do not wake it", async () => {
    await stage.append("events/a");
    await stage.append("events/a");
    await stage.append("manual/a");
    await stage.append("other");
    const { body } = await stage.put("sub", { ...hook, streams: ["manual/a", "manual/b"] });
    expect(body).toMatchObject({
      streams: [
        { path: "events/a", link_type: "glob", acked_offset: formatOffset(2) },
        { path: "manual/a", link_type: "explicit", acked_offset: formatOffset(1) },
        { path: "manual/b", link_type: "explicit", acked_offset: formatOffset(0) },
      ],
    });
    await stage.pass(60_000);
    expect(await stage.stored("sub")).toMatchObject({ generation: 0, wake: null });
    expect(stage.alarmAt).toBeNull();
  });

  it("has done what it is told, and is woken for all else that is there", async () => {
    for (const path of ["events/a", "events/a", "events/b", "manual/a", "more/a"]) await stage.append(path);
    const acks = [
      { stream: "events/a", offset: formatOffset(1) },
      { stream: "events/gone", offset: formatOffset(9) },
      { stream: "more/a", offset: formatOffset(1) },
      { stream: "more/later", offset: "-1" },
    ];
    const body = { ...pull, pattern: "events/*", acks };
    const { body: made } = await stage.put("sub", body);
    expect(made).toMatchObject({
      streams: [
        { path: "events/a", link_type: "glob", acked_offset: formatOffset(1) },
        { path: "events/b", link_type: "glob", acked_offset: formatOffset(0) },
        { path: "manual/a", link_type: "explicit", acked_offset: formatOffset(0) },
        { path: "more/a", link_type: "explicit", acked_offset: formatOffset(1) },
        { path: "more/later", link_type: "explicit", acked_offset: formatOffset(0) },
      ],
    });
    expect(await stage.put("sub", { ...body, acks: undefined })).toEqual({ status: 200, body: made });
    await stage.create("wake/pool");
    await stage.until(async () => expect(await stage.records("wake/pool")).toHaveLength(1));
    const claim = await stage.operate({ kind: "claim", id: "sub", worker: "w" });
    expect(claim.body).toMatchObject({
      streams: [
        { path: "events/a", has_pending: true, tail_offset: formatOffset(2) },
        { path: "events/b", has_pending: true, acked_offset: formatOffset(0) },
        { path: "manual/a", has_pending: true, tail_offset: formatOffset(1) },
        { path: "more/a", has_pending: false },
        { path: "more/later", has_pending: false },
      ],
    });
  });

  it("that has done nothing begins with more streams than it has room for", async () => {
    for (let at = 0; at <= LINKS_MAX; at += 1) await stage.appendSilently(`events/${at}`);
    expect((await stage.put("sub", { ...pull, pattern: "events/*", acks: [] })).status).toBe(201);
    await stage.fireAlarm();
    expect(await stage.stored("sub")).toMatchObject({ overflows: "since-creation" });
    expect(await linksOf("sub")).toHaveLength(LINKS_MAX);
  });

  it.each([formatOffset(2), "1"])(
    "does not begin at the offset %s, which its stream does not have",
    async (offset) => {
      await stage.append("manual/a");
      const refused = await stage.put("sub", { ...pull, acks: [{ stream: "manual/a", offset }] });
      expect(refused).toMatchObject({ status: 409, body: { error: { code: "INVALID_OFFSET" } } });
      await expect(stage.stored("sub")).rejects.toThrow("no subscription");
    },
  );

  it("is gone when it is deleted, has nothing due any more, and can be deleted twice", async () => {
    await stage.put("sub", pull);
    await stage.append("manual/a");
    const deletion = { kind: "delete", id: "sub" } as const;
    expect(await stage.operate(deletion)).toEqual({ status: 204, body: null });
    expect(await stage.operate(deletion)).toEqual({ status: 204, body: null });
    await expect(stage.stored("sub")).rejects.toThrow("no subscription");
    await stage.pass(60_000);
    expect(stage.alarmAt).toBeNull();
    expect((await stage.put("sub", pull)).status).toBe(201);
  });

  it("is refused beyond a thousand of its creator, whatever others have made", async () => {
    const made = async (id: string, prefix: string) => {
      const { configuration } = subscriptionInput.parse({ ...hook, pattern: `${prefix}*` });
      stage.now += 1_000;
      const wanted = { id: prefix + id, prefix, configuration, streamRoot: STREAM_ROOT };
      return (await stage.operate({ kind: "put", ...wanted })).status;
    };
    for (let at = 0; at < SUBSCRIPTIONS_MAX; at += 1) await made(String(at), "a/");
    expect([await made("one", "a/"), await made("one", "b/")]).toEqual([403, 201]);
  });

  it("with a pattern that matches too many streams is refused", async () => {
    const streams = Array.from({ length: LINKS_MAX }, (_, i) => `s${i}`);
    await stage.create("events/a");
    const reply = await stage.put("sub", { ...hook, streams });
    expect(reply).toMatchObject({ status: 400, body: { error: { code: "INVALID_REQUEST" } } });
    expect((await stage.put("sub", { ...pull, streams })).status).toBe(201);
  });
});

describe("a stream", () => {
  const link = (...paths: string[]) => stage.operate({ kind: "link", id: "sub", paths });
  const unlink = (path: string) => stage.operate({ kind: "unlink", id: "sub", path });

  it("is linked at its tail, and then wakes", async () => {
    await stage.append("manual/b");
    await stage.create("wake/pool");
    await stage.put("sub", pull);
    expect(await link("manual/b")).toEqual({ status: 204, body: null });
    expect(await linksOf("sub")).toMatchObject([{ path: "manual/a" }, { path: "manual/b", acked: 1 }]);
    await stage.append("manual/b");
    await stage.until(async () => expect(await stage.records("wake/pool")).toHaveLength(1));
  });

  it("that is linked already keeps its cursor", async () => {
    await stage.put("sub", pull);
    await stage.appendSilently("manual/a");
    expect((await link("manual/a")).status).toBe(204);
    expect(await linksOf("sub")).toMatchObject([{ acked: 0 }]);
  });

  it("is unlinked, unless the pattern matches it", async () => {
    await stage.put("sub", { ...hook, streams: ["manual/a", "events/a"] });
    expect((await unlink("manual/a")).status).toBe(204);
    expect((await unlink("events/a")).status).toBe(204);
    expect((await unlink("never/there")).status).toBe(204);
    expect(await linksOf("sub")).toMatchObject([{ path: "events/a", isExplicit: false }]);
  });

  it("can't be linked to a subscription that it wakes, or that does not exist", async () => {
    await stage.put("sub", pull);
    expect(await link("wake/pool")).toMatchObject({ status: 400 });
    const streams = Array.from({ length: LINKS_MAX }, (_, i) => `s${i}`);
    expect(await link(...streams)).toMatchObject({ status: 400 });
    for (const kind of ["link", "unlink"] as const) {
      const reply = await stage.operate({ kind, id: "none", paths: ["a"], path: "a" });
      expect(reply).toMatchObject({ status: 404, body: { error: { code: "SUBSCRIPTION_NOT_FOUND" } } });
    }
  });
});
