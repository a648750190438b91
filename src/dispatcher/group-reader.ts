import { groupsMax } from "../core/log/slot.ts";
import { Problem } from "../protocol/http/problem.ts";
import type { ResultOf } from "../protocol/transport/answers.ts";
import type { Query } from "../protocol/transport/requests.ts";
import type { Backing } from "../routing/subscription-store.ts";

/** Why a group is skipped, and whether a query has skipped it since the last probe began. */
interface Silence {
  readonly problem: Problem;
  isNeeded: boolean;
}

/**
 * Asks the groups of a cluster about their streams. A query waits for a group without a leader until its deadline, and holds up
 * the alarm with all subscriptions. So after one such query the group is skipped, until it answers a probe.
 */
export class GroupReader {
  readonly #backing: Backing;
  readonly #silences = new Map<number, Silence>();
  /** The groups that have answered. The first group has answered when the subscriptions were read. */
  readonly #heard = new Set([0]);

  constructor(backing: Backing) {
    this.#backing = backing;
  }

  /** See `Backing.groups`. */
  get groups(): readonly number[] {
    return this.#backing.groups;
  }

  /** How many groups a look must be ready for. A group that has not answered yet may name many more. */
  get groupsAtMost(): number {
    const { groups } = this;
    return groups.every((group) => this.#heard.has(group)) ? groups.length : groupsMax;
  }

  /** Returns the problem if a later group can't answer. Throws the problems of the first group: nothing works without it. */
  async ask<Q extends Query>(query: Q, group: number): Promise<ResultOf<Q> | Problem> {
    const silence = this.#silences.get(group);
    if (silence !== undefined) {
      silence.isNeeded = true;
      return silence.problem;
    }
    try {
      const result = await this.#backing.query(query, group);
      this.#heard.add(group);
      return result;
    } catch (error) {
      if (group === 0 || !(error instanceof Problem)) throw error;
      if (!this.#silences.has(group)) void this.#probe(group, { problem: error, isNeeded: true });
      return error;
    }
  }

  /** Asks a group until it answers, or until no query needs it. */
  async #probe(group: number, silence: Silence): Promise<void> {
    console.error("the streams of one group must wait:", silence.problem);
    this.#silences.set(group, silence);
    for (let hasAnswered = false; silence.isNeeded && !hasAnswered; ) {
      silence.isNeeded = false;
      hasAnswered = await this.#backing.query({ kind: "ends", names: [] }, group).then(Boolean, () => false);
    }
    this.#silences.delete(group);
  }
}
