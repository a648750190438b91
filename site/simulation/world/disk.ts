import type { Persist } from "../../../src/raft/ready.ts";
import type { Entry, HardState, Index, LogReader, Term } from "../../../src/raft/types.ts";

/** What a disk holds. */
interface Image {
  readonly hardState: HardState;
  readonly log: readonly Entry[];
}

const empty: Image = { hardState: { currentTerm: 0, votedFor: null }, log: [] };

/** The disk of a node. A write takes a moment to become durable; a crash before that undoes it. */
export class Disk implements LogReader {
  #written = empty;
  #durable = empty;

  get hardState(): HardState {
    return this.#written.hardState;
  }

  get log(): readonly Entry[] {
    return this.#written.log;
  }

  /** Whether a crash would keep this entry. */
  isDurable(entry: Entry): boolean {
    return this.#durable.log[entry.index - 1] === entry;
  }

  /** Logs are never compacted here, so the other parts of `Persist` are always empty. */
  write({ hardState, truncateFrom, append }: Persist): void {
    const { log } = this.#written;
    const kept = truncateFrom === null ? log : log.slice(0, truncateFrom - 1);
    this.#written = { hardState: hardState ?? this.#written.hardState, log: [...kept, ...append] };
  }

  /** Gives a function to call when all that is written by now is durable. */
  sync(): () => void {
    const image = this.#written;
    return () => {
      this.#durable = image;
    };
  }

  crash(): void {
    this.#written = this.#durable;
  }

  term(index: Index): Term | null {
    return index === 0 ? 0 : (this.log[index - 1]?.term ?? null);
  }

  /** The few small entries of this world always fit into one message. */
  entries(from: Index, to: Index): readonly Entry[] {
    return this.log.slice(from - 1, to);
  }

  rows(from: Index, to: Index): readonly Entry[] {
    return this.entries(from, to);
  }

  configuration(): null {
    return null;
  }
}
