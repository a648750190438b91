// The two views that `useLog` can keep of a log: a list of its newest records, or a state reduced from all.

import { aFunction, checkedOptions, notNull } from "../arguments.ts";
import type { LogRecord, Snapshot } from "../codec.ts";
import { isProblem } from "../errors.ts";
import type { TailOptions } from "../live-reader.ts";
import type { Log } from "../log.ts";

/** The options of `useLog` for a list of records. */
export interface ListOptions {
  /** How many of the newest records to keep. @default 100 */
  readonly limit?: number | undefined;
}

/** The options of `useLog` for reducing records to a state. */
export interface FoldOptions<Json, State> {
  /** The state of an empty log. It is read again only when the log or the client changes. */
  readonly initial: State;
  /**
   * Returns the next state without mutating the old one. If you pass a different function later, it only
   * applies to new records.
   */
  readonly reduce: (state: State, record: LogRecord<Json>) => State;
  /**
   * Converts the log's snapshot to a state, so that the records before it are not needed.
   * @default the snapshot is not used
   */
  readonly fromSnapshot?: (snapshot: Snapshot) => State;
}

/** What a component keeps of a log. */
export interface View<Value> {
  /** Returns the current value. Later records don't change the returned object. */
  value(): Value;
  /** Follows the log until it is closed, and throws whatever `tail` throws. A second call starts over. */
  follow(log: Log, options: TailOptions, onChange: () => void): Promise<void>;
}

/** The newest records of a log, without a gap. */
export class List implements View<{ readonly records: readonly LogRecord[] }> {
  readonly #limit: number;
  #records: LogRecord[] = [];

  constructor(options: ListOptions) {
    const { limit = 100 } = checkedOptions(options, { limit: notNull });
    if (!Number.isSafeInteger(limit) || limit < 1) throw new TypeError("limit must be a positive integer.");
    this.#limit = limit;
  }

  value(): { readonly records: readonly LogRecord[] } {
    return { records: [...this.#records] };
  }

  async follow(log: Log, options: TailOptions, onChange: () => void): Promise<void> {
    for (;;) {
      options.onStatus?.("connecting");
      if (this.#records.splice(0).length > 0) onChange();
      try {
        for await (const record of log.tail({
          ...options,
          from: { last: this.#limit },
          maxLag: this.#limit,
        })) {
          if (this.#records.at(-1)?.seq !== record.seq - 1) this.#records = [];
          if (this.#records.push(record) > this.#limit) this.#records.shift();
          onChange();
        }
        return;
      } catch (error) {
        // If a trim has overtaken the reader, start again with the newest records.
        if (!isProblem(error, "trimmed")) throw error;
      }
    }
  }
}

/** A state to which every record of a log has been applied exactly once. */
export class Fold<State> implements View<{ readonly state: State }> {
  options: FoldOptions<unknown, State>;
  readonly #initial: State;
  #state: State;

  constructor(options: FoldOptions<unknown, State>) {
    const { initial, ...functions } = options;
    checkedOptions(functions, { reduce: aFunction, fromSnapshot: aFunction });
    this.options = options;
    this.#initial = initial;
    this.#state = initial;
  }

  value(): { readonly state: State } {
    return { state: this.#state };
  }

  async follow(log: Log, options: TailOptions, onChange: () => void): Promise<void> {
    // The log may be empty after a restore, and then no record would report the change.
    if (this.#state !== this.#initial) onChange();
    this.#state = this.#initial;
    let next = 0;
    const add = (record: LogRecord): void => {
      onChange();
      this.#state = this.options.reduce(this.#state, record);
      next = record.seq + 1;
    };
    let needsRecords = false;
    // Starting at "earliest" would silently skip trimmed records and give a wrong state. Starting at
    // "snapshot" throws `trimmed` instead, even if the log has no snapshot.
    for await (const item of log.tail({ ...options, from: "snapshot" })) {
      if (!item.isSnapshot) add(item);
      else if (this.options.fromSnapshot !== undefined) {
        onChange();
        this.#state = this.options.fromSnapshot(item);
      } else {
        needsRecords = true;
        break;
      }
    }
    if (needsRecords) for await (const record of log.tail({ ...options, from: next })) add(record);
  }
}
