import type { Settings } from "../core/log/settings.ts";

/** A log with its settings and its state. */
export interface LogDescription extends Settings {
  /** The log's name. */
  readonly name: string;
  /** The next sequence number. */
  readonly tail: number;
  /** The first record that is not trimmed. */
  readonly earliest: number;
  /** The stored size of its records, in whole batches. A fork's source is not counted. */
  readonly bytes: number;
  /** Whether the log is closed. It never takes records again. */
  readonly closed: boolean;
  /** An append with another token is refused; null: there is none. */
  readonly fencingToken: string | null;
  /** The log's own records before this sequence number are in the archive, unless they were trimmed. */
  readonly archived: number;
  /** The log that it was forked from. The records before `until` are the source's. */
  readonly fork: { readonly source: string; readonly until: number } | null;
  /** When the log was created, ms since the epoch. */
  readonly createdAt: number;
  /** The time of its last append or change, ms since the epoch. */
  readonly timestamp: number;
  /**
   * The backup or the file that the log was restored from, if any. The log takes no appends until it is
   * `whole`.
   */
  readonly restored?: { readonly from: string; readonly whole: boolean } | undefined;
}

/** The answer to `create` and `fork`. */
export interface LogCreated extends LogDescription {
  /** False: the log existed already. */
  readonly created: boolean;
}

/** The settings that `create` takes. Each is optional. */
export type LogSettings = { readonly [Key in keyof Settings]?: Partial<NonNullable<Settings[Key]>> };
