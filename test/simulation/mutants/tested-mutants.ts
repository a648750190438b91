import type { Mutant } from "./mutant.ts";

/**
 * A known fault in code that the simulator does not run, or reaches only once in many thousand seeds. So
 * tests must find it.
 */
export interface TestedMutant extends Mutant {
  /** The file of these tests, and a part of their names. */
  readonly tests: string;
  readonly named: string;
}

export const testedMutants: readonly TestedMutant[] = [
  {
    name: "follower commit: the leader's reads don't cover it",
    file: "src/core/raft/follower-commit.ts",
    original: "  leader.delegatedIndex = durableIndex;\n",
    fault: "",
    tests: "test/core/raft/follower-commit.test.ts",
    named: "reads cover",
  },
  {
    name: "follower commit: an entry from before a read confirms that read",
    file: "src/node/serving/serve.ts",
    original: "toIndex(lastIndex + 1)",
    fault: "lastIndex",
    tests: "test/node/writing-reads.test.ts",
    named: "old instance",
  },
  {
    name: "follower commit: in a joint configuration",
    file: "src/core/raft/follower-commit.ts",
    original: "return isStable && ",
    fault: "return ",
    tests: "test/core/raft/follower-commit.test.ts",
    named: "joint",
  },
  {
    name: "follower commit: of an older term's entry",
    file: "src/core/raft/follower-commit.ts",
    original: "  if (position.lastTerm !== state.currentTerm) return state.commitIndex;\n",
    fault: "",
    tests: "test/core/raft/follower-commit.test.ts",
    named: "older term",
  },
  {
    name: "early election: any pre-vote makes a voter forget its leader",
    file: "src/core/raft/election.ts",
    original: "message.from === state.leader && ",
    fault: "",
    tests: "test/node/failure-detector.test.ts",
    named: "deposes nobody",
  },
  {
    name: "hedging: a new instance of the leader accepts an old window",
    file: "src/node/serving/serve.ts",
    original: "deps.recent.accepts(window)",
    fault: "true",
    tests: "test/simulation/splits/regions.test.ts",
    named: "a hedged append",
  },
  {
    name: "a session's call overtakes the one before it",
    file: "src/node/serving/serve.ts",
    original: "if (after !== undefined) {",
    fault: "if (after === null) {",
    tests: "test/node/recent-requests.test.ts",
    named: "session",
  },
  {
    name: "split: the old leader calls no added member",
    file: "src/node/splits/splitter.ts",
    original: "of this.#toCall(split)",
    fault: "of this.#targets",
    tests: "test/routing/lost-nodes.test.ts",
    named: "only an added node knows",
  },
  {
    name: "a late call sets up a member again that has lost its storage",
    file: "src/node/node.ts",
    original: "nonce !== this.#nonce",
    fault: "nonce === undefined",
    tests: "test/node/replacement.test.ts",
    named: "a late call",
  },
  {
    name: "half of a snapshot says which segments are obsolete",
    file: "src/node/archive/reclaimer.ts",
    original: "snapshot.index, snapshot.readableIndex",
    fault: "snapshot.index",
    tests: "test/routing/half-snapshot.test.ts",
    named: "segments",
  },
  {
    name: "a sleeping leader does not hear that it was removed",
    file: "src/core/raft/election.ts",
    original: 'if (state.role.name === "leader" && state.sleepState === null) return;',
    fault: 'if (state.role.name === "leader") return;',
    tests: "test/core/raft/sleep.test.ts",
    named: "removed in its sleep",
  },
  {
    name: "a node forgets that it was removed",
    file: "src/core/raft/boot.ts",
    original: "isRemoved: hardState.isRemoved === true,",
    fault: "isRemoved: false,",
    tests: "test/core/raft/membership.test.ts",
    named: "its removal for good",
  },
  {
    name: "a segment goes before all members know of the trim",
    file: "src/node/archive/reclaimer.ts",
    original: "Math.min(commitIndex, role.durableIndex, ...held)",
    fault: "Math.min(commitIndex, ...held.slice(0, 0))",
    tests: "test/node/archive.test.ts",
    named: "while a member was absent",
  },
  {
    name: "split: a node forgets that it is abandoned",
    file: "src/node/splits/bootstrapping.ts",
    original: "this.#removeRows(hardState)",
    fault: "this.#removeRows(null)",
    tests: "test/node/split-ends.test.ts",
    named: "are abandoned for good",
  },
  {
    name: "split: a tombstone takes part in consensus",
    file: "src/node/node.ts",
    original: "stored && isTombstone(stored.identity) ? asRemoved(stored) : stored",
    fault: "stored",
    tests: "test/routing/lost-nodes.test.ts",
    named: "makes no majority",
  },
];
