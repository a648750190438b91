import { beforeEach, describe, expect, test } from "vitest";
import { APP_SNAPSHOT_KEY } from "../../../../src/log/metadata.ts";
import { createCommand, defaultSettings } from "../../../../src/log/state.ts";
import { toSeq } from "../../../../src/log/types.ts";
import { toAttachment } from "../../../../src/node/sessions/attachment.ts";
import type { Session } from "../../../../src/node/sessions/session.ts";
import { adminGrant } from "../../../../src/protocol/auth/grant.ts";
import {
  closeCodes,
  READER_CREDIT,
  type SessionState,
  sessionLimits,
} from "../../../../src/protocol/sessions/protocol.ts";
import type { Answer } from "../../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { appendTo, snapshotOf } from "../../../support/node/database/fixture.ts";
import { type FakeWire, SessionLeader, settled } from "../../../support/node/sessions/session-leader.ts";
import { problem } from "../../../support/worker/api/harness.ts";

let scene: SessionLeader;
let session: Session;
let wire: FakeWire;
beforeEach(() => {
  open();
});

function open(parts: Partial<SessionState> = {}): void {
  scene = new SessionLeader();
  ({ session, wire } = scene.open(parts));
}

/** Says something, and waits for what comes of it. */
async function say(...messages: readonly unknown[]): Promise<void> {
  for (const message of messages) scene.guard(() => session.message(JSON.stringify(message)));
  await settled();
  scene.pass();
}

const append = (id: number, more: Record<string, unknown> = {}) => ({
  kind: "append",
  id,
  log: "a",
  records: [{ data: `record ${id}` }],
  ...more,
});
const follow = (number: number, more: Record<string, unknown> = {}) => ({
  kind: "follow",
  reader: number,
  log: "a",
  from: "earliest",
  ...more,
});

const kinds = (): readonly string[] => wire.said.map(({ kind }) => kind);
const problems = () => wire.said.filter(({ kind }) => kind === "error").map(({ problem }) => problem.type);
const seqs = (number: number): readonly number[] =>
  wire.said
    .filter(({ kind, reader }) => kind === "records" && reader === number)
    .flatMap(({ records }) => records.map(({ seq }: { seq: number }) => seq));

test("a session begins with its limits", () => {
  expect(wire.said).toEqual([
    {
      kind: "welcome",
      requests_max: 256,
      characters_max: 8_388_608,
      message_characters_max: 2_097_152,
      readers_max: 256,
      slots: { from: 0, until: 65_536 },
      credit_max: 2_097_152,
    },
  ]);
});

