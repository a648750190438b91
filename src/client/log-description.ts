/** A log with its settings and its state. */
export interface LogDescription {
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
  /** Which records the log keeps. */
  readonly retention: Retention;
  /** Which records move to the archive. */
  readonly archive: ArchiveRule;
  /** The log's own records before this sequence number are in the archive, unless they were trimmed. */
  readonly archived: number;
  /** The media type of all records; null: any. */
  readonly contentType: string | null;
  /** The log is deleted when it was not used for this long, s; null: never. */
  readonly ttlS: number | null;
  /** When the log is deleted, ms since the epoch; null: never. */
  readonly expiresAt: number | null;
  /** Whether its records can be read without a token. */
  readonly public: boolean;
  /** The log that it was forked from. The records before `until` are the source's. */
  readonly fork: { readonly source: string; readonly until: number } | null;
  /** When the log was created, ms since the epoch. */
  readonly createdAt: number;
  /** The time of its last append or change, ms since the epoch. */
  readonly timestamp: number;
  /** The backup or the file that the log was restored from, if any. The log takes no appends until it is `whole`. */
  readonly restored?: { readonly from: string; readonly whole: boolean } | undefined;
}

/** The answer to `create` and `fork`. */
export interface LogCreated extends LogDescription {
  /** False: the log existed already. */
  readonly created: boolean;
}

/** Settings of a new log. */
export interface LogSettings {
  /** Which records the log keeps. This also changes a log that exists. A bound that is not given is removed. */
  readonly retention?: Partial<Retention>;
  /** Which records move to the archive. This also changes a log that exists. */
  readonly archive?: Partial<ArchiveRule>;
  /** Whether its records can be read without a token. This also changes a log that exists. It needs the variable `PUBLIC_LOGS`. */
  readonly public?: boolean;
  /** The media type of all records. A log of `application/json` accepts only JSON values. */
  readonly contentType?: string;
  /** The log is deleted when it was neither read nor written for this long, s. */
  readonly ttlS?: number;
  /** When the log is deleted, ms since the epoch. */
  readonly expiresAt?: number;
}

/** Which records a log keeps. Null: no such bound. */
export interface Retention {
  /** Records older than this are trimmed, ms. */
  readonly ageMs: number | null;
  /** At least this many stored bytes are kept. */
  readonly bytes: number | null;
  /** The number of records that are kept. */
  readonly records: number | null;
}

/** Which records move to the archive, if the cluster has one. If both are null, the cluster's default applies. */
export interface ArchiveRule {
  /** The newest records stay, up to this number of stored bytes. */
  readonly afterBytes: number | null;
  /** Records older than this move, ms. */
  readonly afterAgeMs: number | null;
}
