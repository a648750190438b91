import type { Mutant } from "./mutant.ts";

const delivery = "src/node/handlers/delivery.ts";
const results = "src/core/handlers/results.ts";

/** Known faults of handlers. The simulation of the whole path finds them, in its seeds with handlers. */
export const handlerMutants: readonly Mutant[] = [
  {
    name: "handlers: outputs go to another shard before their cursor is committed",
    file: delivery,
    original: "if (remote.length > 0) yield* turn.committed(turn.cursor.version);",
    fault: "",
  },
  {
    name: "handlers: an output without an answer counts as delivered",
    file: delivery,
    original: 'typeof answer === "string" ? answer :',
    fault: 'typeof answer === "string" ? null :',
  },
  {
    name: "handlers: outputs have no producer",
    file: results,
    original: "producer: { id, epoch: output.epoch, seq: 0 },",
    fault: "producer: null,",
  },
  {
    name: "handlers: a retried letter stays open",
    file: results,
    original: "outboxOf(result.outputs, [[id, null]], context)",
    fault: "outboxOf(result.outputs, [], context)",
  },
  {
    name: "handlers: a new leader takes an outbox for delivered",
    file: "src/node/handlers/turn.ts",
    original: "stored.outbox.index !== item.delivered",
    fault: "stored.outbox.retry !== null",
  },
  {
    name: "handlers: a replay emits again",
    file: "src/node/handlers/turn.ts",
    original: "emits: position >= cursor.emitsFrom,",
    fault: "emits: true,",
  },
  {
    name: "handlers: each leader makes other ids",
    file: "src/node/handlers/turn.ts",
    original: "secret: secretOf(source),",
    fault: "secret: secretOf(source) + turn.deps.raft.state.currentTerm,",
  },
  {
    name: "handlers: records are handled before they are committed",
    file: "src/node/handlers/turn-context.ts",
    original: "storage.view(raft.state.commitIndex)",
    fault: "storage.view(raft.state.lastIndex)",
    also: [
      {
        file: "src/node/handlers/turn.ts",
        original: "page(query, deps.raft.state.commitIndex)",
        fault: "page(query, deps.raft.state.lastIndex)",
      },
    ],
  },
  {
    name: "handlers: a checkpoint forgets the logs that wait",
    file: "src/node/handlers/discovery.ts",
    original: "pending: items.slice(0, pendingMax).map(({ log }) => log),",
    fault: "pending: [],",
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
    original: "outboxOf([], [opening(letter)], context)",
    fault: "null",
  },
  {
    name: "handlers: an attempt that throws keeps its outputs",
    file: "src/runner/runner.ts",
    original: "} catch (anything) {",
    fault: "} catch (anything) { run.outputs.addAll(emitted);",
  },
];
