import type { Plan } from "../world/plan.ts";
import { hasForks, isLively, type Mutant, type TestedMutant } from "./mutant.ts";

const forgetsSoon = (plan: Plan): boolean => isLively(plan) && plan.options.forgetting.afterMs === 0;

/** Faults in how tombstones are dropped (decision 46), and in the counters and due keys. */
export const forgettingMutants: readonly Mutant[] = [
  {
    name: "forgetting: a name loses its end",
    file: "src/log/state-machine/cleanup.ts",
    original: "endOfName(name, this.#view)",
    fault: "state.beyond",
    suits: forgetsSoon,
  },
  {
    name: "forgetting: a log goes although a fork reads it",
    file: "src/log/state-machine/cleanup.ts",
    original: "isNeededByFork(id, this.#view, this.#held) || ",
    fault: "",
    suits: (plan) => forgetsSoon(plan) && hasForks(plan),
  },
  {
    name: "forgetting: the name of a log stays",
    file: "src/log/state-machine/cleanup.ts",
    original: ", schema.names().at(name).range",
    fault: "",
    suits: forgetsSoon,
  },
  {
    name: "bookkeeping: a fork's end frees no bytes of its source",
    file: "src/log/state-machine/usage.ts",
    original: "[log, ...ancestors(log)]",
    fault: "[log]",
    suits: hasForks,
  },
  {
    name: "bookkeeping: a log keeps its old due key",
    file: "src/log/state-machine/bookkeeping.ts",
    original: "if (old !== null) yield schema.sweeps()",
    fault: "if (old === 0) yield schema.sweeps()",
    suits: (plan) => isLively(plan) && plan.clients.expirers > 0,
  },
];

/** These need days to pass, or more logs than a simulation has. */
export const testedCleanupMutants: readonly TestedMutant[] = [
  {
    name: "forgetting: producers go by the leader's clock",
    file: "src/log/state-machine/cleanup.ts",
    original: "isBatchForgotten(batch, byLog)",
    fault: "isBatchForgotten(batch, byClock)",
    tests: "test/unit/log/state-machine/producers.test.ts",
    named: "a clock that is ahead",
  },
  {
    name: "forgetting: a pass that frees nothing saves no progress",
    file: "src/node/tasks/cleaner.ts",
    original: "mustSave || ",
    fault: "",
    tests: "test/unit/node/forgetting.slow.test.ts",
    named: "each term is too short",
  },
  {
    name: "bookkeeping: a count adds a name that it has yet to read",
    file: "src/node/requests/quotas.ts",
    original: "compareUtf8(name, count.upTo) <= 0",
    fault: "true",
    tests: "test/unit/node/tenants.slow.test.ts",
    named: "count many logs in parts",
  },
  {
    name: "state machine: a key that is written again keeps its old due key",
    file: "src/log/state-machine/derived.ts",
    original: "old !== null && old.due !== null",
    fault: "false",
    tests: "test/unit/log/state-machine/metadata-batch.test.ts",
    named: "just once",
  },
];
