import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { keyOfSender } from "../../../../src/isolate/sender.ts";
import { STREAM_BATCH_BYTES_MAX } from "../../../../src/log/limits.ts";
import { UnreadBudget, unreadBytesMax, userUnreadBytesMax } from "../../../../src/node/sessions/unread.ts";
import { closeCodes } from "../../../../src/protocol/sessions/protocol.ts";
import type { Answer } from "../../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { FakeBuffer, SessionLeader, settled } from "../../../support/node/sessions/session-leader.ts";

let scene: SessionLeader;
beforeEach(() => {
  scene = new SessionLeader();
  scene.run(appendTo("a"));
});

/** A session of a tenant. */
function client(tenant: string, user?: string) {
  const { session, wire } = scene.open({ tenant, ...(user && { subject: user }) });
  const say = async (message: unknown): Promise<void> => {
    scene.guard(() => session.message(JSON.stringify(message)));
    await settled();
    scene.pass();
  };
  const follow = () => say({ kind: "follow", reader: 1, log: "a", from: 0 });
  return { session, wire, say, follow, kinds: () => wire.said.slice(1).map(({ kind }) => kind) };
}

/** Another socket of the tenant, with bytes that its client has not read. */
function stalled(tenant: string, bytes: number = unreadBytesMax.records, user?: string): FakeBuffer {
  const buffer = new FakeBuffer();
  scene.unread.send(buffer, tenant, new Uint8Array(bytes), user && keyOfSender({ tenant, subject: user }));
  return buffer;
}

describe("the live readers of a tenant with too many unread bytes", () => {
  test("get no records, whatever credit they bring", async () => {
    stalled("a");
    const { follow, say, kinds } = client("a");
    await follow();
    await say({ kind: "credit", reader: 1, bytes: 100_000 });
    await say({ kind: "unfollow", reader: 1 });
    await follow();
    expect(kinds()).toEqual(["following", "unfollowed", "following"]);
  });

  test.each<[string, (buffer: FakeBuffer) => unknown]>([
    ["read", (buffer) => Object.assign(buffer, { bufferedAmount: 0 })],
    ["lost with their open socket", (buffer) => buffer.dispatchEvent(new Event("error"))],
    ["dropped with their closed socket", (buffer) => Object.assign(buffer, { isReleased: true })],
  ])("go on by themselves once these are %s", async (_, free) => {
    const buffer = stalled("a");
    const { follow, kinds } = client("a");
    await follow();
    expect(kinds()).toEqual(["following"]);
    free(buffer);
    scene.guard(() => scene.pass());
    expect(kinds()).toEqual(["following", "records"]);
  });

  test("are dropped if there are new records after they have waited for too long", async () => {
    stalled("a");
    const { follow, wire } = client("a");
    await follow();
    scene.pass(5_000);
    scene.run(appendTo("a"));
    expect(wire.said.at(-1)).toEqual({ kind: "dropped", reader: 1, resume: 0 });
  });

  test("hold up no other tenant", async () => {
    stalled("a", unreadBytesMax.all);
    const { follow, kinds } = client("b");
    await follow();
    expect(kinds()).toEqual(["following", "records"]);
  });
});

describe("a user who does not read", () => {
  test.each([100_000, 1_000_000, 6_300_000])(
    "holds up no other user, with any number of sockets and pages of %d bytes",
    async (bytes) => {
      const key = keyOfSender({ tenant: "a", subject: "eve" });
      while (scene.unread.hasRoomForRecords("a", key)) stalled("a", bytes, "eve");
      while (scene.unread.hasRoomForAnswers("a", key)) stalled("a", 10_000, "eve");
      const [anna, eve] = [client("a", "anna"), client("a", "eve")];
      for (const { follow } of [anna, eve]) await follow();
      expect(anna.kinds()).toEqual(["following", "records"]);
      expect(eve.wire.closed?.code).toBe(closeCodes.overloaded);
    },
  );

  test("holds up no other user with a second prefix either", () => {
    for (const tenant of ["lots/", "users/eve/"]) {
      const key = keyOfSender({ tenant, subject: "eve" });
      while (scene.unread.hasRoomForAnswers(tenant, key)) stalled(tenant, 10_000, "eve");
    }
    expect(scene.unread.hasRoomForRecords("lots/", "anna")).toBe(true);
  });

  test("waits at no cost to the tenant, and goes on after reading", async () => {
    const buffer = stalled("a", 3_000_000, "eve");
    const { follow, kinds } = client("a", "eve");
    await follow();
    const join = vi.spyOn(scene.fanOut, "join");
    scene.guard(() => scene.pass());
    expect([kinds(), join.mock.calls.length]).toEqual([["following"], 0]);
    buffer.bufferedAmount = 0;
    scene.guard(() => scene.pass());
    expect(kinds()).toEqual(["following", "records"]);
  });

  test("still counts towards the tenant's limit", () => {
    for (let user = 0; user < 17; user += 1) stalled("a", 1_000_000, `${user}`);
    expect(scene.unread.hasRoomForRecords("a", "anna")).toBe(false);
  });
});

