import type { ClusterPlan } from "../cluster/plan.ts";
import { drawStatePlan, type Feature } from "../workloads/states/plan.ts";
import { all, type PlatformMutant } from "./needs.ts";

const feature = (name: Feature) => (plan: ClusterPlan) => drawStatePlan(plan).features.has(name);

const job = "src/handlers/runner/job.ts";
const schedule = "src/handlers/rules/schedule.ts";
const committedStates = "src/handlers/leader/committed-states.ts";
const stateReader = "src/client/state-reader.ts";

export const stateMutants: readonly PlatformMutant[] = [
  {
    name: "lots: a job gets a timer that it has just replaced",
    file: job,
    original: "!isTimerLive(input.timer, this.#timers.live)",
    fault: "!isTimerLive(input.timer, this.#job.liveTimers ?? [])",
  },
  {
    name: "lots: a replaced timer stays stored",
    file: "src/handlers/leader/metadata/timer-names.ts",
    original: "removeIfStored(cursors, timerId({ log, id }));",
    fault: "continue;",
  },
  {
    name: "lots: a failed tick ends its timer",
    needs: all("a handler fails for good"),
    file: job,
    original: "if (thrown !== null) return this.#fail(thrown, count, failsFast);",
    fault: `const tag = records[0]?.timer;
      const live = this.#timers.live.filter(({ name }) => name !== tag?.name);
      if (thrown !== null && tag?.tick) this.#timers = { ...this.#timers, live };
      if (thrown !== null) return this.#fail(thrown, count, failsFast);`,
  },
  {
    name: "lots: a late tick takes the time of the next one",
    file: schedule,
    original: "Math.floor((now - scheduled) / everyMs)",
    fault: "Math.ceil((now - scheduled) / everyMs)",
  },
  {
    name: "lots: a tick's id depends on when it fired",
    file: "src/handlers/runner/ids.ts",
    original: "sign(stripTimerTag(outputId),",
    fault: 'sign(stripTimerTag(outputId) + (outputId.includes("@") ? timestamp : ""),',
    needs: (plan) => plan.restores,
  },
  {
    name: "lots: a backup lacks the names of timers",
    file: "src/handlers/rules/key-table.ts",
    original: "!incarnation.deleted && !isCopy",
    fault: "false",
    needs: (plan) => plan.restores,
  },
  {
    name: "lots: readers miss a repair, because its position is the same",
    file: committedStates,
    original: "stored?.version ?? log ?? 0",
    fault: "cursor?.position ?? 0",
    needs: feature("repairs"),
  },
  {
    name: "lots: a node applies its list of fields to an older state",
    file: "src/handlers/rules/views.ts",
    original: "stored.version === initial.version && ",
    fault: "",
    needs: feature("deployments"),
  },
  {
    name: "lots: a node with old code still sends a hidden field",
    file: committedStates,
    original: "isViewAgreed(newest, view) && ",
    fault: "",
    needs: feature("deployments"),
  },
  {
    name: "lots: a reader stays with a log that has ended",
    file: "src/node/reading/followed-states.ts",
    original: 'if (reading.kind !== "reading") return reading;',
    fault: 'if (reading.kind !== "reading") return reading.kind === "deleted" ? null : reading;',
    needs: feature("erasures"),
  },
  {
    name: "lots: a reader takes a split for the end of its log",
    file: "src/node/reading/followed-states.ts",
    original: 'slots) !== null) return { kind: "moved" };',
    fault: 'slots) !== null) return { kind: "deleted" };',
    needs: feature("splits"),
  },
  {
    name: "lots: the client repeats its last read when a connection ends",
    file: stateReader,
    original: "if (this.#isLive) yield* this.#followOneConnection();",
    fault: `const { text, epoch, index } = this.#latest;
      if (this.#isLive) yield* this.#followOneConnection();
      yield* this.#deliver({ ...JSON.parse(text), epoch, index });`,
  },
  {
    name: "lots: the client begins with the state that an earlier reader got",
    file: stateReader,
    original: "const { text } = this.#latest;",
    fault: `const { text } = this.#latest;
      const cached = Reflect.get(this.#connection, this.#target.path);
      Reflect.set(this.#connection, this.#target.path, state);
      if (text === "" && cached) yield [toStateAtPosition(cached)];`,
  },
];
