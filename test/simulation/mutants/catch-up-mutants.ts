import { foundBy, type TestedMutant } from "./mutant.ts";

const sender = "src/raft/snapshot-sender.ts";
const pins = "src/store/pins.ts";
const throttle = "src/node/requests/write-throttle.ts";

const bursts = "test/unit/raft/bursts.test.ts";

/** Known faults in the bursts, pins and limits of decision 54. */
export const catchUpMutants: readonly TestedMutant[] = [
  ...foundBy("test/unit/node/catching-up.slow.test.ts", [
    {
      name: "catch-up: one chunk is in flight",
      file: sender,
      original: "nextBurstSize(count, state.options)",
      fault: "1",
      named: "of a snapshot",
    },
    {
      name: "catch-up: only the leader has the pin",
      file: "src/raft/receive.ts",
      original: "(message.pinnedIndex ?? null)",
      fault: "null",
      named: "node 2 leads next",
    },
    {
      name: "catch-up: a restart forgets the pin",
      file: "src/store/raft-store.ts",
      original: "pinnedIndex: pins.snapshot",
      fault: "pinnedIndex: null",
      named: "node 1 leads next",
    },
    {
      name: "catch-up: a new leader drops the pin",
      file: "src/raft/leader.ts",
      original: "  inheritPin(state, role, now);\n",
      fault: "",
      named: "node 2 leads next",
    },
    {
      name: "catch-up: the log is not kept for a receiver that is down",
      file: sender,
      original: "  progress.lastBase = baseIndex;\n",
      fault: "",
      named: "down for a minute",
    },
  ]),
  {
    name: "catch-up: a chunk that overtakes another is stored",
    file: "src/raft/snapshot-receiver.ts",
    original: "chunk.start !== incoming.next",
    fault: "chunk.start < incoming.next",
    tests: "test/simulation/explore/snapshots.slow.test.ts",
    named: "the map changes",
  },
  ...foundBy("test/unit/store/snapshot.test.ts", [
    {
      name: "catch-up: a burst of chunks stays large after a loss",
      file: sender,
      original: "  snapshot.burst = 1;\n",
      fault: "",
      named: "repeats a lost chunk",
    },
    {
      name: "catch-up: a follower that is cut off keeps the pin",
      file: pins,
      original: " && now - this.#ledAt < this.#idleMsMax",
      fault: "",
      named: "hears no leader",
    },
    {
      name: "catch-up: a late message pins the log of a sleeping node",
      file: "src/raft/receive.ts",
      original: "state.pinnedIndex = state.sleepState === null",
      fault: "state.pinnedIndex = true",
      named: "late message",
    },
    {
      name: "catch-up: a restart forgets a backup's pin",
      file: pins,
      original: "if (backup === null) return;",
      fault: "return;",
      named: "survives restarts",
    },
    {
      name: "catch-up: restarts renew an abandoned pin",
      file: pins,
      original: "!isRestored && index <",
      fault: "index <",
      named: "survives restarts",
    },
  ]),
  {
    name: "catch-up: bursts of entries overlap",
    file: "src/raft/replicate.ts",
    original: "inflight.length === 0",
    fault: "inflight.length < state.options.inflightMax",
    tests: bursts,
    named: "one at a time",
  },
  {
    name: "catch-up: an early heartbeat repeats a burst",
    file: "src/raft/answers.ts",
    original: "progress.backlog !== null &&",
    fault: "false &&",
    tests: bursts,
    named: "overtakes",
  },
  {
    name: "catch-up: compaction outdates every probe",
    file: "src/raft/answers.ts",
    original: " && !isCompactedSince",
    fault: "",
    tests: "test/unit/raft/snapshot.test.ts",
    named: "during each probe",
  },
  ...foundBy("test/unit/node/writes-during-copies.slow.test.ts", [
    {
      name: "catch-up: writers fill the room at full speed",
      file: throttle,
      original: "pinnedBytes === 0",
      fault: "true",
      named: "slowed down",
    },
    {
      name: "catch-up: a write overtakes those that wait",
      file: throttle,
      original: " && !this.#queues.has(tenant)",
      fault: "",
      named: "overtake",
    },
    {
      name: "catch-up: writers outrun a follower's backup",
      file: throttle,
      original: "rate = Math.min(rate, reported)",
      fault: "void reported",
      named: "from node 2",
    },
    {
      name: "catch-up: a full pin is reported as a full disk",
      file: "src/node/tasks/storage-limit.ts",
      original: '? "waits-for-copy"',
      fault: '? "storage-full"',
      named: "for that reason",
    },
  ]),
];
