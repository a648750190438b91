import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createCommand, plainSettings } from "../../src/core/log/state.ts";
import { KEY_LIFETIME_MS, KEY_OVERLAP_MS } from "../../src/dispatcher/keyring.ts";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import type { CallerKeys, OperationReply } from "../../src/protocol/subscriptions/operation.ts";
import { dispatcherPaths } from "../../src/protocol/transport/dispatcher.ts";
import { done, type Notification, Receiver } from "./receiver.ts";
import { STREAM_ROOT, Stage } from "./stage.ts";

let receiver: Receiver;
let stage: Stage;

beforeEach(async () => {
  vi.spyOn(console, "warn").mockImplementation(() => undefined);
  receiver = await new Receiver().start();
  stage = new Stage();
  await stage.put("sub", { type: "webhook", pattern: "events/*", webhook: { url: receiver.url } });
  await stage.pass(60_000);
});

afterEach(() => receiver.stop());

/** The request of a worker to the callback of a notification. */
function callback(
  { body }: Notification,
  acks: Readonly<Record<string, number>> | null,
  isDone: boolean,
): Promise<OperationReply> {
  return stage.operate({
    ...{ kind: "callback", id: body.subscription_id, token: body.callback_token, isDone },
    isAll: isDone && acks === null,
    ref: { generation: body.generation, wakeId: body.wake_id },
    acks: Object.entries(acks ?? {}).map(([stream, seq]) => ({ stream, offset: formatOffset(seq) })),
  });
}

/** What the creator of a subscription has sent. */
async function wantedOf(id: string) {
  const { prefix, configuration, streamRoot } = await stage.stored(id);
  return { id, prefix, configuration, streamRoot };
}

const untilDelivered = () =>
  stage.until(async () => expect((await stage.stored("sub")).wake?.isDelivered).toBe(true));
const untilIdle = () => stage.until(async () => expect((await stage.stored("sub")).wake).toBeNull());

describe("a webhook", () => {
  it("receives the streams of its subscription, and what is pending", async () => {
    await stage.append("events/a");
    await stage.append("other");
    await stage.append("events/b");
    const { body, headers } = await stage.until(() => receiver.call(0));
    expect(body).toMatchObject({ subscription_id: "sub", generation: 1 });
    expect(body.callback_url).toBe(`${STREAM_ROOT}/__ds/subscriptions/sub/callback`);
    const stream = { link_type: "glob", acked_offset: formatOffset(0), tail_offset: formatOffset(1) };
    expect(body.streams).toEqual([
      { path: "events/a", ...stream, has_pending: true },
      { path: "events/b", ...stream, has_pending: true },
    ]);
    expect(headers["content-type"]).toBe("application/json");
    expect(headers["webhook-signature"]).toMatch(/^t=\d+,kid=ds_[\w-]+,ed25519=[\w-]{86}$/);
  });

  it("that is done at once has acknowledged everything reported, and nothing is due any more", async () => {
    receiver.reactions.push(done);
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await untilIdle();
    expect((await stage.stored("sub")).links).toMatchObject([{ path: "events/a", acked: 1 }]);
    await stage.pass(600_000);
    expect(stage.alarmAt).toBeNull();
    expect(receiver.received).toHaveLength(1);
  });

  it("that is done is called again for records that came after the call", async () => {
    receiver.reactions.push(done);
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await stage.append("events/a");
    const { body } = await stage.until(() => receiver.call(1));
    expect(body).toMatchObject({ generation: 2, streams: [{ acked_offset: formatOffset(1) }] });
    expect(body.wake_id).not.toBe(receiver.received[0]?.body.wake_id);
  });

  it("is called only once for one wake, however many records arrive meanwhile", async () => {
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await untilDelivered();
    for (let i = 0; i < 5; i += 1) await stage.append("events/a");
    await stage.pass(5_000);
    expect(receiver.received).toHaveLength(1);
  });

  it("that takes each call and does nothing is called less and less, and in the end only for new records", async () => {
    await stage.append("events/a");
    const pauses = [0, 1, 2, 4, 8, 16, 32, 60, 60, 60].map((s) => s * 1_000);
    for (const [at, pauseMs] of pauses.entries()) {
      await stage.pass(Math.max(0, pauseMs - 1));
      expect(receiver.received).toHaveLength(at);
      await stage.pass(1);
      expect((await stage.until(() => receiver.call(at))).body.generation).toBe(at + 1);
      await untilDelivered();
      // Its lease.
      await stage.pass(10_000);
    }
    expect(JSON.parse(stage.delays).stopped).toMatchObject({ count: 1 });
    await stage.pass(86_400_000);
    expect([stage.alarmAt, receiver.received.length]).toEqual([null, 10]);
    // Something that happens elsewhere does not count.
    stage.subscriptions.notify(null);
    await stage.pass(86_400_000);
    expect(receiver.received).toHaveLength(10);
    await stage.append("events/a");
    await stage.until(() => receiver.call(10));
    await untilDelivered();
    await stage.pass(86_400_000);
    expect(receiver.received).toHaveLength(11);
    receiver.reactions.push(done);
    // Its program starts again, and asks for the same subscription.
    const again = await stage.operate({ kind: "put", ...(await wantedOf("sub")) });
    expect(again).toMatchObject({ status: 200, body: { status: "active" } });
    await stage.until(() => receiver.call(11));
    await untilIdle();
    expect(await stage.stored("sub")).toMatchObject({ retry: null, links: [{ acked: 2 }] });
  });

  it("that does a part in each lease is called again at once", async () => {
    for (let i = 0; i < 12; i += 1) await stage.append("events/a");
    for (let at = 0; at < 12; at += 1) {
      const notification = await stage.until(() => receiver.call(at));
      await untilDelivered();
      await callback(notification, { "events/a": at + 1 }, false);
      await stage.pass(10_000);
    }
    expect(await stage.stored("sub")).toMatchObject({ wake: null, retry: null, links: [{ acked: 12 }] });
  });

  it("that hangs has four calls at most, and delays no other host", async () => {
    const other = await new Receiver(() => done).start();
    receiver.reactions.push(null);
    const hook = (url: string) => ({ type: "webhook", pattern: "events/*", webhook: { url } });
    for (let at = 0; at < 20; at += 1) await stage.put(`hangs-${at}`, hook(receiver.url));
    await stage.put("works", hook(other.url));
    await stage.pass(60_000);
    await stage.append("events/a");
    await stage.until(() => other.call(0));
    await stage.until(() => receiver.call(3));
    await stage.until(async () => expect((await stage.stored("works")).links).toMatchObject([{ acked: 1 }]));
    expect(receiver.received).toHaveLength(4);
    // The next ones get their turn as soon as these have ended.
    receiver.reactions.splice(0, 1, done);
    receiver.hangUp();
    await stage.until(() => receiver.call(20));
    await other.stop();
  });
});

