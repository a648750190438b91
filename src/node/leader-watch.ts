import type { State } from "../raft/state.ts";
import type { MemberMeasures } from "../transport/status.ts";

type Seen = Pick<MemberMeasures, "elections" | "leaderChanges" | "leaderlessMs">;
type Leadership = Pick<State, "role" | "currentTerm" | "leader">;

/** Counts what a node sees of leadership. All times are ms on one clock, which may jump. */
export class LeaderWatch {
  #elections = 0;
  #leaderChanges = 0;
  #leaderlessMs = 0;
  /** Since when it knows no leader; null: it knows one. */
  #leaderlessSince: number | null = null;
  /** The last term in which it was a candidate, and the last whose leader it knew; 0: none. */
  #ownTerm = 0;
  #ledTerm = 0;

  /** A node that starts in its sleep knows its leader already. */
  constructor(state: Leadership, now: number) {
    this.review(state, now);
  }

  /** To be called whenever consensus may have changed. */
  review({ role, currentTerm, leader }: Leadership, now: number): void {
    if (role.name === "candidate" && this.#ownTerm !== currentTerm) {
      this.#ownTerm = currentTerm;
      this.#elections += 1;
    }
    if (leader === null) {
      this.#leaderlessSince ??= now;
      return;
    }
    this.#leaderlessMs += this.#sinceLoss(now);
    this.#leaderlessSince = null;
    if (this.#ledTerm === currentTerm) return;
    // Objects start often. The first leader that one hears of is no news.
    if (this.#ledTerm !== 0) this.#leaderChanges += 1;
    this.#ledTerm = currentTerm;
  }

  seen(now: number): Seen {
    const leaderlessMs = this.#leaderlessMs + this.#sinceLoss(now);
    return { elections: this.#elections, leaderChanges: this.#leaderChanges, leaderlessMs };
  }

  #sinceLoss(now: number): number {
    return this.#leaderlessSince === null ? 0 : Math.max(0, now - this.#leaderlessSince);
  }
}
