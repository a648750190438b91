import type { Mutant } from "./mutant.ts";

/** A known fault that only the simulation of splits can find. */
export interface SplitMutant extends Mutant {
  /** A seed that has found it. The search begins there. */
  readonly seed: number;
  /** Set if only a plan with relays can find it. */
  readonly needsRelays?: true;
}

const bootstrapping = "src/node/splits/bootstrapping.ts";
const splits = "src/node/known-splits.ts";
const splitter = "src/node/splits/splitter.ts";

export const splitMutants: readonly SplitMutant[] = [
  {
    name: "hedging: both copies of an append are stored",
    file: "src/node/serving/serve.ts",
    original: "deps.recent.isFirstCopy(id, pending, awaitCommit)",
    fault: "true",
    seed: 5,
  },
  {
    name: "transaction: a message ends inside it",
    file: "src/core/raft/replicate.ts",
    original: "while (endsInTransaction(state, entries)) {",
    fault: "while (false) {",
    seed: 127,
  },
  {
    name: "split: pulled rows may be uncommitted",
    file: "src/node/reading/replica.ts",
    original: "this.#deps.splits.pulled(query, upTo)",
    fault: "this.#deps.splits.pulled(query, this.#deps.raft.state.lastIndex)",
    seed: 155,
  },
  {
    name: "split: the leader checks its slots by committed entries only",
    file: splits,
    original: "steps.split <= index",
    fault: "steps.split <= Math.min(index, this.#raft.state.commitIndex)",
    seed: 78,
  },
  {
    name: "split: a read's slot is checked only when the read arrives",
    file: "src/node/serving/serve-query.ts",
    original: "deps.splits.hasMoved(request, index)",
    fault: "false",
    seed: 267,
  },
  {
    name: "split: the rows are released once most new nodes are initialized",
    file: splitter,
    original: "targets.every((target) => this.#isBootstrapped(target))",
    fault: 'targets.filter(({ answer }) => answer?.state === "initialized").length > targets.length / 2',
    seed: 2,
  },
  {
    name: "split: the sweeper ends logs that have moved",
    file: "src/node/propose.ts",
    original: 'if (isMoved) return "moved";',
    fault: "",
    seed: 34,
  },
  {
    name: "split: a fork's rows are filtered by the slot of its own name",
    file: splits,
    original: "hasSlot(slots, slotOfLog(incarnation))",
    fault: "hasSlot(slots, slotOf(incarnation.name))",
    seed: 137,
  },
  {
    name: "split: a message of its shard starts an uninitialized node",
    file: "src/node/node.ts",
    original: "this.#boot === null || this.#bootstrapping !== null",
    fault: "this.#boot === null",
    seed: 20,
  },
  {
    name: "split: a new node's snapshot index is its last entry",
    file: bootstrapping,
    original: "storage.start()",
    fault: "(storage.write(snapshotTo(index, [], term)), storage.start())",
    seed: 2,
  },
  {
    name: "split: the old shard compacts before the release",
    file: "src/node/tasks/compaction.ts",
    original: "this.#deps.splits.openAt(commitIndex)?.steps.split ?? commitIndex",
    fault: "commitIndex",
    seed: 2,
  },
  {
    name: "split: the pull drops the states of the other half",
    file: splits,
    original: "logged !== null",
    fault: "logged !== null && moves(logged.kind === 'create' ? row.index : logged.log)",
    seed: 2,
  },
  {
    name: "split: the reclaimer sweeps the slots of other shards",
    file: "src/node/archive/reclaimer.ts",
    original: "isObsolete(name, view, moment, known, slots)",
    fault: "isObsolete(name, view, moment, known)",
    seed: 18,
  },
  {
    name: "split: waiting reads are not woken",
    file: "src/node/reading/changes.ts",
    original: "splits.changeIn(after, upTo)",
    fault: "false",
    seed: 130,
  },
  {
    name: "split: a plain log away from its name does not store its slot",
    file: "src/core/log/decide.ts",
    original: "slotToStore(command.name, scope)",
    fault: "{}",
    seed: 74,
  },
  {
    name: "split: the step is written before all members hold the plan",
    file: splitter,
    original: "matchIndex >= needed",
    fault: "true",
    seed: 349,
  },
  {
    name: "split: answers lack the split points",
    file: "src/node/serving/admission.ts",
    original: "{ splitPoints: splits.splitPoints, ...given }",
    fault: "given",
    seed: 2,
  },
  {
    name: "split: a log of another shard can be forked",
    file: "src/core/log/decide.ts",
    original: "source === null || !holds(scope.slots, source)",
    fault: "source === null",
    seed: 64,
  },
  {
    name: "split: lists have the logs of the other half",
    file: "src/node/reading/queries.ts",
    original: "({ incarnation }) => holds(slots, incarnation)",
    fault: "() => true",
    seed: 2,
  },
  {
    name: "split: a leader forgets that it got half of a snapshot",
    file: "src/core/raft/snapshot.ts",
    original: "Math.max(snapshot.index, snapshot.readableIndex)",
    fault: "snapshot.index",
    seed: 1017,
    needsRelays: true,
  },
  {
    name: "decay: the checksum of an entry is not checked",
    file: "src/node/storage/sqlite-entries.ts",
    original: "if (!isIntact(entry)) throw damagedRow(index);",
    fault: "",
    seed: 119,
  },
  {
    name: "decay: the checksum of a header is not checked",
    file: "src/node/storage/sqlite-header.ts",
    original: 'checksumOf(row, row[length] as Header["state"]) === row[length + 1]',
    fault: "length > 0",
    seed: 107,
  },
  {
    name: "decay: nobody is replaced",
    file: "src/node/task-list.ts",
    original: "new Replacer(deps),",
    fault: "",
    seed: 3,
  },
  {
    name: "decay: a silent member is replaced",
    file: "src/core/raft/answers.ts",
    original: "  progress.isSilent = true;\n",
    fault: '  progress.isSilent = true;\n  progress.fault ??= "storage-lost";\n',
    seed: 1,
  },
  {
    name: "decay: the new node is in the leader's region",
    file: "src/node/tasks/replacer.ts",
    original: 'configuration.regions[due.member] ?? ""',
    fault: "identity.region",
    seed: 3,
  },
  {
    name: "state machine: a new shard knows nothing of the logs that stay",
    file: "src/node/state-machine/split.ts",
    original: "isMoving || describesLog(key, log)",
    fault: "isMoving",
    seed: 1,
  },
];