describe("a callback", () => {
  it("moves the cursors, and ends the wake", async () => {
    await stage.append("events/a");
    const notification = await stage.until(() => receiver.call(0));
    expect(await callback(notification, { "events/a": 1 }, true)).toEqual({
      status: 200,
      body: { ok: true, next_wake: false },
    });
    expect(await stage.stored("sub")).toMatchObject({ wake: null, links: [{ acked: 1 }] });
    const late = await callback(notification, { "events/a": 1 }, true);
    expect(late).toMatchObject({ status: 409, body: { error: { code: "FENCED" } } });
  });

  it("that is done and lists nothing means the same as an answer that is done", async () => {
    await stage.append("events/a");
    const notification = await stage.until(() => receiver.call(0));
    await stage.append("events/a");
    expect((await callback(notification, null, true)).body).toEqual({ ok: true, next_wake: true });
    const { body } = await stage.until(() => receiver.call(1));
    expect(body.streams).toMatchObject([{ acked_offset: formatOffset(1), tail_offset: formatOffset(2) }]);
  });

  it("that is done with an empty list acknowledges nothing, and the next wake reports it again", async () => {
    await stage.append("events/a");
    const notification = await stage.until(() => receiver.call(0));
    expect((await callback(notification, {}, true)).body).toEqual({ ok: true, next_wake: true });
    await stage.pass(1_000);
    const { body } = await stage.until(() => receiver.call(1));
    expect(body.streams).toMatchObject([{ acked_offset: formatOffset(0) }]);
  });

  it("learns that there is more to do, which is then delivered", async () => {
    await stage.append("events/a");
    await stage.append("events/b");
    const notification = await stage.until(() => receiver.call(0));
    const reply = await callback(notification, { "events/a": 1 }, true);
    expect(reply.body).toEqual({ ok: true, next_wake: true });
    const { body } = await stage.until(() => receiver.call(1));
    expect(body.streams).toMatchObject([
      { path: "events/a", has_pending: false },
      { path: "events/b", has_pending: true },
    ]);
  });

  it("keeps the wake if it comes in time", async () => {
    await stage.append("events/a");
    const notification = await stage.until(() => receiver.call(0));
    await untilDelivered();
    for (let i = 0; i < 5; i += 1) {
      await stage.pass(9_000);
      expect((await callback(notification, {}, false)).body).toEqual({ ok: true, next_wake: false });
    }
    expect(receiver.received).toHaveLength(1);
    await stage.pass(11_000);
    await stage.until(() => receiver.call(1));
    expect((await callback(notification, {}, false)).status).toBe(409);
  });

  it("is refused with the token of another subscription, and no cursor moves", async () => {
    await stage.append("events/a");
    const { body, ...rest } = await stage.until(() => receiver.call(0));
    const forged = { ...rest, body: { ...body, callback_token: `${body.callback_token}x` } };
    expect(await callback(forged, { "events/a": 1 }, true)).toMatchObject({
      status: 401,
      body: { error: { code: "TOKEN_INVALID" } },
    });
    expect((await stage.stored("sub")).links).toMatchObject([{ acked: 0 }]);
  });

  it("is refused after its subscription is deleted, even if there is another one with its id", async () => {
    await stage.append("events/a");
    const notification = await stage.until(() => receiver.call(0));
    await stage.operate({ kind: "delete", id: "sub" });
    expect(await callback(notification, { "events/a": 1 }, true)).toMatchObject({
      status: 404,
      body: { error: { code: "SUBSCRIPTION_NOT_FOUND" } },
    });
    await stage.put("sub", { type: "webhook", pattern: "events/*", webhook: { url: receiver.url } });
    expect(await callback(notification, { "events/a": 1 }, true)).toMatchObject({ status: 401 });
  });
});

