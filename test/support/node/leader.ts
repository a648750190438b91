import { expect } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import type { PageQuery, QueryRequest, Request } from "../../../src/protocol/transport/requests.ts";
import { NEWEST_FORMAT } from "../../../src/raft/format.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { SoloNode, type SoloSetup } from "../../simulation/scripted/solo-node.ts";
import { testOptions as plainOptions } from "../../simulation/scripted/world.ts";
import { appendTo } from "./database/fixture.ts";

export { plainOptions as options };
export const create: Request = { kind: "command", command: createCommand("a") };
export const append = (bytes = 4): Request => ({ kind: "command", command: appendTo("a", { bytes }) });

/** An append of one record by a producer: sent twice, it is the same. */
export const once: Request = {
  kind: "command",
  command: appendTo("a", { producer: { id: "p", epoch: 0, seq: 0 } }),
};

export function page(from: PageQuery["from"], waitMs = 0): QueryRequest {
  const query = {
    kind: "page",
    name: "a",
    from,
    until: null,
    recordsMax: 10,
    bytesMax: 10_000,
    waitMs,
  } as const;
  return { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) };
}

/** A `SoloNode` that has won the first election. */
export class Leader extends SoloNode {
  constructor(setup: Omit<SoloSetup, "id"> = {}) {
    super(setup);
    this.lead(1);
  }

  /** Its election timeout passes, and node 2 votes for it in `term`. */
  lead(term: number): void {
    this.fireAlarm(1_000);
    this.hear({ type: "PreVoteResponse", from: 2, to: 1, term, granted: true });
    this.flush();
    this.hear({ type: "RequestVoteResponse", from: 2, to: 1, term, granted: true });
    this.flush();
    expect(this.node.status()?.role).toBe("leader");
  }

  /** Like `send`, but returns what cancels the request. */
  request(request: Request): () => void {
    return this.node.request(request, 100_000, true, () => {});
  }

  /**
   * Node 2 holds everything, and confirms the reads up to `round`. Node 3 confirms them too, and holds
   * nothing.
   */
  acknowledge(round = 0, hasReaders = false, storageBytes = 0): void {
    const { lastIndex = 0, currentTerm: term = 0 } = this.node.status() ?? {};
    const matchIndex = toIndex(lastIndex);
    const said = { round, matchIndex, asleep: false, hasReaders, storageBytes, format: NEWEST_FORMAT };
    const nothing = { ...said, matchIndex: toIndex(0), hasReaders: false };
    if (round > 0) this.hear({ type: "AppendEntriesAccepted", from: 3, to: 1, term, ...nothing });
    this.hear({ type: "AppendEntriesAccepted", from: 2, to: 1, term, ...said });
  }
}
