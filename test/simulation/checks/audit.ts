import { MapReads } from "../../../src/log/state-machine/reads.ts";
import type { Bucket } from "../world/bucket.ts";
import type { Machine } from "../world/machine.ts";
import { requireLiveKeys } from "./live-keys.ts";
import type { Oracle } from "./oracle.ts";
import { Replay } from "./replay.ts";
import { compareLogs } from "./stored-logs.ts";

/** Events between two audits. */
const everyEvents = 250;

/** Now and then compares a node's map with the committed entries, up to the last one that it has applied. */
export class Audit {
  readonly #machines: readonly Machine[];
  readonly #oracle: Oracle;
  readonly #bucket: Bucket;
  readonly #replay: Replay;

  constructor(machines: readonly Machine[], oracle: Oracle, bucket: Bucket) {
    this.#bucket = bucket;
    this.#machines = machines;
    this.#oracle = oracle;
    this.#replay = new Replay(oracle.committed);
  }

  /** After each of a run's events. */
  passed(events: number): void {
    if (events % everyEvents !== 0) return;
    const machine = this.#machines[(events / everyEvents) % this.#machines.length];
    if (machine !== undefined) this.#review(machine);
  }

  /** A part of a snapshot can't be compared. */
  #review({ storage }: Machine): void {
    const { map, appliedIndex } = storage.store;
    if (map === null) return;
    this.#replay.advance(this.#oracle.commits.last);
    compareLogs(new MapReads(map), this.#replay, appliedIndex, this.#bucket);
    if (appliedIndex === this.#oracle.commits.last) requireLiveKeys(map, this.#replay, appliedIndex);
  }
}