describe("an append", () => {
  test("is acknowledged with its positions", async () => {
    await say(append(7, { records: [{ data: "x" }, { json: { y: 1 } }] }), append(8));
    const { index, term, timestamp } = wire.said[1];
    expect(wire.said.slice(1)).toEqual([
      {
        kind: "appended",
        id: 7,
        start: 0,
        end: 2,
        tail: 2,
        duplicate: false,
        closed: false,
        index,
        term,
        timestamp,
      },
      { ...wire.said[2], kind: "appended", id: 8, start: 2, end: 3 },
    ]);
  });

  test("by a producer is stored once, and other records under its number are refused", async () => {
    const producer = { id: "p", epoch: 0, seq: 0 };
    await say(append(0, { producer }), { ...append(0, { producer }), id: 1 }, append(2, { producer }));
    expect(wire.said.slice(1)).toMatchObject([
      { start: 0, duplicate: false },
      { start: 0, duplicate: true },
      { problem: { type: "/problems/batch-mismatch", start: 0, end: 1 } },
    ]);
  });

  test("on a condition that does not hold is refused with the problem that HTTP has", async () => {
    await say(
      append(0, { expected_seq: 5 }),
      append(1, { fencing_token: "x" }),
      append(2, { log: "b" }),
      append(3, { close: true }),
      append(4),
    );
    expect(problems()).toEqual([
      "/problems/sequence-mismatch",
      "/problems/fenced",
      "/problems/log-not-found",
      "/problems/log-closed",
    ]);
    expect(wire.said[1]).toMatchObject({ id: 0, problem: { status: 412, tail: 0, expected_seq: 5 } });
  });

  test("that is not well-formed is refused in its turn, and nothing is written", async () => {
    await say(
      append(0),
      append(1, { records: [] }),
      append(2, { records: [{ base64: "?" }] }),
      append(3, { records: [{ data: "x".repeat(1_048_577) }] }),
      append(4, { log: "/" }),
      append(5),
    );
    expect(wire.said.slice(1).map(({ id }) => id)).toEqual([0, 1, 2, 3, 4, 5]);
    expect(problems()).toEqual([
      "/problems/invalid-body",
      "/problems/invalid-body",
      "/problems/too-large",
      "/problems/invalid-body",
    ]);
    expect(wire.said.at(-1)).toMatchObject({ kind: "appended", start: 1 });
  });

  test.each(["account-limit", "outcome-unknown"] as const)(
    "names the account's limit in %s",
    async (reason) => {
      scene.instead = async () => ({ kind: "failure", reason, leader: null, limit: "spending" });
      await say(append(0));
      const problem = { type: `/problems/${reason}`, account_limit: { name: "spending" } };
      expect(wire.said.at(-1)).toMatchObject({ problem });
    },
  );

  test("says what is known of it where it fails", async () => {
    const reasons = ["outcome-unknown", "too-many-requests", "busy"] as const;
    for (const [id, reason] of reasons.entries()) {
      scene.instead = async () => ({ kind: "failure", reason, leader: null });
      await say(append(id));
    }
    expect(problems()).toEqual([
      "/problems/outcome-unknown",
      "/problems/too-many-requests",
      "/problems/too-many-requests",
    ]);
  });

  test.each(["copy", "checkpoint"] as const)("says that it was held back for a %s", async (cause) => {
    scene.instead = async () => ({ kind: "failure", reason: `waits-for-${cause}`, leader: null });
    await say(append(0));
    expect(wire.said.at(-1)).toMatchObject({ problem: { detail: expect.stringContaining(cause) } });
  });

  describe("at a node that does not know its leader yet", () => {
    const unknown: Answer = { kind: "failure", reason: "not-leader", leader: null };

    test("is tried again until it does, in its order", async () => {
      scene.instead = () => (scene.asked.length < 4 ? Promise.resolve(unknown) : null);
      await say(append(0), append(1));
      for (let round = 0; round < 4; round += 1) {
        await settled();
        scene.pass();
      }
      expect(wire.said.slice(1)).toMatchObject([
        { kind: "appended", id: 0, start: 0 },
        { kind: "appended", id: 1, start: 1 },
      ]);
      expect(scene.asked).toHaveLength(5);
    });

    test("is abandoned in the end", async () => {
      scene.instead = async () => unknown;
      await say(append(0));
      for (let round = 0; round < 10; round += 1) {
        await settled();
        scene.pass();
      }
      await settled();
      expect(problems()).toEqual(["/problems/no-leader"]);
    });
  });
});

describe("answers", () => {
  test("to appends come in order, whichever is ready first", async () => {
    const slow = Promise.withResolvers<Answer>();
    scene.instead = (request) =>
      request.kind === "commands" && request.commands[0]?.name === "slow" ? slow.promise : null;
    await say(append(0, { log: "slow" }), append(1));
    expect(kinds()).toEqual(["welcome"]);
    slow.resolve({ kind: "failure", reason: "outcome-unknown", leader: null });
    await settled();
    expect(wire.said.slice(1)).toMatchObject([
      { kind: "error", id: 0 },
      { kind: "appended", id: 1 },
    ]);
  });

  test("do not come when the connection is lost", async () => {
    scene.guard(() => session.message(JSON.stringify(append(0))));
    session.gone();
    await settled();
    expect(kinds()).toEqual(["welcome"]);
  });
});

