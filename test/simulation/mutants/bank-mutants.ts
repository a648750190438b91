import { ending, feature, type HandlerMutant } from "./handler-mutants.ts";

/** Known faults of state, calls and timers. */
export const bankMutants: readonly HandlerMutant[] = [
  {
    name: "bank: a call is answered before its result is committed",
    file: "src/node/handlers/calls.ts",
    original: "if (index > deps.raft.state.commitIndex) return;",
    fault: "",
  },
  {
    name: "bank: a retried call is appended again",
    file: "src/worker/api/handlers/calls.ts",
    original: "producer: { id, epoch",
    fault: "producer: { id: crypto.randomUUID(), epoch",
  },
  {
    name: "bank: a call that throws keeps its state",
    file: "src/runner/job.ts",
    original: "call.isOver = true;",
    fault: "call.isOver = true; this.#state?.save(context.state);",
  },
  {
    name: "bank: older results are lost",
    file: "src/node/handlers/app-state.ts",
    original: "writeResults(store, log, appKeys.results(handler, last.seq), results);",
    fault: "",
  },
  {
    name: "bank: a replay applies a call that has failed",
    file: "src/node/handlers/turn.ts",
    original: 'if ("error" in result) omitted',
    fault: "if (false) omitted",
    needs: feature("replays of the bank"),
  },
  {
    name: "bank: a replay starts with the current state",
    file: "src/node/handlers/turn.ts",
    original: "stateOf(turn) : replay.state",
    fault: "stateOf(turn) : (replay.state ?? stateOf(turn))",
    needs: feature("replays of the bank"),
  },
  {
    name: "bank: a read of the state is not confirmed",
    file: "src/node/serving/serve-call.ts",
    original: "confirmLeadership(deps, raft.state.lastIndex, pending, () => pending.answer(answer));",
    fault: "pending.answer(answer);",
  },
  {
    name: "bank: a timer fires early",
    file: "src/node/handlers/timers.ts",
    original: "timeIn(due) <= now",
    fault: "timeIn(due) <= now + 200",
  },
  {
    name: "bank: a timer for another shard has no producer",
    file: "src/node/handlers/timers.ts",
    original: "output.log === log ? null :",
    fault: "true ? null :",
  },
  {
    name: "bank: code without state gets records",
    file: "src/node/handlers/scheduler.ts",
    original: "return this.#control.hasState && !this.handler.hasState;",
    fault: "return false;",
    needs: feature("deployments"),
    also: [
      {
        file: "src/node/handlers/scheduler.ts",
        original: "control.value.hasState !== this.handler.hasState",
        fault: "false",
      },
    ],
  },
  {
    name: "bank: a restore loses the timers",
    file: "src/core/backup/handler-steps.ts",
    original: "!hasEnded(timer)",
    fault: "false",
    needs: ending("restore"),
  },
];
