import type { Mutant } from "./mutant.ts";

/** A known fault that only the simulation of splits can find. */
export interface SplitMutant extends Mutant {
  /** A seed that has found it. The search begins there. */
  readonly seed: number;
}

const pulls = "src/node/reading/pulls.ts";
const splits = "src/node/known-splits.ts";
const splitter = "src/node/splits/splitter.ts";

export const splitMutants: readonly SplitMutant[] = [
  {
    name: "hedging: both copies of an append are stored",
    file: "src/node/serving/serve.ts",
    original: "deps.recent.isFirstCopy(id, pending, awaitCommit)",
    fault: "true",
    seed: 3,
  },
  {
    name: "split: pulled entries may be uncommitted",
    file: pulls,
    original: "Math.min(storage.appliedIndex, steps.split)",
    fault: "Math.min(storage.store.log.lastIndex, steps.split)",
    seed: 1,
  },
  {
    name: "split: the leader checks its slots by committed entries only",
    file: splits,
    original: "steps.split <= index",
    fault: "steps.split <= Math.min(index, this.#raft.state.commitIndex)",
    seed: 20,
  },
  {
    name: "split: a read's slot is checked only when the read arrives",
    file: "src/node/serving/serve-query.ts",
    original: "deps.splits.hasMoved(request, index)",
    fault: "false",
    seed: 334,
  },
  {
    name: "split: the entries are released once one new node is initialized",
    file: splitter,
    original: "missing === 0",
    fault: "missing < this.#targets.length",
    seed: 13,
  },
  {
    name: "split: the sweeper ends logs that have moved",
    file: "src/node/propose.ts",
    original: 'if (isMoved) return "moved";',
    fault: "",
    seed: 20,
  },
  {
    name: "split: a fork's keys are filtered by the slot of its own name",
    file: "src/log/state-machine/split.ts",
    original: "holds(slots, incarnation)",
    fault: "holds(slots, { ...incarnation, state: { ...incarnation.state, fork: null } })",
    seed: 18,
  },
  {
    name: "split: a message of its shard starts an uninitialized node",
    file: "src/node/node.ts",
    original: "this.#boot === null || this.#bootstrapping !== null",
    fault: "this.#boot === null",
    seed: 6,
  },
  {
    name: "split: the old shard compacts before the release",
    file: splits,
    original: "this.openAt(appliedIndex)?.steps.planned ?? null",
    fault: "null",
    seed: 6,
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
    original: "splits.changeIn(after, storage.appliedIndex)",
    fault: "false",
    seed: 130,
  },
  {
    name: "split: a plain log away from its name does not store its slot",
    file: "src/log/decide.ts",
    original: "slotToStore(command.name, scope)",
    fault: "{}",
    seed: 74,
  },
  {
    name: "split: the step is written before all members hold the plan",
    file: splitter,
    original: "matchIndex >= needed",
    fault: "true",
    seed: 6,
  },
  {
    name: "split: answers lack the split points",
    file: "src/node/serving/admission.ts",
    original: "{ splitPoints: splits.splitPoints, ...answer }",
    fault: "answer",
    seed: 2,
  },
  {
    name: "split: a log of another shard can be forked",
    file: "src/log/decide.ts",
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
    name: "decay: the checksum of a row of the log is not checked",
    file: "src/store/row-header.ts",
    original: " && crc32c(data) === dataChecksum",
    fault: "",
    seed: 159,
  },
  {
    name: "decay: the checksums of pages and headers are not checked",
    file: "src/store/checksums.ts",
    original: " || viewOf(bytes).getUint32(0) !== crc32c(body)",
    fault: "",
    seed: 131,
  },
  {
    name: "split: a chunk has the keys of other logs on some members",
    file: pulls,
    original: "options.store.chunkBytes, isInherited)",
    fault: "options.store.chunkBytes, (key) => isInherited(key) || appliedIndex % 2 === 0)",
    seed: 2,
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
    file: "src/raft/answers.ts",
    original: "  progress.isSilent = true;\n",
    fault: '  progress.isSilent = true;\n  progress.fault ??= "storage-lost";\n',
    seed: 3,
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
    file: "src/log/state-machine/split.ts",
    original: "isMoving || describesLog(key, log)",
    fault: "isMoving",
    seed: 2,
  },
];
