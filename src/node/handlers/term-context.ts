import type { Courier } from "./outputs/courier.ts";
import type { Hold } from "./outputs/hold.ts";
import type { HandlerDeps } from "./stored/metadata.ts";
import type { HandlerStore } from "./stored/store.ts";

/** What the turns of all handlers share in one term. */
export interface TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly courier: Courier;
  readonly hold: Hold;
  /** How many more subrequests handlers may use before the node's next request or alarm. */
  subrequestsLeft: number;
  /** The index at which the shard last fell asleep. Only a later commit proves that this node still leads. */
  sleptAt: number;
  /** Wakes the shard, and runs a cycle. */
  readonly resume: () => void;
}
