import { describe, expect, test } from "vitest";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { append, create, Leader, page } from "../../support/node/leader.ts";
import { between } from "../../support/raft/messages.ts";

const read = page({ at: "earliest" });
const shed = [{ kind: "failure", reason: "overloaded", leader: 1 }];

function leading(): Leader {
  const options = { requestsMax: 1_000, readersMax: 1_000, uncommittedBytesMax: 1_000_000 };
  const leader = new Leader({ voters: 3, options });
  leader.ask(create);
  leader.acknowledge();
  return leader;
}

const sendMany = (leader: Leader, request: Request, count: number): Answer[][] =>
  Array.from({ length: count }, () => leader.send(request));

/** A leader whose followers have left `count` requests waiting for `ms`. */
function behind(request: Request, count: number, ms: number): Leader {
  const leader = leading();
  sendMany(leader, request, count);
  leader.flush();
  leader.pass(ms);
  return leader;
}

describe("a leader that is behind", () => {
  test.each([
    ["appends", append()],
    ["reads", read],
  ])("with %s sheds appends and linearizable reads, and writes nothing for them", (_, request) => {
    const leader = behind(request, 600, 800);
    const lastIndex = leader.node.status()?.lastIndex;
    expect([leader.send(append()), leader.send(read)]).toEqual([shed, shed]);
    expect(leader.node.status()?.lastIndex).toBe(lastIndex);
  });

  test("sheds when its own disk is slow", () => {
    const leader = leading();
    sendMany(leader, append(), 100);
    leader.pass(800);
    expect(leader.send(append())).toEqual(shed);
  });

  test("still answers pings and local reads", () => {
    const leader = behind(append(), 40, 800);
    expect(leader.ask({ kind: "leader" })).toMatchObject({ kind: "leader", leader: 1 });
    expect(leader.ask({ ...read, consistency: "local" })).toMatchObject({ kind: "result" });
  });

  test("accepts appends as soon as it has caught up", () => {
    const leader = behind(append(), 40, 800);
    leader.acknowledge();
    expect(leader.send(append())).toEqual([]);
  });
});

test.each([
  ["a few requests wait for long", 5, 800],
  ["many requests wait only as long as the distance needs", 400, 200],
])("a leader sheds nothing while %s", (_, count, ms) => {
  expect(behind(append(), count, ms).send(append())).toEqual([]);
});

test.each([
  ["few requests wait for it, as a longer distance", 5, []],
  ["many requests wait for it, as its own queue", 40, shed],
])("a leader takes a slow answer, if %s", (_, count, expected) => {
  const leader = behind(append(), 1, 0);
  sendMany(leader, append(), count);
  leader.flush();
  leader.pass(420);
  leader.acknowledge();
  sendMany(leader, append(), 100);
  leader.flush();
  leader.pass(700);
  expect(leader.send(append())).toEqual(expected);
});

test("a leader with little work takes a long wait for a slow majority, and sheds nothing", () => {
  expect(behind(read, 40, 800).send(append())).toEqual([]);
});

test("a leader sheds nothing because of the appends that it lost in an earlier term", () => {
  const leader = leading();
  const prevIndex = leader.node.status()?.lastIndex ?? 0;
  for (let sent = 0; sent < 40; sent += 1) {
    leader.send(append());
    leader.flush();
  }
  const entries = [createEntry(toIndex(prevIndex + 1), 2, "noop", new Uint8Array(0))];
  leader.hear(between(2, 1).in(2).append({ prevIndex, prevTerm: 1, entries }));
  leader.lead(3);
  leader.acknowledge();
  const answers = leader.send(append());
  leader.flush();
  leader.acknowledge();
  expect(answers).toMatchObject([{ outcome: { kind: "appended", start: 0 } }]);
});

test("Raft's messages overtake the requests that wait for a cycle", () => {
  const leader = leading();
  sendMany(leader, append(), 300);
  const lastIndex = leader.node.status()?.lastIndex;
  leader.hear(between(2, 1).in(9).append({ round: 1 }));
  leader.flush();
  expect(leader.node.status()).toMatchObject({ currentTerm: 9, lastIndex });
});
