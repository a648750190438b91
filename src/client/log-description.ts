import type { Settings } from "../log/settings.ts";

/** A log with its settings and its state. */
export interface LogDescription extends Settings {
  /** The log's name. */
  readonly name: string;
  /** The next sequence number. */
  readonly tail: number;
  /** The first record that is not trimmed. */
  readonly earliest: number;
  /** The stored size of the log's records, in whole batches. A fork's inherited records don't count. */
  readonly bytes: number;
  /** Whether the log is closed. A closed log never accepts records again. */
  readonly closed: boolean;
  /** The current fencing token, or null if there is none. An append with a different token is refused. */
  readonly fencingToken: string | null;
  /** The log's own records before this sequence number are in the archive, unless they were trimmed. */
  readonly archived: number;
  /** For a fork, the source log from which it inherits the records before `until`. Otherwise null. */
  readonly fork: { readonly source: string; readonly until: number } | null;
  /** When the log was created, in milliseconds since the epoch. */
  readonly createdAt: number;
  /** The time of its last append or change, in milliseconds since the epoch. */
  readonly timestamp: number;
  /** The backup or file that the log was restored from, if any. Appends are refused until it is `whole`. */
  readonly restored?: { readonly from: string; readonly whole: boolean } | undefined;
}

/** The result of `create` and `fork`. Without the action `read`, it has only `name` and `created`. */
export interface LogCreated extends Partial<LogDescription> {
  readonly name: string;
  /** False if the log already existed. */
  readonly created: boolean;
}

/** The settings that `create` accepts, all of them optional. */
export type LogSettings = { readonly [Key in keyof Settings]?: Partial<NonNullable<Settings[Key]>> };