describe("a live reader", () => {
  test("starts although its first read was lost with the leader", async () => {
    const lost: Answer = { kind: "failure", reason: "timeout", leader: null };
    scene.instead = () => (scene.asked.length < 2 ? Promise.resolve(lost) : null);
    await say(follow(1));
    scene.pass();
    await settled();
    expect(kinds()[1]).toBe("following");
  });

  test("gives what is there and then what comes, after it was confirmed", async () => {
    scene.run(appendTo("a", { count: 2 }));
    await say(follow(1, { credit: 500 }));
    scene.run(appendTo("a"));
    scene.pass();
    expect(wire.said.slice(1, 3)).toMatchObject([
      { kind: "following", reader: 1, next: 0, credit: 500 },
      { kind: "records", reader: 1, next: 2, log_tail: 2 },
    ]);
    expect(seqs(1)).toEqual([0, 1, 2]);
    const credit = 500 - wire.said[2].bytes - wire.said[3].bytes;
    expect(wire.saved?.readers).toMatchObject([{ id: 1, next: 3, credit }]);
  });

  test("is refused if its time is in seconds", async () => {
    await say(follow(0, { from: { time: 1_798_761_600 } }));
    const detail = expect.stringContaining("looks like seconds");
    expect(wire.said.at(-1)).toMatchObject({ kind: "error", reader: 0, problem: { status: 400, detail } });
  });

  test("begins where it is told to", async () => {
    scene.run(appendTo("a", { count: 5 }));
    await say(
      follow(0),
      follow(1, { from: 2 }),
      follow(2, { from: "tail" }),
      follow(3, { from: { last: 2 } }),
    );
    await say({ kind: "follow", reader: 4, log: "a" }, follow(5, { from: { time: 0 } }));
    const nexts = wire.said
      .filter(({ kind }) => kind === "following")
      .map(({ next, credit }) => [next, credit]);
    expect(nexts).toEqual([0, 2, 5, 3, 5, 0].map((next) => [next, READER_CREDIT]));
  });

  test("of many logs is told from the others by its number", async () => {
    scene.run(createCommand("b"));
    await say(follow(1), follow(2, { log: "b" }), follow(3, { log: "b" }));
    scene.run(appendTo("b"));
    scene.run(appendTo("a"));
    scene.pass();
    expect([seqs(1), seqs(2), seqs(3)]).toEqual([[0], [0], [0]]);
  });

  test("can't begin where a read can't, and then there is none", async () => {
    scene.run(appendTo("a", { count: 3 }));
    scene.run({ kind: "trim", name: "a", before: 2 });
    for (const where of [{ log: "b" }, { from: 4 }, { from: 0 }, { from: -1 }]) await say(follow(1, where));
    expect(problems()).toEqual([
      "/problems/log-not-found",
      "/problems/beyond-tail",
      "/problems/trimmed",
      "/problems/invalid-body",
    ]);
    await say(follow(1));
    expect(wire.said.at(-2)).toMatchObject({ kind: "following", next: 2 });
  });

  test("of a log whose time is over finds none", async () => {
    const settings = { ...defaultSettings, ttlS: 10 };
    scene.run(createCommand("t", { settings }));
    await say(follow(1, { log: "t" }));
    scene.pass(60_000);
    await say(follow(2, { log: "t" }));
    expect(problems()).toEqual(["/problems/log-not-found"]);
  });

  test("has a number of its own, and there are so many at most", async () => {
    await say(follow(1), follow(1));
    await say(follow(1));
    const { json } = problem(409, "follow-refused");
    expect(wire.said.filter(({ kind }) => kind === "error")).toMatchObject([
      { problem: json },
      { problem: json },
    ]);
    await say(...Array.from({ length: sessionLimits.readers }, (_, at) => follow(at + 2, { credit: 1 })));
    expect(problems()).toHaveLength(3);
    await say({ kind: "unfollow", reader: 1 }, follow(1));
    expect(problems()).toHaveLength(4);
    await say({ kind: "unfollow", reader: 2 });
    await say(follow(1));
    expect(wire.said.at(-1)).toMatchObject({ kind: "following", reader: 1 });
  });

  test("that is slow to begin delays no other answer", async () => {
    scene.instead = ({ kind }) => (kind === "query" ? new Promise(() => {}) : null);
    await say(follow(1), append(1));
    expect(kinds()).toEqual(["welcome", "appended"]);
  });

  test("takes no more room in the attachment than it is charged", () => {
    const most = toIndex(Number.MAX_SAFE_INTEGER);
    const position = {
      log: most,
      next: toSeq(most),
      minIndex: most,
      stalledAt: most,
      catchUpTo: toSeq(most),
    };
    const reader = { ...position, id: 0xffff_ffff, name: "x".repeat(255), credit: -(2 ** 31) };
    const bytesOf = (...readers: SessionState["readers"]) =>
      toAttachment({ kind: "session", cluster: "main", grant: adminGrant, readers }).readers.length;
    expect(bytesOf(reader) - bytesOf()).toBe(sessionLimits.bytesPerReader + 255);
  });

  test("that was abandoned gives nothing more", async () => {
    await say(follow(1), { kind: "unfollow", reader: 1 }, { kind: "unfollow", reader: 5 });
    scene.run(appendTo("a"));
    scene.pass();
    expect(kinds().slice(1)).toEqual(["unfollowed", "following", "unfollowed"]);
    expect(wire.saved?.readers).toEqual([]);
  });

  test("without credit waits for some", async () => {
    scene.run(appendTo("a"));
    await say(follow(1, { credit: 0 }));
    expect(seqs(1)).toEqual([]);
    await say({ kind: "credit", reader: 1, bytes: 1 });
    expect(seqs(1)).toEqual([0]);
  });

  test("has the credit, too, that came before it had begun", async () => {
    scene.run(appendTo("a"));
    await say(follow(1, { credit: 0 }), { kind: "credit", reader: 1, bytes: 100 });
    expect(wire.said[1]).toMatchObject({ kind: "following", reader: 1, credit: 100 });
    expect(seqs(1)).toEqual([0]);
    await say(follow(2, { credit: sessionLimits.credit - 1_000 }), {
      kind: "credit",
      reader: 2,
      bytes: 10_000,
    });
    expect(wire.closed?.code).toBe(1008);
  });

  test("pays for what is sent, and beyond its credit holds up all live readers of the connection", async () => {
    scene.run(createCommand("b"));
    scene.run(appendTo("b"));
    // Stored, it has a sixth of this.
    await say(append(0, { records: [{ data: "\u0001".repeat(20_000) }] }));
    await say(follow(1), follow(2, { log: "b", credit: 1_000 }));
    const { bytes } = wire.said.find(({ kind }) => kind === "records");
    expect(bytes).toBeGreaterThan(120_000);
    expect([seqs(1), seqs(2)]).toEqual([[0], []]);
    await say({ kind: "credit", reader: 1, bytes });
    expect(seqs(2)).toEqual([0]);
    await say({ kind: "unfollow", reader: 1 }, follow(3), follow(4, { log: "b", credit: 1_000 }));
    expect([seqs(3), seqs(4)]).toEqual([[0], []]);
    await say({ kind: "unfollow", reader: 3 });
    expect(seqs(4)).toEqual([0]);
  });

  test("has its turn, though the others have more to send than their credit", async () => {
    scene.run(createCommand("b"));
    scene.run(appendTo("b"));
    for (let batch = 0; batch < 8; batch += 1) scene.run(appendTo("a", { bytes: 20_000 }));
    await say(...[1, 2, 3].map((number) => follow(number, { log: number === 3 ? "b" : "a", credit: 1_000 })));
    const pages = () => wire.said.filter(({ kind }) => kind === "records");
    for (let paid = 0; paid < 9; paid += 1) {
      scene.pass(1_000);
      const { reader, bytes } = pages()[paid];
      await say({ kind: "credit", reader, bytes });
    }
    expect(pages().map(({ reader }) => reader)).toEqual([1, 1, 2, 3, 1, 2, 1, 2, 1, 2]);
    expect(kinds()).not.toContain("dropped");
  });

  test("that holds up the others for too long is dropped, and they go on", async () => {
    scene.run(createCommand("b"));
    scene.run(appendTo("a", { bytes: 20_000 }));
    await say(
      follow(1, { credit: 1_000 }),
      follow(2, { log: "b", credit: 1_000 }),
      follow(3, { credit: 0, from: "tail" }),
    );
    scene.run(appendTo("b"));
    scene.pass(5_000);
    expect([seqs(1), seqs(2)]).toEqual([[0], []]);
    scene.run(appendTo("b"));
    scene.pass();
    expect(wire.said.filter(({ kind }) => kind === "dropped")).toEqual([
      { kind: "dropped", reader: 1, resume: 1 },
    ]);
    expect(seqs(2)).toEqual([0, 1]);
  });

  test("that ends leaves the session and the other live readers as they are", async () => {
    scene.run(createCommand("b"));
    await say(follow(1), follow(2, { log: "b" }), follow(3, { credit: 1 }));
    scene.run(appendTo("a"));
    scene.pass();
    scene.run({ kind: "close", name: "a", producer: null });
    scene.pass(6_000);
    scene.run({ kind: "delete", name: "b" });
    expect(wire.said.slice(-2)).toEqual([
      { kind: "closed", reader: 1, next: 1 },
      { kind: "deleted", reader: 2, next: 0 },
    ]);
    expect([wire.closed, wire.saved?.readers.map(({ id }) => id)]).toEqual([null, [3]]);
  });
});

