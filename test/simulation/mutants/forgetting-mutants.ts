import type { Plan } from "../world/plan.ts";
import { hasForks, isLively, type Mutant } from "./mutant.ts";

const forgetsSoon = (plan: Plan): boolean => isLively(plan) && plan.options.forgetting.afterMs === 0;

/** Faults in how tombstones are dropped (decision 46). */
export const forgettingMutants: readonly Mutant[] = [
  {
    name: "forgetting: the receiver of a snapshot ignores the manifest",
    file: "src/node/storage/sqlite-manifest.ts",
    original: "if (index > node.readable_index) return;",
    fault: "if (index > 0) return;",
    suits: (plan) => forgetsSoon(plan) && plan.options.trailingEntries <= 3,
  },
  {
    name: "forgetting: a name loses its end",
    file: "src/node/tasks/forgettable.ts",
    original: "end: endOfName(name, view)",
    fault: "end: state.beyond",
    suits: forgetsSoon,
  },
  {
    name: "forgetting: a log goes although a fork reads it",
    file: "src/node/tasks/forgettable.ts",
    original: "isHeld(log, view, this.#held) || ",
    fault: "",
    suits: (plan) => forgetsSoon(plan) && hasForks(plan),
  },
  {
    name: "forgetting: garbage collection leaves the tombstones of logs",
    file: "src/node/storage/garbage.ts",
    original: "toIndex(idx + 1)",
    fault: "idx",
    suits: forgetsSoon,
  },
];
