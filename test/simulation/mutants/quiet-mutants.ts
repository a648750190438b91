import { foundBy, type TestedMutant } from "./mutant.ts";

/** Faults in the rules for a quiet shard with sick members (decision 73). */
export const quietMutants: readonly TestedMutant[] = [
  {
    name: "quiet shard: a pre-vote ends an absence",
    file: "src/raft/sleep.ts",
    original: ' || type === "PreVote"',
    fault: "",
    tests: "test/simulation/explore/explore.slow.test.ts",
    named: "absent member campaigns",
  },
  {
    name: "quiet shard: a higher term wakes nobody",
    file: "src/raft/election.ts",
    original: " || message.term > state.currentTerm + 1",
    fault: "",
    tests: "test/simulation/explore/explore.slow.test.ts",
    named: "absent member campaigns",
  },
  ...foundBy("test/unit/node/absent-member.slow.test.ts", [
    {
      name: "quiet shard: a slow peer cancels each attempt to sleep",
      file: "src/raft/sleep.ts",
      original: "if (leader.sleepRound !== null) return true;",
      fault: "",
      named: "writes take 2.5 s",
    },
    {
      name: "quiet shard: a node that can't write answers heartbeats",
      file: "src/node/loop/drive-loop.ts",
      original: "persistence.proveWritable();",
      fault: "",
      named: "writes fail",
    },
    {
      name: "quiet shard: a member that can't win keeps campaigning",
      file: "src/node/alarm-scheduler.ts",
      original: "contact.isBehind || ",
      fault: "",
      named: "round trips take 2.5 s",
    },
    {
      name: "quiet shard: a sleeper does not check on its leader",
      file: "src/node/failure-detector.ts",
      original: "if (leaderIn(answer) !== leader) enter(() => this.ping());",
      fault: "",
      named: "dead leader",
    },
  ]),
  ...foundBy("test/unit/worker/api/failing-writes.slow.test.ts", [
    {
      name: "quiet shard: the status overlooks a member without a leader",
      file: "src/worker/api/cluster/cluster-status.ts",
      original: "own.leader === null || ",
      fault: "",
      named: "stays down",
    },
    {
      name: "quiet shard: a failed wake is forgotten",
      file: "src/node/history.ts",
      original: "this.#awakeAt !== null || this.#hasEnded",
      fault: "false",
      named: "stays down",
    },
    {
      name: "quiet shard: each probe wakes a shard that has an absent member",
      file: "src/worker/api/cluster/cluster-status.ts",
      original: "!isCutOff && ",
      fault: "",
      named: "copes",
    },
  ]),
  {
    name: "quiet shard: heartbeats without entries keep a reader",
    file: "src/node/leader-contact.ts",
    original: "!this.#isBehind;",
    fault: "true;",
    tests: "test/simulation/cut-off-readers.slow.test.ts",
    named: "answers to the leader",
  },
  ...foundBy("test/simulation/stalled-readers.slow.test.ts", [
    {
      name: "quiet shard: a node takes its own stall for its leader's silence",
      file: "src/node/leader-contact.ts",
      original: "STALL_TIMEOUTS = 0.25",
      fault: "STALL_TIMEOUTS = Infinity",
      named: "a stall of all nodes",
    },
    {
      name: "quiet shard: a node counts as cut off after a fixed time",
      file: "src/node/leader-contact.ts",
      original: "raft.state.electionTimeoutMs",
      fault: "this.#deps.options.electionTimeoutMs",
      named: "all writes are slow",
    },
    {
      name: "quiet shard: each stall makes a node wait anew for its leader",
      file: "src/node/leader-contact.ts",
      original: " && this.#resumedAt <= (this.#waitingSince ?? now)",
      fault: "",
      named: "again and again",
    },
  ]),
];
