import type { Raft } from "../core/raft/raft.ts";
import type { Host } from "./host.ts";

/**
 * Delays the alarm of a node that has just woken. Most nodes sleep again after a moment. An alarm costs a write, and a request
 * when it fires, so at first a timer replaces it. If the timer is lost with the object's memory, the next event sets the alarm. A
 * sleeping shard whose leader dies also waits for the next event.
 */
export class BriefWake {
  readonly #raft: Raft;
  readonly #host: Host;
  readonly #ms: number;
  /** Called if the node is still awake after `ms`. */
  readonly #over: () => void;
  #wasAsleep: boolean;
  /** Cancels the timer. Null: no timer runs. */
  #cancel: (() => void) | null = null;

  constructor(raft: Raft, host: Host, ms: number, over: () => void) {
    this.#raft = raft;
    this.#host = host;
    this.#ms = ms;
    this.#over = over;
    this.#wasAsleep = raft.state.sleepState !== null;
  }

  /** Whether the node needs no alarm yet. Call it after each cycle. */
  review(): boolean {
    const isAsleep = this.#raft.state.sleepState !== null;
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