test("a session takes no slot from its client", async () => {
  await say(append(1, { slot: 0 }), follow(1, { slot: 0 }));
  expect(problems()).toEqual(["/problems/invalid-body", "/problems/invalid-body"]);
  expect(scene.asked).toEqual([]);
});

describe("a token", () => {
  const of = (actions: ("read" | "append")[], prefix: string) => ({ ...adminGrant, actions, prefix });

  test("is looked at for each message", async () => {
    open({ grant: of(["append"], "a") });
    await say(append(0), append(1, { log: "b" }), follow(2));
    expect(kinds().slice(1).sort()).toEqual(["appended", "error", "error"]);
    open({ grant: of(["read"], "") });
    await say(append(0), follow(2));
    expect(kinds().slice(1)).toEqual(["error", "following"]);
    expect(problems()).toEqual(["/problems/forbidden"]);
  });

  test("for calls and states neither appends nor follows records", async () => {
    open({ grant: { ...adminGrant, actions: ["call", "state"] } });
    await say(append(0), follow(1));
    expect(problems()).toEqual(["/problems/forbidden", "/problems/forbidden"]);
  });

  test("that expires ends the session, with what its client says next or is to get next", async () => {
    const expired = { code: closeCodes.policy, reason: "the token has expired" };
    open();
    const grant = { ...adminGrant, expiresAt: scene.now() + 60_000 };
    const [asks, follows] = [scene.open({ grant }), scene.open({ grant })];
    ({ session, wire } = follows);
    await say(follow(1));
    const only = {
      grant: { ...grant, actions: [] },
      readers: (wire.saved?.readers ?? []).map((saved) => ({ ...saved, id: 0 })),
    };
    const events = scene.open({ kind: "events", ...only });
    scene.pass(60_000);
    asks.session.message(JSON.stringify(append(0)));
    scene.run(appendTo("a"));
    const wires = [asks, follows, events].map((opened) => opened.wire);
    expect(wires.map(({ closed }) => closed)).toEqual(Array(3).fill(expired));
    expect(events.wire.said).toEqual([expect.stringMatching(/^event: caught-up/)]);
    expect(seqs(1)).toEqual([]);
  });
});

