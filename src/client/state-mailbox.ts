// What a state's reader shares with its transports.

import type { StateAtPosition } from "./calls.ts";
import { whenAborted } from "./pause.ts";
import type { LiveEnd } from "./reading.ts";

export interface StateTarget {
  readonly handler: string;
  readonly log: string;
  /** The path at which the Worker reads the state. */
  readonly path: string;
}

/** A state as the server sends it. */
export interface WireState extends StateAtPosition<object> {
  /** It changes if the log is restored or created again, and is 0 for an unused name. */
  readonly epoch: number;
  /** The Raft index as of which the state was read. Unlike the position, it also grows with a repair. */
  readonly index: number;
}

/** A state, or a node's signal that there is a new one which only the Worker can read. */
export type StatePush = WireState | { readonly state?: undefined; readonly epoch: number };

/** Why no more pushes come. `done` is no failure, and `unopened` is an event stream that never began. */
export type MailboxEnd = LiveEnd | "done" | "unopened";

/** The part of a state's message that callers get. */
export function toStateAtPosition<State>({
  state,
  position,
  start,
}: StateAtPosition<State>): StateAtPosition<State> {
  return { state, position, ...(start && { start }) };
}

/** Holds the newest push of one connection, so a slow reader skips states and holds up nobody. */
export class Mailbox {
  readonly #end = new AbortController();
  /** Tells the transport to stop. Its reason is a `MailboxEnd`. */
  readonly ended = this.#end.signal;
  /** The newest push, even if it was taken or cleared. */
  last: StatePush | null = null;
  #push: StatePush | null = null;
  #wake: () => void = () => {};

  constructor(signal: AbortSignal) {
    const release = whenAborted(signal, () => this.end("done"));
    whenAborted(this.ended, release);
  }

  put(push: StatePush): void {
    this.last = push;
    this.#push = push;
    this.#wake();
  }

  clear(): void {
    this.#push = null;
  }

  /** Only the first end counts. */
  end(why: MailboxEnd): void {
    this.#end.abort(why);
    this.#wake();
  }

  /** Waits for a push. The end overtakes one that is waiting, which may be the state of an erased log. */
  async take(): Promise<StatePush | MailboxEnd> {
    while (!this.ended.aborted) {
      const push = this.#push;
      this.clear();
      if (push !== null) return push;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.ended.reason;
  }
}
