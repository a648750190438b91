import { foundBy, type Mutant, type TestedMutant } from "./mutant.ts";

const pass = "src/worker/api/changes/pass.ts";
const client = "src/client/changes.ts";

/** Faults in following a prefix (decision 89), which the model of `../workloads/changes/` must find. */
export const changesMutants: readonly Mutant[] = [
  {
    name: "changes: a split's cleanup looks like deletions",
    file: "src/node/reading/changed-logs.ts",
    original: " && hasSlot(slots, usage.slot)",
    fault: "",
  },
  {
    name: "changes: a pass advances to where it ended",
    file: pass,
    original: "position?.began ?? upTo",
    fault: "upTo",
  },
  {
    name: "changes: the cursor of another cluster is taken",
    file: pass,
    original: "position.origin === 0 || position.origin === origin",
    fault: "true",
  },
  {
    name: "changes: a new incarnation is taken for the old one",
    file: client,
    original: "log.deleted || isReplaced",
    fault: "log.deleted",
  },
  {
    name: "changes: inline records are taken at any position",
    file: client,
    original: "this.#positionOf(name).from === positions.records",
    fault: "log.records.length > 0",
  },
];

/** Those that need a scene, or that only cost time. */
export const testedChangesMutants: readonly TestedMutant[] = [
  {
    name: "changes: the pass after an empty shard counts as the first",
    file: pass,
    original: "Math.max(began, 1)",
    fault: "began",
    tests: "test/unit/worker/api/changes/forgotten.test.ts",
    named: "an empty shard",
  },
  ...foundBy("test/unit/worker/api/changes/changes.test.ts", [
    {
      name: "changes: a new shard does not inherit its parent's position",
      file: pass,
      original: "positionAt(cursor, firstSlotOf(shard.name)) ?? {}",
      fault: "cursor.shards.find(({ slot }) => slot === firstSlotOf(shard.name)) ?? {}",
      named: "continues from the old one's position",
    },
    {
      name: "changes: a page ends at the highest name that a shard has reached",
      file: pass,
      original: "answers.flatMap(({ next }) => next ?? []);",
      fault: "answers.flatMap(({ next }) => next ?? []).sort().slice(-1);",
      named: "pass the logs of another",
    },
    {
      name: "changes: a step through the Raft log counts as all of it",
      file: "src/node/reading/changed-logs.ts",
      original: "entries.at(-1)?.index ?? storage.appliedIndex",
      fault: "storage.appliedIndex",
      named: "in steps",
    },
    {
      name: "changes: a lagging node answers",
      file: pass,
      original: "min_index: seen",
      fault: "min_index: 0",
      named: "lags behind",
    },
    {
      name: "changes: a stale parent and its new shard both count",
      file: pass,
      original: "answer.slots.from === (answers.at(-1)?.slots.until ?? 0)",
      fault: "true",
      named: "appear twice",
    },
    {
      name: "changes: a cursor outlives a forgotten deletion",
      file: pass,
      original: "< forgottenIndex)",
      fault: "< 0)",
      named: "is forgotten",
    },
    {
      name: "changes: a node that is cut off answers",
      file: "src/node/serving/serve-query.ts",
      original: 'query.kind === "changed-logs" && deps.contact.isCutOff',
      fault: "false",
      named: "knows that it is cut off",
    },
    {
      name: "changes: a quiet wait always ends at the same node",
      file: "src/worker/api/changes/wait.ts",
      original: "anyNode(ctx, earlier.node);",
      fault: "earlier.node;",
      named: "cut off in its sleep",
    },
    {
      name: "changes: a busy reader always asks the same node",
      file: pass,
      original: "ANY_NODE_SHARE = 1 / 8",
      fault: "ANY_NODE_SHARE = 0",
      named: "never has to wait",
    },
    {
      name: "changes: a read may come from another incarnation",
      file: client,
      original: "incarnation !== log.incarnation) return",
      fault: "incarnation === null) return",
      named: "is replaced",
    },
  ]),
];