test("sessions have no more in flight together than their node may have, and are told so", async () => {
  const waiting: ((answer: Answer) => void)[] = [];
  scene.instead = () => new Promise((resolve) => waiting.push(resolve));
  const large = (at: number): string =>
    JSON.stringify(append(0, { log: `log-${at}`, records: [{ data: "x".repeat(1_000_000) }] }));
  const many = Array.from({ length: 3 }, () => scene.open());
  for (const { session } of many)
    for (let at = 0; at < 8; at += 1) scene.guard(() => session.message(large(at)));
  await settled();
  expect(waiting).toHaveLength(8);
  for (const answer of waiting.splice(0)) answer({ kind: "failure", reason: "busy", leader: null });
  await settled();
  const last = many[2];
  expect(last?.wire.said.slice(1)).toMatchObject(Array(8).fill({ problem: { status: 429 } }));
  expect(last?.wire.closed).toBeNull();
  last?.session.message(large(0));
  await settled();
  expect(waiting).toHaveLength(1);
});

describe("a session is ended", () => {
  const ended = async (...messages: (string | ArrayBuffer)[]) => {
    for (const message of messages) scene.guard(() => session.message(message));
    await settled();
    return wire.closed?.code;
  };

  test("by what is not of the protocol", async () => {
    for (const message of [
      "?",
      "[]",
      '{"kind":"other"}',
      '{"kind":"append"}',
      '{"kind":"credit","reader":1,"bytes":0}',
    ]) {
      open();
      expect(await ended(message)).toBe(1007);
    }
    open();
    expect(await ended(new ArrayBuffer(1))).toBe(1003);
  });

  test("by a message that is too long: only an append that the token allows may be long", async () => {
    expect(await ended(" ".repeat(sessionLimits.messageCharacters + 1))).toBe(1009);
    const long = "x".repeat(sessionLimits.shortCharacters);
    open();
    expect(await ended(JSON.stringify(follow(1, { log: long })))).toBe(1007);
    const large = JSON.stringify(append(0, { records: [{ data: long }] }));
    open({ grant: { ...adminGrant, actions: ["read"] } });
    expect(await ended(large)).toBe(1009);
    open({ grant: { ...adminGrant, prefix: "a" } });
    expect(await ended(large)).toBeUndefined();
  });

  test("by more requests in flight than it may have", async () => {
    scene.instead = () => new Promise(() => {});
    const request = (_: unknown, id: number): string => JSON.stringify(append(id, { log: `log-${id}` }));
    expect(await ended(...Array.from({ length: sessionLimits.requests }, request))).toBeUndefined();
    expect(await ended(request(null, sessionLimits.requests))).toBe(1008);
    expect(scene.asked).toHaveLength(sessionLimits.requests);
  });

  test("by more characters in flight than it may have", async () => {
    scene.instead = () => new Promise(() => {});
    const data = "x".repeat(1_000_000);
    const large = JSON.stringify(append(0, { records: [{ data }] }));
    expect(await ended(...Array.from({ length: 8 }, () => large))).toBeUndefined();
    expect(await ended(large)).toBe(1008);
  });

  test("by more credit than a live reader may have", async () => {
    await say(follow(1));
    const more = sessionLimits.credit - READER_CREDIT;
    await say({ kind: "credit", reader: 1, bytes: more }, { kind: "credit", reader: 2, bytes: more });
    expect(wire.closed).toBeNull();
    await say({ kind: "credit", reader: 1, bytes: 1 });
    expect(wire.closed?.code).toBe(1008);
  });
});