describe("a delivery that fails", () => {
  const statusOf = async () => (await stage.stored("sub")).retry;

  it.each([
    ["an error status", { status: 500 }],
    ["a redirect, which is not followed", { status: 307, headers: { Location: "/elsewhere" } }],
  ])("with %s is tried again later, as the same wake", async (_, reaction) => {
    receiver.reactions.push(reaction, done);
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await stage.until(async () => expect(await statusOf()).toMatchObject({ attempts: 1 }));
    await stage.pass(999);
    expect(receiver.received).toHaveLength(1);
    await stage.pass(1);
    const again = await stage.until(() => receiver.call(1));
    const first = receiver.received[0]?.body;
    expect(again.body).toMatchObject({ wake_id: first?.wake_id, generation: first?.generation });
    await untilIdle();
    expect(await statusOf()).toBeNull();
  });

  it("is saved for the metrics since its first attempt, until the webhook works", async () => {
    receiver.reactions.push({ status: 503 }, { status: 503 }, done);
    await stage.append("events/a");
    const since = stage.now;
    const failing = () => JSON.parse(stage.delays).failing;
    for (const attempts of [1, 2]) {
      await stage.until(async () => expect(await statusOf()).toMatchObject({ attempts }));
      expect(failing()).toEqual({ count: 1, longest: { sub: since } });
      await stage.pass(2_000);
    }
    await untilIdle();
    expect(failing()).toEqual({ count: 0, longest: {} });
  });

  it("waits longer each time, even if the object is lost in between", async () => {
    receiver.reactions.push({ status: 503 });
    await stage.append("events/a");
    for (const [failures, delayMs] of [
      1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000,
    ].entries()) {
      await stage.until(() => receiver.call(failures));
      await stage.until(async () => expect(await statusOf()).toMatchObject({ attempts: failures + 1 }));
      stage.evict();
      stage.alarmAt = null;
      // After a restart it knows the earlier failures, and waits for the rest of the time.
      stage.subscriptions.notify(["events/a"]);
      await stage.pass(delayMs - 1);
      expect(receiver.received).toHaveLength(failures + 1);
      await stage.pass(1);
    }
  });

  it("includes one to an address at which no server listens", async () => {
    await receiver.stop();
    await stage.append("events/a");
    await stage.until(async () => expect(await statusOf()).toMatchObject({ attempts: 1 }));
    receiver = await new Receiver().start();
  });

  it("ignores an answer that is too long", async () => {
    receiver.reactions.push({ body: `{"done":true,"padding":"${"x".repeat(100_000)}"}` });
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await untilDelivered();
    expect((await stage.stored("sub")).links).toMatchObject([{ acked: 0 }]);
  });
});

it("a webhook is called with a signature that the published keys verify, also during their rotation", async () => {
  receiver.reactions.push(done);
  const kids: string[] = [];
  for (const [at, ms] of [0, KEY_LIFETIME_MS, KEY_OVERLAP_MS, KEY_OVERLAP_MS].entries()) {
    stage.now += ms;
    await stage.append("events/a");
    const { headers, raw } = await stage.until(() => receiver.call(at));
    const [, t, kid = "", base64 = ""] =
      /^t=(\d+),kid=([^,]+),ed25519=(.+)$/.exec(String(headers["webhook-signature"])) ?? [];
    const keys = await stage.subscriptions.serve(new Request(`https://dispatcher${dispatcherPaths.keys}`));
    const { published } = await keys.json<CallerKeys>();
    const jwk = published.find((key) => key.kid === kid);
    const { kty = "", crv = "", x = "" } = jwk ?? {};
    const key = await crypto.subtle.importKey("jwk", { kty, crv, x }, { name: "Ed25519" }, false, ["verify"]);
    const signed = new TextEncoder().encode(`${t}.${raw}`);
    expect(await crypto.subtle.verify("Ed25519", key, Buffer.from(base64, "base64url"), signed)).toBe(true);
    kids.push(kid);
    await untilIdle();
  }
  expect(kids).toEqual([kids[0], kids[0], kids[2], kids[2]]);
  expect(kids[2]).not.toBe(kids[0]);
  // The cluster has none of the keys, so its backups have none either.
  const written = stage.backend.commands.flatMap((command) =>
    command.kind === "metadata" ? command.key : [],
  );
  expect(new Set(written)).toEqual(new Set(["s:sub"]));
});

