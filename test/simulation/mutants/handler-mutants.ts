import type { Mutant } from "./mutant.ts";

const outputs = "src/core/handlers/outputs.ts";
const results = "src/core/handlers/results.ts";

/** Known faults of handlers. The simulation of the whole path finds them, in its seeds with handlers. */
export const handlerMutants: readonly Mutant[] = [
  {
    name: "handlers: outputs go to another shard before their cursor is committed",
    file: "src/node/handlers/turn-context.ts",
    original: "while (this.deps.raft.state.commitIndex < index) yield;",
    fault: "",
  },
  {
    name: "handlers: an output without an answer counts as delivered",
    file: outputs,
    original: 'return { kind: "delayed", why: answer };',
    fault: 'return { kind: "stored" };',
  },
  {
    name: "handlers: outputs have no producer",
    file: outputs,
    original: "producer: producer && { ...producer, seq: 0 },",
    fault: "producer: null,",
  },
  {
    name: "handlers: a retried letter stays open",
    file: results,
    original: "letters: [[id, null]]",
    fault: "letters: []",
  },
  {
    name: "handlers: a new leader takes an outbox for delivered",
    file: "src/node/handlers/cursors.ts",
    original: "{ ...blankCursor, ...fields }",
    fault: "{ ...blankCursor, ...fields, outbox: null }",
  },
  {
    name: "handlers: a replay emits again",
    file: "src/node/handlers/turn.ts",
    original: "emits: replay?.emits ?? true,",
    fault: "emits: true,",
  },
  {
    name: "handlers: each leader makes other ids",
    file: "src/node/handlers/turn.ts",
    original: "secret: secretOf(source.control, source.incarnation),",
    fault: "secret: secretOf(source.control, source.incarnation) + turn.deps.raft.state.currentTerm,",
  },
  {
    name: "handlers: records are handled before they are committed",
    file: "src/node/handlers/turn.ts",
    original: "deps.replica.tail(incarnation.id, commitIndex)",
    fault: "deps.logs.tail(incarnation.id).seq",
    also: [
      {
        file: "src/node/handlers/turn.ts",
        original: "page(query, deps.raft.state.commitIndex)",
        fault: "page(query, deps.raft.state.lastIndex)",
      },
    ],
  },
  {
    name: "handlers: the progress forgets the logs that wait",
    file: "src/node/handlers/cursors.ts",
    original: "cursors.push([item.log, item.listing.fields]);",
    fault: "",
  },
  {
    name: "handlers: a follower sleeps through work that is due",
    file: "src/node/handlers/handlers.ts",
    original: "if (this.#isOverdue) this.#detector.ping();",
    fault: "",
  },
  {
    name: "handlers: trimmed records get no letter",
    file: results,
    original: "cursor.position < earliest ? [] : [opening(letter)]",
    fault: "[]",
  },
  {
    name: "handlers: an attempt that throws keeps its outputs",
    file: "src/runner/job.ts",
    original: "call.isOver = true;",
    fault: "call.isOver = true; if (thrown !== null) this.#outputs.addAll(call.emitted);",
  },
];
