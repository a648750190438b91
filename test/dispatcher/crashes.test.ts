import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { createCommand } from "../../src/core/log/state.ts";
import { Problem } from "../../src/protocol/http/problem.ts";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import { done, Receiver } from "./receiver.ts";
import { Stage } from "./stage.ts";

const WAKE = "wake/pool";
const pull = { type: "pull-wake", pattern: "events/*", wake_stream: WAKE };

let receiver: Receiver;
let stage: Stage;

beforeEach(async () => {
  for (const level of ["error", "warn"] as const)
    vi.spyOn(console, level).mockImplementation(() => undefined);
  receiver = await new Receiver().start();
  stage = new Stage();
  await stage.create(WAKE);
});

afterEach(() => receiver.stop());

const hook = () => ({ type: "webhook", pattern: "events/*", webhook: { url: receiver.url } });
const wakeOf = async () => (await stage.stored("sub")).wake;
const untilDelivered = () => stage.until(async () => expect((await wakeOf())?.isDelivered).toBe(true));

/** Creates a subscription and waits until it is idle. */
async function settled(body: Readonly<Record<string, unknown>>): Promise<void> {
  await stage.put("sub", body);
  await stage.pass(60_000);
  expect(stage.alarmAt).toBeNull();
}

const claim = () => stage.operate({ kind: "claim", id: "sub", worker: "worker-1" });

/** Acknowledges everything that a claim returned. */
async function finish(reply: Awaited<ReturnType<typeof claim>>, acks: Readonly<Record<string, number>>) {
  const {
    token,
    generation,
    wake_id: wakeId,
  } = reply.body as {
    readonly [key in "token" | "wake_id"]: string;
  } & { readonly generation: number };
  return stage.operate({
    ...{ kind: "ack", id: "sub", token, ref: { generation, wakeId }, isDone: true, isAll: false },
    acks: Object.entries(acks).map(([stream, seq]) => ({ stream, offset: formatOffset(seq) })),
  });
}

describe("an object that has lost its memory", () => {
  it("scans no stream of a subscription that the notifications do not concern, instance after instance", async () => {
    await settled({ ...pull, streams: ["manual/a"] });
    stage.backend.queries.length = 0;
    for (let instance = 0; instance < 3; instance += 1) {
      stage.evict();
      await stage.append("other");
      await stage.pass(60_000);
    }
    expect(stage.backend.queries.map(({ kind }) => kind)).toEqual([
      "metadata-list",
      "metadata-list",
      "metadata-list",
    ]);
  });

  it("gives a claim the new stream that was reported before it read the subscriptions", async () => {
    await settled(pull);
    stage.evict();
    await stage.append("events/a");
    expect((await claim()).body).toMatchObject({ streams: [{ path: "events/a" }] });
  });

  it("knows the holder of a lease, and when it is over", async () => {
    await settled(pull);
    await stage.append("events/a");
    const claimed = await claim();
    stage.evict();
    expect(await claim()).toMatchObject({ body: { error: { code: "ALREADY_CLAIMED" } } });
    stage.evict();
    await stage.pass(11_000);
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { error: { code: "FENCED" } } });
  });

  it("accepts a token from before", async () => {
    await settled(pull);
    await stage.append("events/a");
    const claimed = await claim();
    stage.evict();
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { ok: true } });
  });

  it("between the wake and its delivery delivers it when the alarm fires", async () => {
    await settled(hook());
    await stage.append("events/a");
    const calls = receiver.received.length;
    const firing = stage.fireAlarm();
    await expect.poll(wakeOf).not.toBeNull();
    stage.evict();
    await firing;
    await stage.until(() => receiver.call(calls));
    await untilDelivered();
    expect(await stage.stored("sub")).toMatchObject({ generation: 1 });
  });

  it("between the event and the record of its delivery does not append the event again", async () => {
    await settled(pull);
    await stage.append("events/a");
    // The wake and its event are written; then the record of the delivery is lost, together with the object.
    stage.backend.mishaps.push(
      async () => {},
      async () => {},
      "no-leader",
    );
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    expect((await wakeOf())?.isDelivered).toBe(false);
    stage.evict();
    stage.subscriptions.notify(["events/a"]);
    await untilDelivered();
    expect(await stage.records(WAKE)).toHaveLength(1);
  });

  it("right after a claim was written still ends its lease in time", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    await stage.pass(600_000);
    stage.backend.mishaps.push(async () => stage.evict());
    await claim();
    expect((await wakeOf())?.lease).not.toBeNull();
    await stage.pass(61_000);
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(2));
  });
});