describe("the subscriptions of a tenant", () => {
  const hook = (url: string, pattern: string) => ({ type: "webhook", pattern, webhook: { url } });

  async function putMany(count: number, body: Readonly<Record<string, unknown>>): Promise<void> {
    for (let at = 0; at < count; at += 1) {
      await stage.put(`a/${at}`, body, "a/");
      await stage.pass(1_000);
    }
  }

  it("leave a call to another tenant, even if they hang at its host", async () => {
    receiver.reactions.push(null);
    await putMany(6, hook(receiver.url, "a/*"));
    await stage.put("b/0", hook(receiver.url, "b/*"), "b/");
    await stage.append("a/log");
    await stage.until(() => receiver.call(2));
    await stage.append("b/log");
    expect((await stage.until(() => receiver.call(3))).body.subscription_id).toBe("b/0");
  });

  it("are woken by its quota, and another tenant's do not wait for them", async () => {
    const pull = (prefix: string) => ({
      type: "pull-wake",
      pattern: `${prefix}log`,
      wake_stream: `${prefix}wakes`,
    });
    for (const prefix of ["a/", "b/"])
      await stage.backend.command(
        createCommand(`${prefix}wakes`, { settings: { ...plainSettings, contentType: "application/json" } }),
      );
    await putMany(60, pull("a/"));
    await stage.put("b/0", pull("b/"), "b/");
    for (const log of ["a/log", "b/log"]) await stage.append(log);
    await stage.until(async () => expect(await stage.records("b/wakes")).toHaveLength(1));
    expect((await stage.records("a/wakes")).length).toBeLessThan(30);
    await stage.pass(5_000);
    await stage.until(async () => expect(await stage.records("a/wakes")).toHaveLength(60));
  });

  it("begin with notifications in a new object, which stays in memory until it has scanned all", async () => {
    const streams = Array.from({ length: 3_000 }, (_, at) => `a/quiet/${at}`);
    await putMany(3, { ...hook(receiver.url, "a/none"), streams });
    await stage.put("a/last", hook(receiver.url, "a/log"), "a/");
    stage.quota = 0.01;
    stage.evict();
    await stage.append("a/log");
    await stage.fireAlarm();
    expect((await stage.stored("a/last")).wake).not.toBeNull();
    expect(stage.alarmAt).toBeLessThanOrEqual(stage.now + 2_000);
  });
});

describe("webhooks that hang at many hosts", () => {
  let hosts: Receiver[];
  const calls = () => hosts.flatMap(({ received }) => received).length;
  const failures = (id: string) => stage.stored(id).then(({ retry }) => retry?.attempts ?? 0);

  beforeEach(async () => {
    hosts = await Promise.all(Array.from({ length: 7 }, () => new Receiver().start()));
    for (const [at, { url }] of hosts.entries())
      await stage.put(`slow-${at}`, {
        type: "webhook",
        pattern: "slow",
        webhook: { url },
        lease_ttl_ms: 30_000,
      });
    await stage.pass(60_000);
  });

  afterEach(() => Promise.all(hosts.map((host) => host.stop())));

  it("have six calls at most, and the lease of the next one begins with its call", async () => {
    for (const host of hosts) host.reactions.push(null);
    await stage.append("slow");
    await stage.until(() => expect(calls()).toBeGreaterThanOrEqual(6));
    await stage.pass(30_001);
    expect(calls()).toBe(6);
    const at = hosts.findIndex(({ received }) => received.length === 0);
    for (const host of hosts) host.hangUp();
    await stage.until(() => hosts[at]?.call(0));
    const wake = { lease: { until: stage.now + 30_000 } };
    expect(await stage.stored(`slow-${at}`)).toMatchObject({ retry: null, generation: 1, wake });
  });

  it("have three calls at most once they have failed, so others are called at once", async () => {
    for (const host of hosts) host.reactions.push({ status: 500 }, null);
    await stage.append("slow");
    for (const at of hosts.keys())
      await stage.until(async () => expect(await failures(`slow-${at}`)).toBe(1));
    await stage.pass(1_000);
    await stage.until(() => expect(calls()).toBeGreaterThanOrEqual(7 + 3));
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    expect(calls()).toBe(7 + 3);
  });
});