test("a ping that the platform does not answer is answered", async () => {
  await say({ kind: "ping" });
  expect(wire.said.at(-1)).toEqual({ kind: "pong" });
});

describe("the permits for live readers at a node", () => {
  test("bound live readers that open together", async () => {
    scene.readerPermits.take({ tenant: "" }, 999);
    await say(follow(1), follow(2), follow(3));
    expect(kinds()).toEqual(["welcome", "error", "error", "following"]);
    expect(problems()).toEqual(["/problems/too-many-requests", "/problems/too-many-requests"]);
    expect(scene.readerPermits.total).toBe(1_000);
  });

  test("come back if a live reader can't begin", async () => {
    await say(follow(1, { log: "missing" }));
    expect(problems()).toEqual(["/problems/log-not-found"]);
    expect(scene.readerPermits.total).toBe(0);
  });

  test("come back once if the session ends while its live readers open", async () => {
    await say(follow(1));
    const saying = say(follow(2), follow(3, { log: "missing" }));
    expect(scene.readerPermits.total).toBe(3);
    session.gone();
    await saying;
    expect(scene.readerPermits.total).toBe(0);
  });
});

test("a session goes on from what was saved beside its socket", async () => {
  scene.run(appendTo("a"));
  await say(follow(1), follow(2, { from: "tail" }));
  if (wire.saved === null) throw new Error("nothing was saved");
  session.gone();
  const again = scene.open(wire.saved);
  scene.run(appendTo("a"));
  scene.pass();
  const got = again.wire.said
    .filter(({ kind }) => kind === "records")
    .map(({ reader, next }) => [reader, next]);
  expect(got).toEqual([
    [1, 2],
    [2, 2],
  ]);
});

