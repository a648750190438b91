/**
 * Tracks the single alarm of a Durable Object. Setting an alarm is a billed write, so we only ever move it
 * earlier. An alarm that fires too soon finds nothing to do, and is set again.
 *
 * Cloudflare eventually gives up on an alarm that keeps failing. Its time would then stay earlier than every
 * new deadline, and we would never set another one. So an alarm that is more than `lostAfterMs` late counts
 * as lost, and the next event sets it again.
 */
export class Alarm {
  readonly #set: (at: number) => void;
  readonly #lostAfterMs: number;
  /** When the alarm fires, in ms since the epoch, or null if it is not set. */
  #at: number | null = null;

  constructor(set: (at: number) => void, lostAfterMs: number) {
    this.#set = set;
    this.#lostAfterMs = lostAfterMs;
  }

  /** Records the alarm that an earlier instance of the object set, or null if there is none. */
  loaded(at: number | null): void {
    this.#at = at;
  }

  /** The alarm has fired, so it is not set any more. */
  fired(): void {
    this.#at = null;
  }

  /** Makes sure that the alarm fires at `at` or before. */
  ensure(at: number, now: number): void {
    const isLost = this.#at !== null && now - this.#at > this.#lostAfterMs;
    // Round up, or the alarm could fire a fraction of a millisecond early and find nothing due.
    const wanted = Math.ceil(Math.max(at, now));
    if (this.#at !== null && !isLost && this.#at <= wanted) return;
    this.#at = wanted;
    this.#set(wanted);
  }
}