describe("an object that is lost in the middle of a change", () => {
  it("is followed by one that knows a subscription that was just created", async () => {
    stage.backend.mishaps.push("no-leader");
    await expect(stage.put("other", { ...pull, pattern: "others/*" })).rejects.toThrow();
    stage.alarmAt = null;
    // The first command creates the log of the subscriptions.
    stage.backend.mishaps.push(
      async () => {},
      async () => {
        await stage.append("events/a");
        stage.evict();
      },
    );
    await stage.put("sub", pull);
    stage.evict();
    await stage.pass(60_000);
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
  });

  it("is followed by one that ends its lease, even if its alarm fired before the write took effect", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    await stage.pass(600_000);
    stage.backend.mishaps.push(async () => {
      stage.alarmAt = stage.now;
      await stage.fireAlarm();
      stage.evict();
    });
    await claim();
    await stage.pass(120_000);
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(2));
  });

  it("is followed by one that delivers its wake", async () => {
    receiver.reactions.push(null, done);
    await settled(hook());
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    stage.evict();
    await stage.pass(60_000);
    await stage.until(() => receiver.call(1));
    await stage.until(async () => expect(await stage.stored("sub")).toMatchObject({ links: [{ acked: 1 }] }));
  });
});

describe("a subscription that was saved as checked", () => {
  const many = Array.from({ length: 1_000 }, (_, at) => `other/${at}`);
  const link = () => stage.operate({ kind: "link", id: "sub", paths: ["manual/a"] });
  const untilWoken = () => stage.until(async () => expect(await wakeOf()).not.toBeNull());

  /** Each of these leaves a record that must wake the subscription. */
  const causes: Readonly<Record<string, () => Promise<unknown>>> = {
    "an append": () => stage.append("events/a"),
    "a report that any log may have changed": async () => {
      await stage.appendSilently("events/a");
      stage.subscriptions.notify(null);
    },
    "an append after more notifications than are remembered": () => {
      stage.subscriptions.notify(many);
      return stage.append("events/a");
    },
    "an append while its stream is being linked": () => {
      stage.backend.mishaps.push(() => stage.append("manual/a"));
      return link();
    },
    "an append during a link whose outcome is unknown": async () => {
      stage.backend.mishaps.push(async () => {
        await stage.append("manual/a");
        stage.backend.mishaps.push("lost-before", "lost-before", "lost-before");
        throw new Problem("outcome-unknown", "lost");
      });
      await expect(link()).rejects.toMatchObject({ kind: "outcome-unknown" });
      for (const command of stage.backend.commands.slice(-1)) await stage.backend.command(command);
    },
  };

  /** The object dies instead of its call number `at` to the cluster. The result tells whether it has come that far. */
  function dieAtCall(at: number): () => boolean {
    const { backend } = stage;
    const [query, command] = [backend.query.bind(backend), backend.command.bind(backend)];
    let calls = 0;
    const count = (): void => {
      calls += 1;
      if (calls !== at) return;
      stage.evict();
      // The platform repeats an alarm whose handler did not end.
      stage.alarmAt = stage.now;
      throw new Error("the object is lost");
    };
    backend.query = async (asked) => {
      count();
      return query(asked);
    };
    backend.command = async (asked) => {
      count();
      return command(asked);
    };
    return () => {
      Object.assign(backend, { query, command });
      return calls >= at;
    };
  }

  describe.each(["an old", "a new"])("in %s object", (age) => {
    async function begin(cause: () => Promise<unknown>): Promise<void> {
      stage = new Stage();
      await stage.create(WAKE);
      await settled(pull);
      if (age === "a new") stage.evict();
      await cause();
    }

    it.each(Object.entries(causes))("is woken by %s, wherever the object dies", async (_, cause) => {
      await begin(cause);
      stage.evict();
      await stage.pass(120_000);
      expect(await wakeOf()).not.toBeNull();
      for (let at = 1, hasDied = true; hasDied; at += 1) {
        await begin(cause);
        const end = dieAtCall(at);
        await stage.pass(120_000);
        hasDied = end();
        expect(await wakeOf(), `lost at call ${at}`).not.toBeNull();
      }
    });
  });

  it("is woken if the object dies after a second alarm has fired during its scan", async () => {
    await settled(pull);
    await stage.appendSilently("events/a");
    stage.subscriptions.notify(null);
    stage.backend.mishaps.push(async () => {
      await stage.fireAlarm();
      stage.evict();
      throw new Error("the object is lost");
    });
    await stage.fireAlarm();
    await stage.pass(60_000);
    await untilWoken();
  });

  it("leaves the hint once, however many appends wake it", async () => {
    await settled(pull);
    const set = vi.spyOn(stage.storage, "set");
    for (let seq = 1; seq <= 3; seq += 1) {
      await stage.append("events/a");
      await untilDelivered();
      await finish(await claim(), { "events/a": seq });
      await stage.pass(60_000);
    }
    expect(set.mock.calls.filter(([name]) => name === "checked")).toEqual([["checked", "[]"]]);
  });
});

