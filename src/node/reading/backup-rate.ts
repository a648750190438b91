// Notices when writers outrun a backup that this node serves (decision 54).
//
// A backup may have to read each new record twice: in the log, and again if it lies ahead of the scan. So if
// clients write half as fast as it reads, it may never end, however much room there is for its pin.

import type { BackupPart } from "../../protocol/transport/backup.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";

type Deps = Pick<NodeDeps, "storage" | "options" | "now">;

/** The writers' share of a backup's speed. */
const WRITERS_SHARE = 1 / 3;

/** Writers may exceed their share by the log of this many checkpoints: 64 MiB by default. */
const ALLOWED_CHECKPOINTS = 8;

/** In bytes a second. A download over a bad line must not bring a shard to a halt. */
const WRITE_RATE_MIN = 1_000_000;

/** What has happened between the first part of a backup and its latest. */
interface Race {
  readonly since: number;
  readonly until: number;
  /** As of the latest part. */
  readonly appliedIndex: Index;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

export class BackupRate {
  readonly #deps: Deps;
  #race: Race | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Called with each part. */
  served({ changes: { from, to, data } }: BackupPart): void {
    const { appliedIndex } = this.#deps.storage;
    const until = this.#deps.now();
    const race = this.#running;
    if (to.key === null && to.index === appliedIndex) this.#race = null;
    else if (race === null) this.#race = { since: until, until, appliedIndex, readBytes: 0, writtenBytes: 0 };
    else {
      // A part leaves out the changes that the scan has still to reach, so it may be almost empty.
      const readBytes = race.readBytes + Math.max(data.length, this.#logBytes(from.index, to.index));
      const writtenBytes = race.writtenBytes + this.#logBytes(race.appliedIndex, appliedIndex);
      this.#race = { since: race.since, until, appliedIndex, readBytes, writtenBytes };
    }
  }

  /** How many bytes clients may write in a second. Undefined if there is no limit. */
  get writeRateMax(): number | undefined {
    const race = this.#running;
    if (race === null || race.until === race.since) return undefined;
    const shareBytes = WRITERS_SHARE * race.readBytes;
    const allowedBytes = ALLOWED_CHECKPOINTS * this.#deps.options.store.replayMax.bytes;
    if (race.writtenBytes < shareBytes + allowedBytes) return undefined;
    return Math.max(WRITE_RATE_MIN, Math.round((1_000 * shareBytes) / (race.until - race.since)));
  }

  /** A backup that has lost its pin slows nobody. */
  get #running(): Race | null {
    const { options, now } = this.#deps;
    return this.#race !== null && now() - this.#race.until < options.store.pinIdleMsMax ? this.#race : null;
  }

  #logBytes(after: Index, upTo: Index): number {
    const { log } = this.#deps.storage.store;
    return log.sizeOf(toIndex(Math.max(after, log.compacted.index)), upTo).bytes;
  }
}
