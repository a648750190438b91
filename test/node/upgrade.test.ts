import { describe, expect, it, vi } from "vitest";
import type { LogEntry } from "../../src/core/log/types.ts";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../../src/core/raft/format.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import type { Request } from "../../src/protocol/transport/requests.ts";
import { append, create, Leader } from "./leader.ts";

// The program of these tests is a later one, whose deletions need a second format.
vi.mock("../../src/core/raft/format.ts", () => ({ FIRST_FORMAT: 1, NEWEST_FORMAT: 2 }));
vi.mock("../../src/core/log/format-of.ts", () => ({
  formatOf: ({ kind }: LogEntry) => (kind === "delete" ? 2 : 1),
}));

const deletion: Request = { kind: "command", command: { kind: "delete", name: "a" } };

/** Node 3 holds everything too. */
function hearThird(leader: Leader, format: number): void {
  const { lastIndex = 0, currentTerm: term = 0 } = leader.node.status() ?? {};
  const said = { round: 0, matchIndex: toIndex(lastIndex), asleep: false, hasReaders: false };
  leader.hear({ type: "AppendEntriesAccepted", from: 3, to: 1, term, ...said, storageBytes: 0, format });
}

describe("while a node knows only the first format,", () => {
  it("a command that needs the second is refused, and taken once the node knows it", () => {
    const leader = new Leader({ voters: 3 });
    leader.ask(create);
    leader.acknowledge();
    hearThird(leader, FIRST_FORMAT);
    const before = leader.node.status()?.lastIndex;
    const refused = { kind: "failure", reason: "upgrade-in-progress" };
    expect(leader.send(deletion)).toMatchObject([refused]);
    expect(leader.node.status()?.lastIndex).toBe(before);

    hearThird(leader, NEWEST_FORMAT);
    const deleted = leader.send(deletion);
    leader.flush();
    leader.acknowledge();
    expect(deleted).toMatchObject([{ kind: "outcome", outcome: { kind: "deleted" } }]);
    expect(leader.node.status()?.configuration.format).toBe(NEWEST_FORMAT);
  });

  it("all that it knows goes on", () => {
    const leader = new Leader({ voters: 3 });
    leader.acknowledge();
    hearThird(leader, FIRST_FORMAT);
    const answers = [create, append()].map((request) => leader.send(request));
    leader.flush();
    leader.acknowledge();
    leader.flush();
    leader.acknowledge();
    expect(answers).toMatchObject([[{ kind: "outcome" }], [{ kind: "outcome" }]]);
    expect(leader.node.status()?.configuration.format).toBe(FIRST_FORMAT);
  });
});
