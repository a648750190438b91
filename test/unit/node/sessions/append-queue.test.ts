import { beforeEach, describe, expect, test } from "vitest";
import { toSeq } from "../../../../src/log/types.ts";
import { AppendQueue } from "../../../../src/node/sessions/appends.ts";
import type { AskableNode } from "../../../../src/node/sessions/ask.ts";
import { LeaderWaits } from "../../../../src/node/sessions/leader-waits.ts";
import { sessionLimits } from "../../../../src/protocol/sessions/protocol.ts";
import { type AnswerOf, narrowAnswer } from "../../../../src/protocol/transport/answers.ts";
import type { FailureReason } from "../../../../src/protocol/transport/failures.ts";
import type {
  Answer,
  CommandsRequest,
  Failure,
  OutcomeAnswer,
  Request,
} from "../../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { appendTo } from "../../../support/node/database/fixture.ts";
import { settled } from "../../../support/node/sessions/session-leader.ts";

const fails = (reason: FailureReason): Failure => ({ kind: "failure", reason, leader: null });
const [unknown, undone, busy] = [fails("outcome-unknown"), fails("not-leader"), fails("busy")];

const refused: OutcomeAnswer = {
  kind: "outcome",
  outcome: {
    kind: "refused",
    refusal: { reason: "producer-sequence-gap", expectedSeq: 0, receivedSeq: 1, isNewEpoch: false },
  },
};

/** A node that answers when the test says so. */
class SlowNode implements AskableNode {
  readonly clock = new ScriptedCluster({ regions: [] });
  /** The numbers of records of the appends that each request asks for. */
  readonly asked: number[][] = [];
  readonly beganAt: CommandsRequest["beganAt"][] = [];
  readonly requests: CommandsRequest[] = [];
  readonly #open: PromiseWithResolvers<Answer>[] = [];

  ask = async <R extends Request>(request: R): Promise<AnswerOf<R>> => {
    if (request.kind !== "commands") throw new Error(`asked for ${request.kind}`);
    this.requests.push(request);
    this.beganAt.push(request.beganAt);
    this.asked.push(request.commands.map((command) => (command.kind === "append" ? command.count : 0)));
    const answer = Promise.withResolvers<Answer>();
    this.#open.push(answer);
    return narrowAnswer(request, await answer.promise);
  };

  pause(ms: number): Promise<void> {
    return this.clock.world.sleep(ms);
  }

  readonly leaderWaits = new LeaderWaits({
    now: () => this.now(),
    after: (ms, run) => {
      void this.pause(ms).then(run);
      return () => {};
    },
  });

  now(): number {
    return this.clock.now;
  }

  /** Answers the oldest request, one answer each. */
  async answer(...answers: readonly (OutcomeAnswer | Failure)[]): Promise<void> {
    this.#open.shift()?.resolve({ kind: "outcomes", answers });
    await settled();
  }

  /** Nothing came of the oldest request as a whole. */
  async fail(answer: Answer): Promise<void> {
    this.#open.shift()?.resolve(answer);
    await settled();
  }

  async throw(error: Error): Promise<void> {
    this.#open.shift()?.reject(error);
    await settled();
  }

  async pass(ms: number): Promise<void> {
    this.clock.pass(ms);
    await settled();
  }
}

let node: SlowNode;
let queue: AppendQueue;
/** What each append was answered, in the order of the answers. */
let answered: [number, Answer][];
beforeEach(() => {
  node = new SlowNode();
  queue = new AppendQueue(node);
  answered = [];
});

/** Asks for an append whose number of records distinguishes it from the others. */
function append(count: number, log = "a"): void {
  void queue.append(appendTo(log, { count })).then((answer) => answered.push([count, answer]));
}

