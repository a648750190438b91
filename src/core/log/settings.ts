/** The settings of a log. */
export interface Settings {
  /** Which records the log keeps. It can be changed: a bound that is not given is then removed. */
  readonly retention: Retention;
  /** Which records move to the archive. It can be changed. */
  readonly archive: ArchiveRule;
  /**
   * Whether its records can be read without a token. It can be changed, and needs the variable
   * `TIMBERLINE_PUBLIC_LOGS`.
   */
  readonly public: boolean;
  /** The log is deleted when it was neither read nor written for this long, s; null: never. */
  readonly ttlS: number | null;
  /** When the log is deleted, ms since the epoch; null: never. */
  readonly expiresAt: number | null;
  /**
   * The media type of all records, in lower case; null: any. A log of `application/json` accepts only JSON
   * values.
   */
  readonly contentType: string | null;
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

/**
 * Which records move to the archive, if the cluster has one. If both are null, the cluster's default applies.
 */
export interface ArchiveRule {
  /** The newest records stay, up to this number of stored bytes. */
  readonly afterBytes: number | null;
  /** Records older than this move, ms. */
  readonly afterAgeMs: number | null;
}

export interface Setting<Value = unknown> {
  readonly type: "boolean" | "count" | "seconds" | "time" | "mediaType" | "retention" | "archive";
  /** Defaults are not stored, so a default must never change. */
  readonly default: Value;
  readonly isChangeable?: true;
  /** A fork that does not name the setting gets its source's value. */
  readonly isInherited?: true;
  /** The text for the reference of the HTTP API. */
  readonly help: string;
  /** The flag of `timberline logs create`. That command has its own flags for the bounds of a rule. */
  readonly flag?: readonly [syntax: string, help: string];
  /** The row in the dashboard and in `timberline logs describe`. */
  readonly row: readonly [label: string, afterValue?: string];
}

/**
 * Storage, backups, forks and all interfaces follow this table. A key is stored as it is, and the HTTP API
 * has it in snake case.
 */
export const settingsTable: { readonly [Key in keyof Settings]: Setting<Settings[Key]> } = {
  retention: {
    type: "retention",
    default: { ageMs: null, bytes: null, records: null },
    isChangeable: true,
    help: "Which records a log keeps. Older ones are trimmed within seconds. Null: no such bound.",
    row: ["Keeps"],
  },
  archive: {
    type: "archive",
    default: { afterBytes: null, afterAgeMs: null },
    isChangeable: true,
    help: "Which records move to the archive, if the cluster has one. They are read as before. If both are null, the variable `TIMBERLINE_ARCHIVE_AFTER_BYTES` decides.",
    row: ["Archives"],
  },
  public: {
    type: "boolean",
    default: false,
    isChangeable: true,
    help: "Whether its records can be read without a token. Setting `true` needs the variable `TIMBERLINE_PUBLIC_LOGS`, and the action `read` too.",
    flag: ["--public", "let everybody read its records, without a token"],
    row: ["Public", ": everybody can read its records"],
  },
  ttlS: {
    type: "seconds",
    default: null,
    isInherited: true,
    help: "The log is deleted when it was neither read nor written for this long, s.",
    flag: ["--ttl <TIME>", "delete the log when it was not used for this long, such as 1h"],
    row: ["Time to live", " after its last use"],
  },
  expiresAt: {
    type: "time",
    default: null,
    isInherited: true,
    help: "The log is deleted then, ms since the epoch.",
    flag: ["--expires <WHEN>", "delete the log then, for example 2030-12-31T08:00Z"],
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
 * An object with a member for each setting, unless `memberOf` gives undefined. The caller vouches for its
 * type.
 */
export function mapSettings<T = Settings>(memberOf: (setting: Setting, key: keyof Settings) => unknown): T {
  const members = settingKeys.map((key) => [key, memberOf(settingsTable[key], key)]);
  return Object.fromEntries(members.filter(([, member]) => member !== undefined));
}

/** Whether two plain values, or two flat objects of one type, are the same. */
export function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return a === b;
  return Object.entries(a).every(([name, bound]) => bound === Reflect.get(b, name));
}
