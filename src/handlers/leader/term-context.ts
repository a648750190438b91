import type { PermitPool } from "../../isolate/rate-limiter.ts";
import type { HandlerDeps } from "./host.ts";
import type { HandlerStore } from "./metadata/store.ts";
import type { Hold } from "./outputs/hold.ts";
import type { Relay } from "./outputs/relay.ts";

/** What the turns of all handlers share in one term. */
export interface TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly relay: Relay;
  readonly hold: Hold;
  /** The bytes of all jobs and of their effects, from the read of the records to the commit. */
  readonly memory: PermitPool;
  /** How many more subrequests handlers may use before the node's next request or alarm. */
  subrequestsLeft: number;
  /** Wakes the shard, and runs a cycle. */
  readonly resume: () => void;
}
