import type { Usage } from "../../core/log/metadata.ts";
import { type Incarnation, presentIncarnation } from "../../core/log/view.ts";
import type { Index, NodeId } from "../../core/raft/types.ts";
import type { Storage } from "../storage/contract.ts";

/** The usage of a prefix, as far as it is counted. */
export interface Count extends Record<keyof Usage, number> {
  /** The last name that was counted. Null: all are counted. */
  upTo: string | null;
  /** The first entry that may have freed something after the count began. From that entry on, the true usage may be lower. */
  freedAt: number;
}

/**
 * What a leader knows as it falls asleep, and could only learn again by reading many rows. The hints are stored with its sleep
 * state, so they cost no write, and they are valid exactly as long as that state is. Every hint is optional.
 */
export interface Hints {
  /** The last entry that the sweeper has checked, and the end of its pass. */
  readonly sweeper?: readonly [Index, Index];
  /** The last name that the archiver has looked at. */
  readonly archiver?: string | null;
  /** The end of the log at the last look of the sweeper, and of the archiver. */
  readonly sweeperLookedTo?: Index | null;
  readonly archiverLookedTo?: Index | null;
  /** The last entry whose trims and deletions the reclaimer has noticed. */
  readonly reclaimer?: Index | null;
  /** The peers for which the platform had no more room. */
  readonly exhausted?: readonly NodeId[];
  /** The usage of tenants, by prefix. */
  readonly counts?: readonly (readonly [string, Count])[];
  /** Since when the storage is over the threshold for a split, and its size when a split would not have helped. */
  readonly large?: readonly [number, number];
  /** Whether the dispatcher has heard of all changes. */
  readonly isHeard?: boolean;
}

/** How many logs are checked in turn in one look. */
const turnsMax = 100;
/** How many logs are checked in turn in the first look after a sleep. */
const turnsAfterSleep = 8;

interface Look {
  /** Logs that are checked out of turn, because they have changed. */
  readonly changed: readonly Incarnation[];
  /** How many logs are checked in turn. */
  readonly turns: number;
}

/**
 * A leader goes through all logs in turn, a few in each look. This decides how many logs a look checks. Rows read are billed, and
 * most wakes are for one request. So the first look after a sleep takes only the logs that have changed since the last look, and
 * a few others.
 */
export class Looks {
  readonly #storage: Storage;
  /** The end of the log at the last look; null: there was none. */
  #lookedTo: Index | null;
  #hasSlept: boolean;

  /** `lookedTo`: what `sleep` returned in an earlier instance. */
  constructor(storage: Storage, lookedTo: Index | null = null) {
    this.#storage = storage;
    this.#lookedTo = lookedTo;
    this.#hasSlept = lookedTo !== null;
  }

  /** The hint of a leader that falls asleep. */
  sleep(): Index | null {
    this.#hasSlept = true;
    return this.#lookedTo;
  }

  next(upTo: Index): Look {
    const after = this.#hasSlept ? this.#lookedTo : null;
    this.#hasSlept = false;
    this.#lookedTo = upTo;
    if (after === null || upTo - after > turnsMax) return { changed: [], turns: turnsMax };
    const view = this.#storage.view(upTo);
    const changed = this.#storage.touched(after, upTo).flatMap((log) => presentIncarnation(log, view) ?? []);
    return { changed, turns: turnsAfterSleep };
  }
}
