/** The settings of a log, and the one table that describes them for storage, the API and the tools. */
/** The settings of a log. */
export interface Settings {
  /** Which records the log keeps. Updating it replaces all limits, so any that you omit are removed. */
  readonly retention: Retention;
  /** Which records move to the archive. You can change this later. */
  readonly archive: ArchiveRule;
  /**
   * Whether anyone can read the log's records without a token. Requires the `TIMBERLINE_PUBLIC_LOGS`
   * variable. You can change this later. Forks of a public log are private, but a restore keeps it public.
   * Anonymous reads renew the log's time to live. Anonymous requests for any other log get a 401, whether or
   * not it exists.
   */
  readonly public: boolean;
  /** Deletes the log after this many seconds without a read or a write. Null means never. */
  readonly ttlS: number | null;
  /** When the log is deleted, in ms since the epoch. Null means never. */
  readonly expiresAt: number | null;
  /**
   * The media type of all records, in lower case, or null to allow any. An `application/json` log only
   * accepts JSON values.
   */
  readonly contentType: string | null;
}

/** Which records a log keeps. A null field sets no limit. */
export interface Retention {
  /** Records older than this many milliseconds are trimmed. */
  readonly ageMs: number | null;
  /** At least this many stored bytes are kept. */
  readonly bytes: number | null;
  /** The number of records that are kept. */
  readonly records: number | null;
}

/** The retention of new logs whose names begin with `prefix`, unless they have their own. */
export interface RetentionRule {
  readonly prefix: string;
  readonly retention: Retention;
}

/**
 * Which records move to the archive, if the cluster has one. If both are null, the cluster's default applies.
 */
export interface ArchiveRule {
  /** How many bytes of the newest records stay on the nodes. */
  readonly afterBytes: number | null;
  /** Records older than this many milliseconds are archived. */
  readonly afterAgeMs: number | null;
}

export interface Setting<Value = unknown> {
  readonly type: "boolean" | "count" | "seconds" | "time" | "mediaType" | "retention" | "archive";
  /** Defaults are not stored, so a default must never change. */
  readonly default: Value;
  readonly isChangeable?: true;
  /** Whether a fork gets its source's value, unless it sets its own. */
  readonly isInherited?: true;
  /** The description in the HTTP API reference. */
  readonly help: string;
  /** The flag of `timberline logs create`. The flags for retention and archiving are defined there. */
  readonly flag?: readonly [syntax: string, help: string];
  /** The row in the dashboard and in `timberline logs describe`. */
  readonly row: readonly [label: string, afterValue?: string];
}

/**
 * Storage, backups, forks and all interfaces are driven by this table. Keys are stored exactly as written
 * here, and appear in snake case in the HTTP API.
 */
export const settingsTable: { readonly [Key in keyof Settings]: Setting<Settings[Key]> } = {
  retention: {
    type: "retention",
    default: { ageMs: null, bytes: null, records: null },
    isChangeable: true,
    help: "Which records a log keeps. Older ones are trimmed within seconds. A null field sets no limit.",
    row: ["Keeps"],
  },
  archive: {
    type: "archive",
    default: { afterBytes: null, afterAgeMs: null },
    isChangeable: true,
    help:
      "Which records move to the archive, if the cluster has one. Archived records stay readable. " +
      "If both fields are null, the `TIMBERLINE_ARCHIVE_AFTER_BYTES` variable applies.",
    row: ["Archives"],
  },
  public: {
    type: "boolean",
    default: false,
    isChangeable: true,
    help:
      "Whether anyone can read the log's records without a token. Setting it to `true` requires the " +
      "`TIMBERLINE_PUBLIC_LOGS` variable, and a token that also allows the `read` action.",
    flag: ["--public", "let anyone read the log without a token"],
    row: ["Public", ": everybody can read its records"],
  },
  ttlS: {
    type: "seconds",
    default: null,
    isInherited: true,
    help: "Deletes the log after this many seconds without a read or a write.",
    flag: ["--ttl <TIME>", "delete the log after it has been unused for this long, such as 1h"],
    row: ["Time to live", " after its last use"],
  },
  expiresAt: {
    type: "time",
    default: null,
    isInherited: true,
    help: "When the log is deleted, in milliseconds since the epoch.",
    flag: ["--expires <WHEN>", "delete the log at this time, such as 2030-12-31T08:00Z"],
    row: ["Expires"],
  },
  contentType: {
    type: "mediaType",
    default: null,
    isInherited: true,
    help: "The media type of all records. A log of `application/json` accepts only records with `json`.",
    flag: ["--content-type <TYPE>", "the media type of all records"],
    row: ["Type"],
  },
};

export const settingKeys = Object.keys(settingsTable) as readonly (keyof Settings)[];
export const fixedKeys = settingKeys.filter((key) => !settingsTable[key].isChangeable);

/**
 * Builds an object with a property for each setting, omitting those for which `memberOf` returns undefined.
 * The type `T` is not checked.
 */
export function mapSettings<T = Settings>(memberOf: (setting: Setting, key: keyof Settings) => unknown): T {
  const members = settingKeys.map((key) => [key, memberOf(settingsTable[key], key)]);
  return Object.fromEntries(members.filter(([, member]) => member !== undefined));
}

/** Whether two plain values, or two flat objects of one type, are the same. */
export function isShallowEqual(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  return Object.entries(a).every(([name, bound]) => bound === Reflect.get(b, name));
}
