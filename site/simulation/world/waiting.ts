import type { ConfirmedRead } from "../../../src/raft/ready.ts";
import type { State } from "../../../src/raft/state.ts";
import type { Index } from "../../../src/raft/types.ts";

interface EntryWait {
  readonly index: Index;
  readonly run: () => void;
}

/** The client's requests that wait inside one node. They are lost with its memory. */
export class Waiting {
  #entries: readonly EntryWait[] = [];
  readonly #reads = new Map<number, (isConfirmed: boolean) => void>();

  /** `run` is called once the entry at `index` is committed, whichever entry that is. */
  forEntry(index: Index, run: () => void): void {
    this.#entries = [...this.#entries, { index, run }];
  }

  /** `run` learns whether a majority has confirmed that this node still leads. */
  forRead(context: number, run: (isConfirmed: boolean) => void): void {
    this.#reads.set(context, run);
  }

  /** Called after each input, with the reads that it confirmed. */
  settle({ role, commitIndex }: Readonly<State>, reads: readonly ConfirmedRead[]): void {
    for (const { context } of reads) this.#endRead(context, true);
    if (role.name !== "leader") for (const context of [...this.#reads.keys()]) this.#endRead(context, false);
    const over = this.#entries.filter(({ index }) => index <= commitIndex);
    this.#entries = this.#entries.filter(({ index }) => index > commitIndex);
    for (const { run } of over) run();
  }

  #endRead(context: number, isConfirmed: boolean): void {
    const run = this.#reads.get(context);
    this.#reads.delete(context);
    run?.(isConfirmed);
  }
}