test("a log that has moved gets no more appends, until as many others have moved as a client may have requests", async () => {
  const refuse = async (log: string): Promise<void> => {
    append(1, log);
    await node.fail(fails("moved"));
  };
  await refuse("a");
  for (let other = 1; other < sessionLimits.requests; other += 1) await refuse(`other-${other}`);
  append(2);
  await settled();
  expect([node.asked.at(-1), answered.at(-1)]).toEqual([[1], [2, fails("moved")]]);
  await refuse("one-more");
  append(3);
  expect(node.asked.at(-1)).toEqual([3]);
});

test("an append backs off while there is no leader, and goes on as soon as there is one", async () => {
  append(1);
  for (let ms = 0; ms < 8_000; ms += 50) {
    await node.fail(undone);
    await node.pass(50);
  }
  expect(node.asked).toHaveLength(13);
  node.leaderWaits.sawLeader(2);
  await settled();
  expect(node.asked).toHaveLength(14);
});

/** What is told from other answers by its number. */
const done = (index: number): OutcomeAnswer => ({
  kind: "outcome",
  outcome: {
    kind: "appended",
    start: toSeq(0),
    end: toSeq(1),
    tail: toSeq(1),
    timestamp: 0,
    term: 1,
    index: toIndex(index),
    duplicate: false,
    producerSeq: null,
    closed: false,
  },
});

describe("the appends to one log", () => {
  test("go in calls of at most 2 MiB, which leave room at the node for other tenants", async () => {
    for (let at = 0; at < 5; at += 1) void queue.append(appendTo("a", { count: 1, bytes: 1_000_000 }));
    await node.answer(done(1));
    await node.answer(done(2), done(3));
    await node.pass(1);
    expect(node.asked).toEqual([[1], [1, 1], [1, 1]]);
  });

  test("that come while others are in flight go together when those are answered", async () => {
    for (const count of [1, 2, 3]) append(count);
    expect(node.asked).toEqual([[1]]);
    await node.answer(done(1));
    append(4);
    expect(node.asked).toEqual([[1], [2, 3]]);
    await node.answer(done(2), done(3));
    await node.pass(1);
    expect(node.asked).toEqual([[1], [2, 3], [4]]);
    await node.answer(done(4));
    expect(answered).toEqual([1, 2, 3, 4].map((count) => [count, done(count)]));
    append(5);
    expect(node.asked.at(-1)).toEqual([5]);
  });

  test("wait a moment for others after several went together, because their client sends as many again", async () => {
    for (const count of [1, 2, 3]) append(count);
    await node.answer(done(1));
    await node.answer(done(2), done(3));
    for (const count of [4, 5]) append(count);
    expect(node.asked).toEqual([[1], [2, 3]]);
    await node.pass(1);
    expect(node.asked).toEqual([[1], [2, 3], [4, 5]]);
    await node.answer(done(4), done(5));
    append(6);
    await node.pass(1);
    await node.answer(done(6));
    append(7);
    expect(node.asked.slice(3)).toEqual([[6], [7]]);
  });

  test("that were not sent when their client went are never sent", async () => {
    for (const count of [1, 2]) append(count);
    queue.end();
    await node.answer(undone);
    append(3);
    await settled();
    expect(node.asked).toEqual([[1]]);
    expect(answered).toEqual([1, 2, 3].map((count) => [count, undone]));
  });

  test("say when the first of them came", async () => {
    append(1);
    const beganAt = node.now();
    append(2);
    await node.pass(5);
    append(3);
    await node.answer(done(1));
    expect(node.beganAt).toEqual([beganAt, beganAt]);
  });

  test("do not wait for those to other logs", () => {
    append(1);
    append(2, "b");
    expect(node.asked).toEqual([[1], [2]]);
  });

  test("that did not happen are asked for anew, as long as none after them may have", async () => {
    append(9);
    for (const count of [1, 2, 3, 4]) append(count);
    await node.answer(done(9));
    await node.answer(undone, done(2), undone, undone);
    expect(answered).toEqual([
      [9, done(9)],
      [1, undone],
      [2, done(2)],
    ]);
    append(5);
    await node.pass(50);
    expect(node.asked.at(-1)).toEqual([3, 4]);
    await node.answer(undone, unknown);
    expect(answered.slice(3)).toEqual([
      [3, undone],
      [4, unknown],
    ]);
    await node.pass(1);
    expect(node.asked.at(-1)).toEqual([5]);
  });

  test("that found no leader are asked for anew, though one after them was refused", async () => {
    append(9);
    for (const count of [1, 2, 3]) append(count);
    await node.answer(done(9));
    await node.answer(undone, busy, undone);
    expect(answered).toEqual([
      [9, done(9)],
      [2, busy],
    ]);
    await node.pass(50);
    expect(node.asked.at(-1)).toEqual([1, 3]);
    await node.answer(done(1), busy);
    expect(answered.slice(2)).toEqual([
      [1, done(1)],
      [3, busy],
    ]);
  });

  test("that were decided without one before them, which found no leader, are asked for anew with it", async () => {
    append(9);
    for (const count of [1, 2, 3, 4]) append(count);
    await node.answer(done(9));
    await node.answer(refused, undone, refused, busy);
    expect(answered.slice(1)).toEqual([
      [1, refused],
      [4, busy],
    ]);
    await node.pass(50);
    expect(node.asked.at(-1)).toEqual([2, 3]);
    await node.answer(done(2), done(3));
    expect(answered.slice(3)).toEqual([
      [2, done(2)],
      [3, done(3)],
    ]);
  });

  test("are all told when nothing came of their request", async () => {
    append(1);
    append(2);
    append(3);
    await node.fail(busy);
    await node.fail(unknown);
    expect(answered).toEqual([
      [1, busy],
      [2, unknown],
      [3, unknown],
    ]);
  });

  test("are abandoned where no leader is found in time", async () => {
    append(1);
    await node.fail(undone);
    await node.pass(10_000);
    expect(answered).toEqual([]);
    await node.fail(undone);
    expect(answered).toEqual([[1, undone]]);
    expect(node.asked).toEqual([[1], [1]]);
  });

  test("fail where their node throws, and those that come later are asked for", async () => {
    append(1);
    const failed = expect(queue.append(appendTo("a", { count: 2 }))).rejects.toThrow("the node has stopped");
    await node.answer(done(1));
    await node.throw(new Error("the node has stopped"));
    await failed;
    append(3);
    expect(node.asked).toEqual([[1], [2], [3]]);
  });
});