describe("a delivery that never ends", () => {
  it("does not stop the next one", async () => {
    receiver.reactions.push(null, done);
    await settled(hook());
    await stage.append("events/a");
    await stage.until(() => receiver.call(0));
    await stage.pass(60_000);
    const { body } = await stage.until(() => receiver.call(1));
    expect(body.generation).toBeGreaterThan(1);
    expect(body.wake_id).not.toBe(receiver.call(0).body.wake_id);
  });
});

describe("an append between", () => {
  it("the scan and the end of a wake is not lost", async () => {
    await settled(pull);
    await stage.append("events/a");
    const claimed = await claim();
    stage.backend.mishaps.push(() => stage.append("events/a"));
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { next_wake: false } });
    await stage.until(async () => expect(await stage.records(WAKE)).toMatchObject([{ generation: 2 }]));
  });

  it("the scan and the end of a wake is not lost if the object is lost", async () => {
    await settled(pull);
    await stage.append("events/a");
    const claimed = await claim();
    stage.backend.mishaps.push(async () => {
      await stage.append("events/a");
      stage.evict();
    });
    await finish(claimed, { "events/a": 1 });
    await stage.until(async () => {
      await stage.pass(1_000);
      expect(await stage.records(WAKE)).toMatchObject([{ generation: 2 }]);
    });
  });

  it.each(["events/a", "events/new"])(
    "the scan and the first write of a subscription is not lost: %s",
    async (path) => {
      await stage.append("events/a");
      stage.backend.mishaps.push(() => stage.append(path));
      await stage.put("sub", pull);
      await stage.until(async () => expect(await stage.records(WAKE)).toMatchObject([{ stream: path }]));
    },
  );

  it("the scan and the link of a stream is not lost", async () => {
    await settled(pull);
    await stage.append("manual/a");
    stage.backend.mishaps.push(() => stage.append("manual/a"));
    await stage.operate({ kind: "link", id: "sub", paths: ["manual/a"] });
    await stage.until(async () => expect(await stage.records(WAKE)).toMatchObject([{ stream: "manual/a" }]));
  });

  it("a delivery and its answer is not lost", async () => {
    receiver.reactions.push(done);
    await settled(hook());
    await stage.append("events/a");
    // The wake is written; the answer of the webhook comes next.
    stage.backend.mishaps.push(
      async () => {},
      () => stage.append("events/a"),
    );
    const { body } = await stage.until(() => receiver.call(1));
    expect(body.generation).toBe(2);
  });
});

describe("a stream that is created again as a fork, at positions that it had before", () => {
  /** The first record of its new incarnation has the position of the second one of the old incarnation. */
  async function remade(): Promise<void> {
    await stage.append("source");
    await stage.backend.command({ kind: "delete", name: "events/a" });
    const fork = { sourceName: "source", anchor: 1, subOffset: 0, at: null };
    await stage.backend.command(createCommand("events/a", { fork }));
    await stage.append("events/a");
  }

  it("wakes with the records of its own", async () => {
    for (let i = 0; i < 5; i += 1) await stage.append("events/a");
    await settled({ ...pull, streams: ["events/a"] });
    await remade();
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    const claimed = await claim();
    expect(claimed.body).toMatchObject({
      streams: [{ acked_offset: formatOffset(1), tail_offset: formatOffset(2), has_pending: true }],
    });
    expect(await finish(claimed, { "events/a": 2 })).toMatchObject({ body: { next_wake: false } });
  });

  it("does not count acknowledgements of its old incarnation", async () => {
    await settled({ ...pull, streams: ["events/a"] });
    for (let i = 0; i < 2; i += 1) await stage.append("events/a");
    const claimed = await claim();
    await remade();
    expect(await finish(claimed, { "events/a": 2 })).toMatchObject({ body: { ok: true, next_wake: true } });
    expect((await claim()).body).toMatchObject({ streams: [{ acked_offset: formatOffset(1) }] });
  });
});

