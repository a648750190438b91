/** How the layer takes part in a restore (decision 61). A backup copies its keys like any others. */

import type { Seq, StoredBatch } from "../log/types.ts";

/** What is restored: all logs, one log under its own name, or one log under another name. */
export type RestoreScope = "cluster" | "log" | "copy";

/** What the layer has for one log of a backup. */
export interface LayerPart {
  /** A position that the log must have reached, in case a salvage lacks its tail. */
  readonly reached: number;
  /** Whether it has a state that can't be computed again: see `suspect-states.ts`. */
  readonly hasState: boolean;
  /** The timestamps that `steps` may seek. */
  readonly soughtTimes: readonly number[];
  /** The values of the log's `LayerStep`s, in order. */
  steps(records: RestoredRecords): Iterable<Uint8Array>;
}

export interface RestoredRecords {
  readonly extent: RestoreScope;
  readonly tail: Seq;
  /** The position after the last batch that is older than a timestamp, or 0 if there is none. */
  readonly seek: (timestamp: number) => number;
}

/** Finds the positions that a leader would look up in its storage, while a log's batches pass by. */
export class SoughtPositions {
  readonly #byTime: Map<number, number>;

  constructor({ soughtTimes }: LayerPart) {
    this.#byTime = new Map(soughtTimes.map((time) => [time, 0]));
  }

  /** The batches must come in order. */
  add({ start, count, timestamp }: StoredBatch): void {
    for (const time of this.#byTime.keys()) if (timestamp < time) this.#byTime.set(time, start + count);
  }

  at(timestamp: number): number {
    return this.#byTime.get(timestamp) ?? 0;
  }
}