describe("unread bytes", () => {
  test("close the sessions of a tenant that goes on asking for answers", async () => {
    stalled("a", unreadBytesMax.all - 2_000);
    const { say, wire, kinds } = client("a");
    for (let reader = 0; reader < 10; reader += 1) await say({ kind: "unfollow", reader });
    expect(wire.closed?.code).toBe(closeCodes.overloaded);
    expect(kinds()).toContain("unfollowed");
  });

  test("include what each short message takes in memory, until that message is read", () => {
    const buffer = new FakeBuffer();
    for (let sent = 0; sent < 70_000; sent += 1) scene.unread.send(buffer, "a", "x");
    const hasRoomWith = (left: number): boolean => {
      buffer.bufferedAmount = left;
      scene.pass();
      return scene.unread.hasRoomForRecords("a");
    };
    expect([hasRoomWith(69_000), hasRoomWith(60_000)]).toEqual([false, true]);
  });

  test("of others leave room for a tenant that has none", () => {
    for (const tenant of ["a", "b"]) stalled(tenant, unreadBytesMax.all);
    expect(scene.unread.hasRoomForRecords("c")).toBe(true);
  });

  test("are not counted by a runtime without bufferedAmount", () => {
    const unread = new UnreadBudget(scene.leader.machine, () => false);
    unread.send({ send: () => {}, addEventListener: () => {} }, "a", "x");
    expect(unread.hasRoomForRecords("a")).toBe(true);
  });

  test("hold up no token for all logs, and its own hold up no tenant", async () => {
    stalled("", 2 * unreadBytesMax.all);
    const clients = [client(""), client("a")];
    for (const { follow } of clients) await follow();
    for (const { kinds } of clients) expect(kinds()).toEqual(["following", "records"]);
  });
});

describe("the sessions of a tenant", () => {
  test("have no more live readers together than its quota, until one ends, and leave permits for others", async () => {
    scene.readerPermits.take({ tenant: "a" }, 990);
    const clients = Array.from({ length: 10 }, () => client("a"));
    for (const { follow } of clients) await follow();
    const [late, other] = [client("a"), client("b")];
    await late.follow();
    expect(late.wire.said.at(-1)).toMatchObject({ problem: { type: "/problems/too-many-requests" } });
    clients[0]?.session.gone();
    await late.follow();
    await other.follow();
    expect([late.kinds().at(-1), other.kinds().at(-1)]).toEqual(["records", "records"]);
  });

  test("leave half of its live readers to its other users", async () => {
    scene.readerPermits.take({ tenant: "a", subject: "eve" }, 499);
    const clients = ["eve", "eve", "anna"].map((user) => client("a", user));
    for (const { follow } of clients) await follow();
    expect(clients.map(({ kinds }) => kinds().at(-1))).toEqual(["records", "error", "records"]);
  });

  test("pay for the headers and escapes of an append, also if it is refused", async () => {
    const charge = vi.spyOn(scene, "charge");
    const records = Array(100).fill({ data: "\n", headers: { a: "", b: "" } });
    await client("a").say({ kind: "append", id: 1, log: "none", records });
    expect(charge).toHaveBeenCalledWith(expect.objectContaining({ tenant: "a" }), expect.closeTo(0.7));
  });

  test("keep no records of an append whose answer waits for its turn", async () => {
    const first = Promise.withResolvers<Answer>();
    const batches: WeakRef<Uint8Array>[] = [];
    scene.instead = (request) => {
      const [command] = request.kind === "commands" ? request.commands : [];
      if (command?.kind !== "append") return null;
      if (command.name === "a") return first.promise;
      batches.push(new WeakRef(command.records));
      return Promise.resolve({ kind: "failure", reason: "busy", leader: null });
    };
    const { say, kinds } = client("a");
    for (const [id, log] of ["a", "b"].entries())
      await say({ kind: "append", id, log, records: [{ data: "x" }] });
    scene.asked.length = 0;
    await settled();
    setFlagsFromString("--expose-gc");
    const survivors = () => {
      runInNewContext("gc")();
      return batches.map((batch) => batch.deref() !== undefined);
    };
    // V8 does not promise to clear a weak reference in the first collection.
    await expect.poll(survivors).toEqual([false]);
    expect(kinds()).toEqual([]);
  });
});

test.each([3, 5])(
  "a user who stalls under %i prefixes holds up no other user, and no namesake",
  async (prefixes) => {
    for (let nth = 0; nth < prefixes; nth += 1)
      stalled("a".repeat(nth + 1), userUnreadBytesMax.all, "mallory");
    scene.pass(100);
    const [other, namesake, same] = [client("a", "ann"), client("b", "mallory"), client("a", "mallory")];
    for (const { follow } of [other, namesake, same]) await follow();
    expect([other, namesake, same].map(({ kinds }) => kinds().includes("records"))).toEqual([
      true,
      true,
      false,
    ]);
  },
);

test("a user of all logs is limited too", async () => {
  stalled("", userUnreadBytesMax.records, "mallory");
  const { follow, kinds } = client("", "mallory");
  await follow();
  expect(kinds()).toEqual(["following"]);
});

test("users under any number of prefixes can't fill the node", () => {
  let bytes = 0;
  for (let nth = 0; nth < 60; nth += 1) {
    const sender = { tenant: `${nth}/`, subject: "mallory" };
    while (scene.unread.hasRoomForAnswers(sender.tenant, keyOfSender(sender)))
      bytes += stalled(sender.tenant, 32_768, sender.subject).bufferedAmount;
  }
  expect(bytes).toBeLessThan(60 * 1_048_576);
});

test("the largest batch closes no session, even if JSON escapes each byte as six", () => {
  for (const { records, all } of [unreadBytesMax, userUnreadBytesMax])
    expect(records + 6 * STREAM_BATCH_BYTES_MAX).toBeLessThan(all);
});
