/**
 * The one alarm of an object, as the node in memory knows it. Setting it is a billed write, so it is only
 * ever moved earlier. If it fires too soon, it finds nothing due and is set again. If it is more than
 * `lostAfterMs` late, it counts as lost, because the platform eventually gives up on an alarm. Then the next
 * event sets it again.
 */
export class Alarm {
  readonly #set: (at: number) => void;
  readonly #lostAfterMs: number;
  /** When the alarm fires, ms since the epoch; null: it is not set. */
  #at: number | null = null;

  constructor(set: (at: number) => void, lostAfterMs: number) {
    this.#set = set;
    this.#lostAfterMs = lostAfterMs;
  }

  /** Notes the alarm that an earlier instance of the object has set. Null: there is none. */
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
    if (this.#at !== null && !isLost && this.#at <= at) return;
    // The time is rounded up: a moment earlier, nothing would be due.
    this.#at = Math.ceil(Math.max(at, now));
    this.#set(this.#at);
  }
}
