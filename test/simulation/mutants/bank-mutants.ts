import { ending, feature, twoShards } from "./handler-mutants.ts";
import type { TestedMutant } from "./mutant.ts";
import { all, type PlatformMutant } from "./needs.ts";

/** Known faults of state, calls and timers. */
export const bankMutants: readonly PlatformMutant[] = [
  {
    name: "bank: a call is answered before its result is committed",
    needs: all("amid its outputs, a leader is deposed"),
    file: "src/handlers/leader/requests/calls.ts",
    original: "if (index > deps.indexes.committed) return;",
    fault: "",
  },
  {
    name: "bank: a retried call is appended again",
    file: "src/handlers/api/calls.ts",
    original: "producer: { id: producerIdOf(caller, id), epoch",
    fault: "producer: { id: crypto.randomUUID(), epoch",
  },
  {
    name: "bank: a call that throws keeps its state",
    file: "src/handlers/runner/job.ts",
    original: "watch(body(run));",
    fault: "watch(body(run).finally(() => this.#state?.save(context.state)));",
  },
  {
    name: "bank: a job stores only its last result",
    file: "src/handlers/leader/metadata/app-state.ts",
    original: "for (const result of results)",
    fault: "for (const result of results.slice(-1))",
  },
  {
    name: "bank: a replay applies records to a state again",
    file: "src/handlers/rules/position.ts",
    original: "if (source.control.hasState) return withStateStart(withoutReplay(cursor));",
    fault: "",
    needs: feature("replays of the bank"),
    also: [
      {
        file: "src/handlers/leader/requests/operations.ts",
        original: "skipsFailure(from, cursor, source)",
        fault: "true",
      },
      {
        file: "src/handlers/rules/results.ts",
        original: "timers: outward,",
        fault: "timers: outward, state,",
      },
    ],
  },
  {
    name: "bank: a read of the state is not confirmed",
    needs: all("amid its outputs, a leader is deposed"),
    file: "src/node/serving/serve-layer.ts",
    original: "confirmLeadership(deps, raft.state.lastIndex, pending, () => pending.answer(answer));",
    fault: "pending.answer(answer);",
  },
  {
    name: "bank: a timer fires early",
    needs: all((plan) => plan.clock.isExact),
    file: "src/handlers/leader/outputs/due-timers.ts",
    original: "parseDueTime(due) <= now",
    fault: "parseDueTime(due) <= now + 200",
  },
  {
    name: "bank: a timer for another shard has no producer",
    needs: all(twoShards, feature("timers"), "call doubled"),
    file: "src/handlers/leader/outputs/timers.ts",
    original: "output.log === log ? null :",
    fault: "true ? null :",
  },
  {
    name: "bank: a timer that has fired stays in the index of outputs",
    file: "src/handlers/map/map-keys.ts",
    original: "if (!after.has(target))",
    fault: "if (!after.has(target) && parsed.kind !== 'timer')",
  },
  {
    name: "bank: an erasure does not read the index of outputs",
    file: "src/handlers/leader/requests/erasure.ts",
    original: "yield { key, position: OTHER_LOGS };",
    fault: ";",
    needs: (plan) => feature("erasures")(plan) && feature("refusals")(plan),
  },
  {
    name: "bank: code without state gets records",
    file: "src/handlers/rules/admission.ts",
    original: "hasState || !control?.hasState",
    fault: "true",
    needs: feature("deployments"),
    also: [
      {
        file: "src/handlers/leader/turns/scheduler.ts",
        original: "hasState !== this.handler.hasState",
        fault: "false",
      },
    ],
  },
  {
    name: "bank: an output's id depends on its position, so a restore pays twice",
    file: "src/handlers/runner/ids.ts",
    original: "if (outputId !== undefined)",
    fault: "if (false)",
    needs: ending("restore"),
  },
  {
    name: "bank: a restore loses the timers",
    file: "src/handlers/rules/key-table.ts",
    original: "!hasEnded(timer, source)",
    fault: "false",
    needs: ending("restore"),
  },
  {
    name: "bank: retention does not wait for handlers",
    file: "src/log/sweep.ts",
    original: "? permitted(wanted) :",
    fault: "? wanted :",
    needs: feature("retention"),
  },
  {
    name: "bank: a trim passes a state without being forced",
    file: "src/handlers/leader/cursors/retention.ts",
    original: "force ? null :",
    fault: "true ? null :",
    needs: feature("trims"),
  },
  {
    name: "bank: a deleted field comes back",
    file: "src/handlers/runner/migration.ts",
    original: "new Set(stored.fields)",
    fault: "new Set()",
  },
  {
    name: "bank: a stricter schema refuses the repeat of a stored call",
    file: "src/handlers/api/calls.ts",
    original: 'rejection !== null && headers["idempotency-key"] === undefined',
    fault: "rejection !== null",
    needs: (plan) => feature("stricter schemas")(plan) && !feature("renames")(plan),
  },
  {
    name: "bank: old code touches a newer state",
    file: "src/handlers/runner/migration.ts",
    original: "stored.version === version",
    fault: "stored.version >= version",
    needs: feature("migrations"),
  },
  {
    name: "bank: a renamed handler does not wait",
    file: "src/handlers/rules/admission.ts",
    original: "old === undefined",
    fault: "true",
    needs: (plan) => feature("renames")(plan) && !feature("retention")(plan),
  },
  {
    name: "bank: a set ignores its revision",
    file: "src/handlers/leader/requests/states.ts",
    original: "before.revision !== request.revision",
    fault: "false",
    needs: feature("corrections"),
  },
  {
    name: "bank: a set is overwritten by a job in flight",
    file: "src/handlers/leader/requests/states.ts",
    original: "cursors.move(item, { ...item.cursor, retry: null });",
    fault: "cursors.wake(item);",
    needs: feature("corrections"),
  },
];

/** Known faults in the expiry of results. They only change the cost, so no simulation notices them. */
export const expiryMutants: readonly TestedMutant[] = [
  {
    name: "results: each expires in a cycle of its own",
    file: "src/handlers/leader/metadata/app-state.ts",
    original: "sharedCycles.isWriting",
    fault: "true",
    tests: "test/unit/handlers/leader/state.slow.test.ts",
    named: "writes anyway",
  },
  {
    name: "results: overdue ones still wait for another write",
    file: "src/handlers/leader/metadata/app-state.ts",
    original: ": EXPIRY_DELAY_MS",
    fault: ": Infinity",
    tests: "test/unit/handlers/leader/state.slow.test.ts",
    named: "overdue",
  },
  {
    name: "results: those of one commit share a due key, so only one expires",
    file: "src/log/state-machine/metadata-batch.ts",
    original: "changes.length",
    fault: "0",
    tests: "test/unit/log/state-machine/metadata-batch.test.ts",
    named: "a batch leaves",
  },
];