describe("a write whose answer is lost", () => {
  it("has taken effect: a claim is given once, with its token", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    stage.backend.mishaps.push("lost-after");
    const claimed = await claim();
    expect(claimed.status).toBe(200);
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { ok: true } });
  });

  it("takes effect late: the request has succeeded", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    stage.backend.mishaps.push("late");
    const claimed = await claim();
    expect(claimed.status).toBe(200);
    stage.backend.mishaps.push("late");
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { ok: true } });
    expect(await stage.stored("sub")).toMatchObject({ wake: null, links: [{ acked: 1 }] });
  });

  it("takes effect when no caller waits any more: its lease ends in time", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    await stage.pass(600_000);
    stage.backend.mishaps.push("lost-before", "lost-before", "lost-before", "lost-before");
    await expect(claim()).rejects.toMatchObject({ kind: "outcome-unknown" });
    for (const command of stage.backend.commands.slice(-1)) await stage.backend.command(command);
    expect((await wakeOf())?.lease).not.toBeNull();
    await stage.pass(120_000);
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(2));
  });

  it("takes effect when no caller waits any more: the deleted subscription is created again", async () => {
    await settled(pull);
    stage.backend.mishaps.push("lost-before", "lost-before", "lost-before", "lost-before");
    const deletion = stage.operate({ kind: "delete", id: "sub" });
    await expect(deletion).rejects.toMatchObject({ kind: "outcome-unknown" });
    for (const command of stage.backend.commands.slice(-1)) await stage.backend.command(command);
    expect(await stage.put("sub", pull)).toMatchObject({ status: 201 });
    expect(await stage.stored("sub")).toMatchObject({ generation: 0 });
  });

  it("takes effect while there is no leader: the new subscription is delivered", async () => {
    await settled(pull);
    stage.backend.mishaps.push("late", "no-leader");
    const other = { ...pull, pattern: "others/*" };
    await expect(stage.put("other", other)).rejects.toMatchObject({ kind: "outcome-unknown" });
    await stage.pass(120_000);
    await stage.append("others/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
  });

  it("has not taken effect: it is repeated", async () => {
    await settled(pull);
    await stage.append("events/a");
    await stage.until(async () => expect(await stage.records(WAKE)).toHaveLength(1));
    await untilDelivered();
    stage.backend.mishaps.push("lost-before");
    const claimed = await claim();
    stage.backend.mishaps.push("lost-before");
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ body: { ok: true } });
    expect(await stage.stored("sub")).toMatchObject({ wake: null, links: [{ acked: 1 }] });
  });
});

describe("two instances of the object at once", () => {
  it("claim a wake once", async () => {
    await settled(pull);
    await stage.append("events/a");
    const [old, next] = [stage.subscriptions, stage.successor()];
    const operation = { kind: "claim", id: "sub", worker: "w", tenant: "" } as const;
    const replies = await Promise.all([old.operate(operation), next.operate(operation)]);
    expect(replies.map(({ status }) => status).sort()).toEqual([200, 409]);
  });

  it("wake once for the same work", async () => {
    await settled(pull);
    const next = stage.successor();
    await next.run();
    await stage.append("events/a");
    next.notify(["events/a"]);
    await Promise.all([stage.subscriptions.run(), next.run()]);
    await untilDelivered();
    await stage.pass(60_000);
    expect(await stage.stored("sub")).toMatchObject({ generation: 1 });
    expect(await stage.records(WAKE)).toHaveLength(1);
  });

  it("do not lose notifications of the one when the other is faster", async () => {
    await settled(pull);
    await stage.appendSilently("events/new");
    stage.subscriptions.notify(["events/new"]);
    const link = { kind: "link", id: "sub", paths: ["x"], tenant: "" } as const;
    stage.backend.mishaps.push(async () => {
      await stage.successor().operate(link);
    });
    await stage.fireAlarm();
    expect(await stage.stored("sub")).toMatchObject({ wake: { stream: "events/new" } });
  });

  it("do not restore a subscription that the other has deleted", async () => {
    await settled(pull);
    await stage.append("events/a");
    const old = stage.subscriptions;
    const claimed = await claim();
    stage.evict();
    await stage.operate({ kind: "delete", id: "sub" });
    stage.subscriptions = old;
    expect(await finish(claimed, { "events/a": 1 })).toMatchObject({ status: 404 });
    await expect(stage.stored("sub")).rejects.toThrow("no subscription");
  });
});

describe("without a leader", () => {
  it("the object tries again, and nothing is lost", async () => {
    await settled(hook());
    await stage.append("events/a");
    stage.backend.mishaps.push("no-leader", "no-leader");
    await stage.fireAlarm();
    expect(receiver.received).toHaveLength(0);
    await stage.pass(1_000);
    await stage.pass(1_000);
    await stage.until(() => receiver.call(0));
    expect(await stage.stored("sub")).toMatchObject({ generation: 1 });
  });
});
