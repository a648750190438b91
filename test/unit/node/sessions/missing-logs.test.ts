import { beforeEach, describe, expect, test, vi } from "vitest";
import { ALIASES_LOG } from "../../../../src/log/limits.ts";
import { aliasCommand, slotOf } from "../../../../src/log/slot.ts";
import { appendCommand, createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { type Command, type RestoreStep, toSeq } from "../../../../src/log/types.ts";
import type { Replica } from "../../../../src/node/reading/replica.ts";
import type { SessionState } from "../../../../src/protocol/sessions/protocol.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { batchOf } from "../../../support/handlers/rules/records.ts";
import { ClientSocket } from "../../../support/node/sessions/client-socket.ts";

const names = Array.from({ length: 40 }, (_, at) => `log-${at}`);
const [low = "", otherLow = ""] = names.filter((name) => slotOf(name) < 0x8000);
const [high = ""] = names.filter((name) => slotOf(name) >= 0x8000);
const node = "main/2";

let cluster: ScriptedCluster;
beforeEach(() => {
  cluster = new ScriptedCluster({ options: { uncommittedBytesMax: 1_000_000 } });
  run(createCommand("other"));
});

const run = (command: Command) => cluster.ask("main/1", { kind: "command", command });
const create = (log: string) => run(createCommand(log, { batch: batchOf([0, 1]) }));
const follow = (log: string, reader = 0) => ({ kind: "follow", reader, log, allow_missing: true });
const first = { kind: "records", reader: 0, records: [{ seq: 0 }, { seq: 1 }] };

function split(): void {
  cluster.ask("main/1", { kind: "split" });
  cluster.until(() => cluster.node("main/1").status()?.split?.step === undefined);
}

/** A session that may only read, once its reader has begun. */
async function waiting(message: object, parts: Partial<SessionState> = {}): Promise<ClientSocket> {
  const grant = { actions: ["read"], prefix: "", expiresAt: null } as const;
  const session = new ClientSocket(cluster, node, { grant, ...parts });
  expect(await session.request(message)).toEqual(["following"]);
  return session;
}

function restarted(session: ClientSocket): ClientSocket {
  cluster.restart(node);
  return new ClientSocket(cluster, node, { ...session.wire.saved });
}

describe("a live reader of a log that does not exist yet", () => {
  const starts = [0, "tail", "earliest", "snapshot", { last: 1 }, { time: 5 }];
  test.each(starts)("gets all its records, from %j", async (from) => {
    const session = await waiting({ ...follow(low), from });
    create(low);
    expect(await session.nextMessage()).toMatchObject(first);
    run(appendCommand(low, batchOf([2])));
    expect(await session.nextMessage()).toMatchObject({ records: [{ seq: 2 }] });
  });

  test("writes nothing, and is not served when other logs change", async () => {
    const lastIndex = () => cluster.node("main/1").status()?.lastIndex ?? expect.unreachable();
    const before = lastIndex();
    const session = await waiting(follow(low));
    await session.request(follow(otherLow, 1));
    expect(lastIndex()).toBe(before);
    const page = vi.spyOn(cluster.node(node).replica as Replica, "page");
    create(otherLow);
    expect(await session.nextMessage()).toMatchObject({ ...first, reader: 1 });
    expect(new Set(page.mock.calls.map(([{ name }]) => name))).toEqual(new Set([otherLow]));
  });

  test("does not wait for a deleted log, which no append brings back", async () => {
    const session = await waiting(follow(low));
    create(low);
    run({ kind: "delete", name: low });
    await cluster.waitUntil(() => session.wire.said.at(-1).kind === "deleted");
    expect(await session.request(follow(low))).toEqual(["log-not-found"]);
  });

  test.each([
    [0, false, first],
    [1, false, { kind: "trimmed", earliest: 1 }],
    [2, true, { kind: "deleted" }],
  ])("waits for the end of a restore, which trims %i records", async (trimmed, deleted, expected) => {
    const take = (step: RestoreStep) => run({ kind: "restore", name: low, from: "file", step });
    const [start, common] = [toSeq(0), { timestamp: 1, producer: null }];
    const session = await waiting(follow(low));
    take({ kind: "begin", start, beyond: start, createdAt: 1, contentType: null, fork: null });
    take({ kind: "batch", start, ...batchOf([0, 1]), ...common });
    cluster.pass(1_000);
    const open = { closed: false, closedBy: null, writerSeq: null, fencingToken: null };
    take({
      kind: "finish",
      tail: toSeq(2),
      state: { ...open, earliest: toSeq(trimmed) },
      deleted,
      ...common,
    });
    expect(await session.nextMessage()).toMatchObject(expected);
  });

  test("begins again if the log has a time to live, so that its client renews it", async () => {
    const session = await waiting(follow(low));
    run(createCommand(low, { settings: { ...defaultSettings, ttlS: 60 } }));
    expect(await session.nextMessage()).toEqual({ kind: "dropped", reader: 0, resume: 0 });
  });

  test("moves when a fork in another shard takes the name", async () => {
    split();
    run(createCommand(ALIASES_LOG));
    const session = await waiting(follow(low));
    run(aliasCommand(low, slotOf(high)));
    expect(await session.nextMessage()).toEqual({ kind: "moved", reader: 0, next: 0 });
  });

  test("waits in the shard that an alias has led it to", async () => {
    split();
    const slot = slotOf(low);
    const session = await waiting(follow(high), { alias: { log: high, slot } });
    cluster.ask("main/1", {
      kind: "command",
      command: createCommand(high, { batch: batchOf([0, 1]) }),
      slot,
    });
    expect(await session.nextMessage()).toMatchObject(first);
  });

  test.each([false, true])(
    "moves if a split takes its name, and else stays (restart: %s)",
    async (restarts) => {
      const before = await waiting(follow(low));
      await before.request(follow(high, 1));
      if (restarts) before.hibernate();
      split();
      const session = restarts ? restarted(before) : before;
      expect(await session.nextMessage()).toEqual({ kind: "moved", reader: 1, next: 0 });
      expect(await session.request(follow(high, 1))).toEqual(["moved"]);
      create(low);
      expect(await session.nextMessage()).toMatchObject(first);
    },
  );

  test("gets a log that was created while its node had no memory", async () => {
    const session = await waiting(follow(low));
    session.hibernate();
    create(low);
    expect(await restarted(session).nextMessage()).toMatchObject(first);
  });
});

test("a long poll in a node ends when its log is created", () => {
  const range = { from: { at: "tail" }, until: null, recordsMax: 10, bytesMax: 1_000 } as const;
  const query = { kind: "page", name: low, ...range, waitMs: 4_000, allowMissing: true } as const;
  const answer = vi.fn();
  const request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
  cluster.node("main/1").request(request, 5_000, true, answer);
  create(otherLow);
  expect(answer).not.toHaveBeenCalled();
  create(low);
  expect(answer.mock.calls).toMatchObject([[{ result: { from: 0, next: 2 } }]]);
});
