// The arithmetic of `RateLimiter`: what one tenant owes, and which of its users waits for that (decision 75).
// A debt is the time that the tenant's quota needs to pay for work that was done. All times are in ms.

/** How far a tenant or a user may work ahead of the quota. So a short burst does not wait. */
const BURST_MS = 500;

/** How long a tenant or a user counts as present after their last work. */
const PRESENT_MS = 10_000;

/** The fraction of a tenant's quota that pays off one user's debt. A user who needs less builds up none. */
const USER_SHARE = 0.25;

/** How often the users who owe nothing are forgotten. */
const SWEEP_MS = 1_000;

/** Notices whether more than one party is at work. */
export class ContentionDetector {
  #last = "";
  #lastAt = Number.NEGATIVE_INFINITY;
  #sharedUntil = Number.NEGATIVE_INFINITY;

  /** Records work, and returns whether nobody else is present. */
  worksAlone(name: string, now: number): boolean {
    if (name !== this.#last) this.#sharedUntil = this.#lastAt + PRESENT_MS;
    this.#last = name;
    this.#lastAt = now;
    return now >= this.#sharedUntil;
  }
}

interface UserBalance {
  /** When the user's part of the tenant's debt will be gone. */
  readonly owesUntil: number;
  /** When the user's own quota will have paid for all their work. */
  readonly paidAt: number;
}

/**
 * A tenant pays for all work of its users, so more subjects never buy it more time. Two rules keep one user
 * from holding up the others:
 *
 * - Only its owner waits for the largest user's debt. Suppose that Eve starts 500 reads at once, and each
 *   turns out to be large. By the time that is known, the tenant owes several seconds. Anna must not wait
 *   for those. Only one debt is left out, or a tenant could make up a new subject for each burst.
 * - While other users are present, a user gets no more than a tenant's quota. Otherwise Eve could use all of
 *   a leader that has only one tenant, and it would shed Anna's requests too.
 */
export class TimeBalance {
  /** When the tenant's quota will have paid for all its work so far. */
  #paidAt = Number.NEGATIVE_INFINITY;
  /** The latest `owesUntil` of any user. */
  #largestUntil = Number.NEGATIVE_INFINITY;
  #sweptAt = Number.NEGATIVE_INFINITY;
  readonly #users = new Map<string, UserBalance>();
  readonly #presence = new ContentionDetector();

  isPaid(now: number): boolean {
    return this.#paidAt <= now;
  }

  /** Adds `debtMs` to the tenant's debt. `sharedMs` is what the same work costs when others are present. */
  charge(subject: string | undefined, debtMs: number, sharedMs: number, now: number): void {
    // No user owes more than the tenant does, whose debt shrinks faster.
    this.#largestUntil = now + this.#debtOf(this.#largestUntil, now) / USER_SHARE;
    this.#paidAt = Math.max(this.#paidAt, now) + debtMs;
    if (subject === undefined) return;

    this.#sweep(now);
    const user = this.#users.get(subject);
    const owesUntil = now + (this.#debtOf(user?.owesUntil ?? now, now) + debtMs) / USER_SHARE;
    const ownMs = this.#presence.worksAlone(subject, now) ? 0 : sharedMs;
    this.#users.set(subject, { owesUntil, paidAt: Math.max(user?.paidAt ?? now, now) + ownMs });
    this.#largestUntil = Math.max(this.#largestUntil, owesUntil);
  }

  /** How long new work must wait. Nobody waits less than a sender without a subject. */
  waitMs(subject: string | undefined, now: number): number {
    const user = subject === undefined ? undefined : this.#users.get(subject);
    const excusedMs = this.#debtOf(this.#largestUntil, now) - this.#debtOf(user?.owesUntil ?? now, now);
    const paidAt = Math.max(this.#paidAt - excusedMs, user?.paidAt ?? now);
    return Math.max(0, Math.ceil(paidAt - BURST_MS - now));
  }

  /** Whether a user has used half of a burst. Only a few users of a tenant can have done so at a time. */
  isBusy(subject: string, now: number): boolean {
    const { owesUntil = now, paidAt = now } = this.#users.get(subject) ?? {};
    return Math.max(this.#debtOf(owesUntil, now), paidAt - now) > BURST_MS / 2;
  }

  #debtOf(owesUntil: number, now: number): number {
    const debtMs = (Math.min(owesUntil, this.#largestUntil) - now) * USER_SHARE;
    return Math.max(0, Math.min(debtMs, this.#paidAt - now));
  }

  #sweep(now: number): void {
    if (now - this.#sweptAt < SWEEP_MS) return;
    this.#sweptAt = now;
    for (const [subject, { owesUntil, paidAt }] of this.#users)
      if (Math.max(owesUntil, paidAt) <= now) this.#users.delete(subject);
  }
}
