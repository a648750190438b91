import type { HandlerDeps } from "./host.ts";
import type { HandlerStore } from "./metadata/store.ts";
import type { BackupHold } from "./outputs/hold.ts";
import type { Relay } from "./outputs/relay.ts";
import type { JobMemory } from "./turns/shares.ts";

/** What the turns of all handlers share in one term. */
export interface TermContext {
  readonly deps: HandlerDeps;
  readonly store: HandlerStore;
  readonly relay: Relay;
  readonly hold: BackupHold;
  readonly memory: JobMemory;
  /** Aborts when the term ends. */
  readonly signal: AbortSignal;
  /** How many more subrequests handlers may use before the node's next request or alarm. */
  subrequestsLeft: number;
  /** Wakes the shard, and runs a cycle. */
  readonly resume: () => void;
}
