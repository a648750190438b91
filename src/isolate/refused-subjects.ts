// The users who were lately refused at a limit of their own, so that an application can lock them out
// (decision 76). A user who only meets a full tenant or node may be a victim, and must not be noted here.

import { keyOfSender } from "./sender.ts";

/** How long a user is listed after their last refusal. A job that looks every few minutes misses nobody. */
export const LISTED_MS = 300_000;

/** How many users are listed. Twice as many are counted, so that a new one has time to catch up. */
export const LISTED_MAX = 100;

export interface RefusedSubject {
  readonly tenant: string;
  readonly subject: string;
  readonly refusals: number;
  /** In ms since the epoch. */
  readonly lastAt: number;
}

/** Suppose that the clock was set back by a day. A refusal must not be listed for that long. */
const isRecent = ({ lastAt }: RefusedSubject, now: number): boolean => Math.abs(now - lastAt) < LISTED_MS;

export class RefusedSubjects {
  #users = new Map<string, RefusedSubject>();

  note(tenant: string, subject: string, now: number): void {
    if (this.#users.size >= 2 * LISTED_MAX)
      this.#users = new Map(this.list(now).map((user) => [keyOfSender(user), user]));
    const key = keyOfSender({ tenant, subject });
    const known = this.#users.get(key);
    const refusals = known && isRecent(known, now) ? known.refusals + 1 : 1;
    this.#users.set(key, { tenant, subject, refusals, lastAt: now });
  }

  /** Those with the most refusals come first. */
  list(now: number): readonly RefusedSubject[] {
    const recent = [...this.#users.values()].filter((user) => isRecent(user, now));
    return recent.sort((a, b) => b.refusals - a.refusals).slice(0, LISTED_MAX);
  }
}