describe("a live reader from the snapshot", () => {
  beforeEach(() => {
    scene.run(appendTo("a", { count: 4 }));
    scene.run(snapshotOf("a", 2));
  });

  test("gets it once, in its first records, and pays for it with credit", async () => {
    await say(follow(1, { from: "snapshot" }), follow(2, { from: 2 }));
    scene.run(appendTo("a"));
    scene.pass();
    const [following, first, second] = wire.said.filter(({ reader }) => reader === 1);
    const plain = wire.said.find(({ reader, kind }) => reader === 2 && kind === "records");
    expect(following).toMatchObject({ next: 2, log_tail: 4 });
    expect(first).toMatchObject({ snapshot: { before: 2, data: "before 2" }, next: 4 });
    expect([second.snapshot, plain.snapshot, seqs(1)]).toEqual([undefined, undefined, [2, 3, 4]]);
    expect(first.bytes).toBeGreaterThan(plain.bytes + "before 2".length);
  });

  const deletion = {
    kind: "metadata",
    name: "a",
    key: APP_SNAPSHOT_KEY,
    value: null,
    expectedVersion: null,
  } as const;
  const trim = { kind: "trim", name: "a", before: 4 } as const;

  test.each([
    ["the newer one", [snapshotOf("a", 4), trim], { snapshot: { before: 4 }, records: [] }],
    ["all records if it was deleted", [deletion], { snapshot: null, records: { length: 4 } }],
    ["nothing if a trim has passed it", [trim], { kind: "trimmed", earliest: 4 }],
  ])(
    "that waited for credit gets %s, also after the object lost its memory",
    async (_, meanwhile, expected) => {
      await say(follow(1, { from: "snapshot", credit: 0 }));
      session.gone();
      ({ session, wire } = scene.open(wire.saved ?? {}));
      for (const command of meanwhile) scene.run(command);
      await say({ kind: "credit", reader: 1, bytes: 1_000 });
      expect(wire.said.slice(1)).toMatchObject([expected]);
    },
  );
});

describe("a socket that is one live reader", () => {
  const position = { name: "a", log: toIndex(2), next: toSeq(0), minIndex: toIndex(2), stalledAt: null };
  const only = (credit = 1_000) => [{ id: 0, ...position, credit }];
  const grant = { ...adminGrant, actions: [], prefix: "a" };

  test("sends events, and closes at the end", async () => {
    open({ kind: "events", grant, readers: only(1) });
    expect(wire.said.shift()).toBe('event: caught-up\ndata: {"next":0}\n\n');
    scene.run(appendTo("a", { count: 2 }));
    scene.run({ kind: "close", name: "a", producer: null });
    scene.pass();
    const timestamp = scene.leader.machine.now() - 1_000;
    const event = (seq: number) =>
      `id: ${seq + 1}@${timestamp}\nevent: record\n` +
      `data: {"seq":${seq},"timestamp":${timestamp},"headers":{},"base64":"AAAAAA=="}\n\n`;
    expect(wire.said).toEqual([event(0) + event(1)]);
    expect(wire.saved?.readers[0]?.credit).toBe(1 - (event(0) + event(1)).length);
    await say({ kind: "credit", reader: 0, bytes: 1_000 });
    expect(wire.said.slice(1)).toEqual([`id: 2@${timestamp}\nevent: closed\ndata: {"next":2}\n\n`]);
    expect(wire.closed?.code).toBe(1000);
  });
});

describe("a request in the trace of its socket", () => {
  const ids = { kind: "served", trace_id: "a".repeat(32), request_id: "b".repeat(16) };
  const traceparent = `00-${ids.trace_id}-${ids.request_id}-01`;

  test("has a line that says what came of it, also after the object has lost its memory", async () => {
    open({ traceparent });
    await say(append(7), append(8, { log: "none" }));
    await say(follow(1));
    const { saved } = wire;
    const duration_ms = expect.any(Number);
    expect(scene.logged).toEqual([
      { ...ids, request: "append", id: 7, log: "a", outcome: "appended", seq: 0, duration_ms },
      { ...ids, request: "append", id: 8, log: "none", outcome: "log-not-found", duration_ms },
      { ...ids, request: "follow", reader: 1, log: "a", outcome: "following", seq: 0, duration_ms },
    ]);
    expect(saved).toMatchObject({ traceparent });
  });

  test("has none without a trace", async () => {
    await say(append(7), follow(1));
    expect(scene.logged).toEqual([]);
  });
});
