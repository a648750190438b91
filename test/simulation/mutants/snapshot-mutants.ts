import { foundBy, type Mutant, type TestedMutant } from "./mutant.ts";

const receiver = "src/raft/snapshot-receiver.ts";
const sender = "src/raft/snapshot-sender.ts";
const pins = "src/store/pins.ts";
const raftStore = "src/store/raft-store.ts";

/** Faults that break rules 1 to 5 of decision 50. The simulation of snapshots must find them. */
export const snapshotMutants: readonly Mutant[] = [
  {
    name: "snapshot, rule 1: a receiver acknowledges the base at its first chunk",
    file: "src/raft/receive.ts",
    original: "if (state.incomingSnapshot === null) accept(",
    fault: "if (true) accept(",
  },
  {
    name: "snapshot, rule 1: a receiver campaigns during the scan",
    file: "src/raft/state.ts",
    original: "incomingSnapshot !== null || lastIndex <",
    fault: "lastIndex <",
  },
  {
    name: "snapshot, rule 1: a receiver campaigns before the consistent index",
    file: "src/raft/state.ts",
    original: " || lastIndex < snapshot.consistentIndex",
    fault: "",
  },
  {
    name: "snapshot, rule 2: a node that has compacted the base takes the snapshot",
    file: receiver,
    original: "index > state.snapshot.index && ",
    fault: "",
  },
  {
    name: "snapshot, rule 2: a new leader waits for its no-op before it scans",
    file: sender,
    original: "state.commitIndex, baseIndex, state",
    fault: "state.commitIndex, state",
  },
  {
    name: "snapshot, rule 3: a chunk is stored out of turn",
    file: receiver,
    original: "chunk.start !== incoming.next",
    fault: "false",
  },
  {
    name: "snapshot, rule 3: half a map goes on by AppendEntries",
    file: "src/raft/receive.ts",
    original: "if (state.incomingSnapshot === null) onAppendEntries(",
    fault: "if (Boolean(1)) onAppendEntries(",
  },
  {
    name: "snapshot, rule 3: a restart forgets the snapshot",
    file: "src/raft/boot.ts",
    original: "    ...given,\n",
    fault: "    ...given,\n    incomingSnapshot: null,\n",
  },
  {
    name: "snapshot, rule 3: a chunk and its progress are two writes",
    file: raftStore,
    original: "this.#database.transactionSync(() => {",
    fault: "((write) => write())(() => {",
  },
  {
    name: "snapshot, rule 3: chunks mix with the old map",
    file: receiver,
    original: " && !state.map.isEmpty()",
    fault: " && false",
  },
  {
    name: "snapshot, rule 3: the old map's changes stay in memory",
    file: "src/store/ordered-map.ts",
    original: "    this.#checkpoint = null;\n    this.#recent = new Memtable(this.#deferred);\n",
    fault: "",
  },
  {
    name: "snapshot, rule 3: a damaged chunk is stored",
    file: "src/raft/messages.ts",
    original: "crc32c(data, crc32c(new TextEncoder().encode(fields)))",
    fault: "crc32c(data)",
  },
  {
    name: "snapshot, rule 3: the snapshot's configuration is not stored",
    file: raftStore,
    original: "configuration === null ? [] : [configuration]",
    fault: "[]",
  },
  {
    name: "snapshot, rule 4: the base is not committed",
    file: "src/raft/answers.ts",
    original: "beginSnapshot(state, progress, state.map.baseIndex(),",
    fault: "beginSnapshot(state, progress, state.lastIndex,",
  },
  {
    name: "snapshot, rule 4: the scan begins before the base is applied",
    file: sender,
    original: "Math.max(outgoing.baseIndex, state.snapshot.consistentIndex)",
    fault: "state.snapshot.consistentIndex",
  },
  {
    name: "snapshot, rule 4: a receiver is read before the consistent index",
    file: raftStore,
    original: " && this.#engine.appliedIndex >= consistentIndex",
    fault: "",
  },
  {
    name: "snapshot, rule 4: a receiver gives a backup before the consistent index",
    file: "src/node/backup.ts",
    original: "const { log, map, appliedIndex } = store;",
    fault: "const { log, appliedIndex } = store, map = store.baseMap ?? { scan: () => [] };",
  },
  {
    name: "snapshot, rule 4: a backup goes on although its source has dropped the log",
    file: "src/node/backup.ts",
    original: "source.compactedIndex <= from.index && ",
    fault: "",
  },
  {
    name: "snapshot, rule 4: a backup that begins again keeps its old keys",
    file: "src/node/backup.ts",
    original: "if (isCopyStart(from)) this.#changes.push",
    fault: "if (false) this.#changes.push",
  },
  {
    name: "snapshot, rule 5: a snapshot does not pin the log",
    file: pins,
    original: "Math.min(snapshot, ",
    fault: "Math.min(",
  },
  {
    name: "snapshot, rule 5: a pin has no limit on bytes",
    file: pins,
    original: "this.#lacksRoomFor(this.copyBytes(state))",
    fault: "false",
  },
  {
    name: "snapshot, rule 5: a member's pin never expires",
    file: sender,
    original: " && !hasStalled",
    fault: "",
  },
  {
    name: "snapshot, rule 5: a backup's pin never expires",
    file: pins,
    original: "now < expiresAt && ",
    fault: "",
  },
];

