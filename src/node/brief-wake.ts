import type { Raft } from "../raft/raft.ts";
import type { Host } from "./host.ts";

/**
 * A node that was woken sets no alarm at first. Mostly it sleeps again after a moment, and an alarm costs a write, and a
 * request when it rings in vain. Meanwhile a timer is enough. If it is lost with the memory, the next event at the node
 * sets the alarm, as in a cluster that sleeps while its leader is dead.
 */
export class BriefWake {
  readonly #raft: Raft;
  readonly #host: Host;
  readonly #ms: number;
  /** The node is still awake after `ms`. */
  readonly #over: () => void;
  #wasAsleep: boolean;
  /** Null: no such time is under way. */
  #cancel: (() => void) | null = null;

  constructor(raft: Raft, host: Host, ms: number, over: () => void) {
    this.#raft = raft;
    this.#host = host;
    this.#ms = ms;
    this.#over = over;
    this.#wasAsleep = raft.state.sleep !== null;
  }

  /** Whether the node needs no alarm yet. To be called after each group. */
  review(): boolean {
    const isAsleep = this.#raft.state.sleep !== null;
    if (isAsleep) this.#end();
    else if (this.#wasAsleep) this.#begin();
    this.#wasAsleep = isAsleep;
    return this.#cancel !== null;
  }

  #begin(): void {
    this.#end();
    this.#cancel = this.#host.after(this.#ms, () => {
      this.#cancel = null;
      this.#over();
    });
  }

  #end(): void {
    this.#cancel?.();
    this.#cancel = null;
  }
}
