import { hasForks, hasSegments, isLively, type Mutant } from "./mutant.ts";

const apply = "src/log/state-machine/apply.ts";
const frees = "src/log/state-machine/derived.ts";

/** Faults of the state machine that one shard shows. */
export const stateMachineMutants: readonly Mutant[] = [
  {
    name: "state machine: a trim frees what a fork reads",
    suits: hasForks,
    file: frees,
    original: "Math.min(gap.until, Number.MAX_SAFE_INTEGER)",
    fault: "Math.min(Math.max(gap.until, state.earliest), Number.MAX_SAFE_INTEGER)",
  },
  {
    name: "state machine: the end of a fork frees nothing of its source",
    suits: hasForks,
    file: frees,
    original: "if (wasNeeded >= state.start) break;",
    fault: "break;",
  },
  {
    name: "state machine: a new incarnation leaves the keys of the old one",
    suits: isLively,
    file: frees,
    original: "[keyRanges.log(replaces)]",
    fault: "[]",
  },
  {
    name: "state machine: archived batches stay",
    suits: hasSegments,
    file: apply,
    original: "deleteRange(schema.batches(log).upTo(until)),",
    fault: "",
  },
  {
    name: "state machine: a deleted log is still listed",
    suits: isLively,
    file: apply,
    original: "yield schema.existingNames().at(name).delete();",
    fault: "",
  },
  {
    name: "state machine: a deleted log keeps its metadata",
    suits: isLively,
    file: "src/log/state-machine/log-keys.ts",
    original: 'metadata: { deletion: "removes"',
    fault: 'metadata: { deletion: "keeps"',
  },
  {
    name: "state machine: a deleted log keeps its producers",
    suits: hasForks,
    file: "src/log/state-machine/log-keys.ts",
    original: 'producers: { deletion: "removes"',
    fault: 'producers: { deletion: "keeps"',
  },
  {
    name: "state machine: a fork that is over keeps its key",
    suits: hasForks,
    file: frees,
    original: "yield deleteRange(schema.forks(state.fork.source).at(id).range);",
    fault: "",
  },
  {
    name: "state machine: a segment that only a fork needed stays",
    suits: (plan) => hasSegments(plan) && hasForks(plan),
    file: frees,
    original: "keysIn(gap, incarnation, view)",
    fault: "keysIn(gap, incarnation, view).filter(({ from }) => incarnation.id === log || from < 's')",
  },
  {
    name: "state machine: only a producer's last batch is found",
    suits: isLively,
    file: "src/log/state-machine/producers.ts",
    original: "if (newer === null) return older;",
    fault: "return older;",
  },
  {
    name: "state machine: the leader's view loses an uncommitted entry",
    suits: isLively,
    file: "src/node/database/latest.ts",
    original: "=> index > appliedIndex",
    fault: "=> index > appliedIndex + 1",
  },
];