/** Those that the simulation seldom reaches, or that only make a snapshot slower. */
export const testedSnapshotMutants: readonly TestedMutant[] = [
  // This needs a snapshot after a short outage. In a long one, the node ends its long polls anyway.
  {
    name: "readers that wait hear nothing of what a snapshot brings",
    file: "src/node/reading/changes.ts",
    original: "return effects && [",
    fault: "return effects === null ? [] : [",
    tests: "test/unit/node/compaction.slow.test.ts",
    named: "not even one that waited",
  },
  ...foundBy("test/unit/store/snapshot.test.ts", [
    {
      name: "snapshot, rule 1: a receiver votes as an empty node",
      file: "src/raft/election.ts",
      original: "return lastTerm > state.lastTerm ||",
      fault: "return state.incomingSnapshot !== null || lastTerm > state.lastTerm ||",
      named: "votes with its old log",
    },
    {
      name: "snapshot, rule 2: a node that has the base in its log takes the snapshot",
      file: receiver,
      original: " && termAt(state, index) !== term",
      fault: "",
      named: "if its log has the base",
    },
    {
      name: "snapshot, rule 2: a node refuses the snapshot for another entry at the base",
      file: receiver,
      original: "termAt(state, index) !== term",
      fault: "index > state.lastIndex",
      named: "another entry at the base",
    },
    {
      name: "snapshot, rule 2: a leader waits for its no-op to commit its own consistent index",
      file: sender,
      original: "baseIndex, state.snapshot.consistentIndex));",
      fault: "baseIndex));",
      named: "applies its consistent index first",
    },
    {
      name: "snapshot, rule 3: a chunk of an earlier snapshot is stored",
      file: receiver,
      original: " || incoming.baseIndex !== base.index",
      fault: "",
      named: "earlier snapshot",
    },
    {
      name: "snapshot, rule 3: the old map is dropped in one step",
      file: "src/store/page-table.ts",
      original: "room -= dropped.bytes;",
      fault: "",
      named: "bounded steps",
    },
    {
      name: "snapshot, rule 4: a leader gives a snapshot before the consistent index",
      file: sender,
      original: "Math.max(outgoing.baseIndex, state.snapshot.consistentIndex)",
      fault: "outgoing.baseIndex",
      named: "applies its consistent index first",
    },
    {
      name: "snapshot, rule 5: a pin lasts through a sleep",
      file: sender,
      original: " && !isAbsent",
      fault: "",
      named: "before the shard sleeps",
    },
    {
      name: "snapshot, rule 5: a backup does not pin the log",
      file: pins,
      original: ", ...this.#backups.map(({ index }) => index)",
      fault: "",
      named: "gets further",
    },
    {
      name: "snapshot, rule 5: a backup's pin has no limit on bytes",
      file: pins,
      original: " && !isTooFarBehind(index)",
      fault: "",
      named: "that is full",
    },
    {
      name: "snapshot, rule 5: a lost chunk is not sent again",
      file: sender,
      original: "  else resendIfLost(state, progress, now);\n",
      fault: "",
      named: "repeats a lost chunk",
    },
    {
      name: "snapshot, rule 5: an answer renews an expired pin",
      file: sender,
      original: " && reported > stalledBase",
      fault: "",
      named: "stores nothing",
    },
    {
      name: "snapshot, rule 5: a pin ends with the scan",
      file: sender,
      original: " && nextIndex > state.commitIndex",
      fault: "",
      named: "outlasts the scan",
    },
    {
      name: "snapshot, rule 5: a pin expires while the member catches up",
      file: "src/raft/answers.ts",
      original: "progress.snapshot.advancedAt = now",
      fault: "void now",
      named: "outlasts the scan",
    },
    {
      name: "snapshot, rule 8: the old log is not vacuumed",
      file: "src/store/engine.ts",
      original: "    this.requestVacuum();\n",
      fault: "",
      named: "vacuums its old log",
    },
  ]),
  {
    name: "snapshot, rule 3: a doubled chunk is stored twice",
    file: receiver,
    original: "chunk.start !== incoming.next",
    fault: "chunk.start > incoming.next",
    tests: "test/simulation/explore/snapshots.slow.test.ts",
    named: "doubled",
  },
  {
    name: "snapshot, rule 4: the consistent index is that of the last chunk",
    file: receiver,
    original: "Math.max(incoming.consistentIndex, chunk.asOf)",
    fault: "chunk.asOf",
    tests: "test/simulation/explore/snapshots.slow.test.ts",
    named: "new leader",
  },
];