describe("while the leader is far away", () => {
  async function threeCalls(): Promise<void> {
    for (const count of [1, 2, 3]) {
      append(count);
      await node.pass(10);
    }
    expect(node.asked).toEqual([[1], [2], [3]]);
  }

  test("calls don't wait for each other, and each names the one before it", async () => {
    await threeCalls();
    const [first, second] = node.requests;
    expect(node.requests.map(({ after }) => after)).toEqual([undefined, first?.id, second?.id]);
  });

  test("at most eight calls are in flight", async () => {
    for (let count = 1; count <= 10; count += 1) {
      append(count);
      await node.pass(10);
    }
    expect(node.asked).toHaveLength(8);
    await node.answer(done(1));
    await node.pass(1);
    expect(node.asked.slice(8)).toEqual([[9, 10]]);
  });

  test("calls that came too early are sent again together, before any new append", async () => {
    await threeCalls();
    await node.answer(done(1));
    await node.fail(fails("out-of-order"));
    append(4);
    await node.pass(10);
    await node.fail(fails("out-of-order"));
    expect(node.asked.slice(3)).toEqual([[2, 3]]);
    expect(node.requests.at(-1)?.after).toBeUndefined();
  });

  test("no call is sent again if a later one may have happened", async () => {
    await threeCalls();
    for (const answer of [undone, undone, unknown]) await node.fail(answer);
    await node.pass(100);
    expect([node.asked.length, answered.length]).toEqual([3, 3]);
  });
});
