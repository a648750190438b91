import { beforeEach, describe, expect, it } from "vitest";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { create, once, page } from "../../support/node/leader.ts";

const first = { kind: "outcome", outcome: { kind: "appended", start: 0, end: 1, duplicate: false } };
const again = { kind: "outcome", outcome: { kind: "appended", start: 0, end: 1, duplicate: true } };

let cluster: ScriptedCluster;

/** Node 1 leads, and all know that the log "a" is there. */
beforeEach(() => {
  cluster = new ScriptedCluster({ manual: true });
  cluster.elect(1);
  cluster.ask(1, create);
  cluster.heartbeat(1);
});

/** The producer asks the new leader once more. */
function retry(id: number): Answer | undefined {
  const answers = cluster.send(id, once);
  cluster.deliver();
  return answers[0];
}

function expectOneRecord(id: number): void {
  const answers = cluster.send(id, page({ at: "earliest" }));
  cluster.deliver();
  // A follower may have to hear what is committed first.
  if (answers.length === 0) cluster.heartbeat(cluster.leader() ?? id);
  expect(answers[0]).toMatchObject({
    kind: "result",
    result: { from: 0, next: 1, tail: 1, complete: true },
  });
}

describe("of the seven moments at which a leader can die, when it dies", () => {
  it("(1) before the request reaches it, a retry appends the record, once", () => {
    cluster.stop(1);
    cluster.elect(2);
    expect(retry(2)).toMatchObject(first);
    expectOneRecord(2);
  });

  it("(2) with the entry on itself alone, the entry is lost with it, unanswered, and a retry appends it, once", () => {
    const answers = cluster.send(1, once);
    cluster.stop(1);
    cluster.elect(2);
    expect(answers).toEqual([]);
    expect(retry(2)).toMatchObject(first);
    cluster.restart(1);
    cluster.heartbeat(2);
    cluster.heartbeat(2);
    expectOneRecord(1);
  });

  it("(3) with the entry on all followers and no answer back, a retry finds it where it is", () => {
    const answers = cluster.send(1, once);
    cluster.deliver((_, to) => to !== "main/1");
    cluster.stop(1);
    cluster.elect(2);
    expect(answers).toEqual([]);
    expect(retry(2)).toMatchObject(again);
    expectOneRecord(2);
  });

  it("(4) with the entry on a majority, only a node that has it is elected, and a retry finds it in its place", () => {
    const answers = cluster.send(1, once);
    cluster.deliver((_, to) => to === "main/2");
    cluster.stop(1);
    // Node 2 answers node 3, but does not get to campaign itself yet.
    cluster.elect(3, (from, _, [message]) => from !== "main/2" || message?.type !== "PreVote");
    expect(cluster.leader()).toBeNull();
    cluster.elect(2);
    expect(cluster.leader()).toBe(2);
    expect(answers).toEqual([]);
    expect(retry(2)).toMatchObject(again);
    expectOneRecord(3);
  });

  it("(5) with the entry committed and its followers not told, what was acknowledged is there", () => {
    const answers = cluster.send(1, once);
    cluster.deliver();
    expect(answers).toMatchObject([first]);
    for (const id of [2, 3])
      expect(cluster.node(id).status()).toMatchObject({ commitIndex: 2, lastIndex: 3 });
    cluster.stop(1);
    cluster.elect(3);
    expectOneRecord(3);
    expect(retry(3)).toMatchObject(again);
    expectOneRecord(2);
  });

  it("(6) with the entry committed everywhere and its answer lost, a retry gets the positions of the first time", () => {
    cluster.ask(1, once);
    cluster.heartbeat(1);
    cluster.stop(1);
    cluster.elect(2);
    expect(retry(2)).toMatchObject(again);
    expectOneRecord(2);
  });

  it("(7) by being cut off while the others elect another, its entry is abandoned, and never called a success", () => {
    const answers = cluster.send(1, once);
    const isAmongOthers = (from: string, to: string): boolean => from !== "main/1" && to !== "main/1";
    cluster.deliver(isAmongOthers);
    expect(cluster.node(1).status()).toMatchObject({ role: "leader", commitIndex: 2, lastIndex: 3 });
    cluster.elect(2, isAmongOthers);
    expect(answers).toEqual([]);
    cluster.heartbeat(2);
    cluster.heartbeat(2);
    expect(answers).toMatchObject([{ kind: "failure", reason: "superseded" }]);
    expect(retry(2)).toMatchObject(first);
    expectOneRecord(1);
  });
});

describe("a read that names an index", () => {
  const from = (minIndex: number) =>
    ({
      kind: "query",
      query: { kind: "describe", name: "a" },
      consistency: "local",
      minIndex: toIndex(minIndex),
    }) as const;

  it("sees it also at a follower that does not know yet that it is committed", () => {
    cluster.ask(1, once);
    expect(cluster.node(2).status()?.commitIndex).toBe(2);
    const answers = cluster.send(2, from(3));
    expect(answers).toEqual([]);
    cluster.deliver();
    expect(answers).toMatchObject([{ kind: "result", result: { tail: 1 }, index: 3 }]);
  });

  it.each([1, 2])("is linearizable, and does not wait at node %i, if the index does not exist", (node) => {
    cluster.ask(1, once);
    const answers = cluster.send(node, from(99_999));
    cluster.deliver();
    expect(answers).toMatchObject([{ kind: "result", result: { tail: 1 }, index: 3 }]);
  });
});
