import { snakeCase, snakeCased } from "../../../client/errors.ts";
import { EXPIRES_AT_MAX, TTL_SECONDS_MAX } from "../../../log/limits.ts";
import {
  mapSettings,
  type Setting,
  type Settings,
  settingKeys,
  settingsTable,
} from "../../../log/settings.ts";
import { defaultLogState, keepAll } from "../../../log/state.ts";
import { toSeq } from "../../../log/types.ts";
import { MEDIA_TYPE_LENGTH_MAX, mediaTypePattern } from "../../../protocol/http/media-type.ts";
import { logName } from "../../../protocol/http/parameters.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { Description } from "../../../protocol/transport/requests.ts";

const natural = z.int().min(0);
const bound = z.int().min(1).nullable().default(null);

const retention = z
  .strictObject({
    age_ms: bound.describe("Trim records that are older than this, in ms."),
    bytes: bound.describe("Keep at least this many bytes of the newest records."),
    records: bound.describe("Keep this many of the newest records."),
  })
  .meta({ ...z.openApiName("RetentionInput"), description: settingsTable.retention.help });

const archive = z
  .strictObject({
    after_bytes: bound.describe(
      "Keep this many bytes of the newest records on the nodes, and archive the rest.",
    ),
    after_age_ms: bound.describe("Archive records that are older than this, in ms."),
  })
  .meta({ ...z.openApiName("ArchiveRuleInput"), description: settingsTable.archive.help });

/** RFC 9110 §8.3.1, without parameters. */
const mediaType = z
  .string()
  .max(MEDIA_TYPE_LENGTH_MAX)
  .regex(mediaTypePattern, "must be a media type without parameters")
  .transform((type) => type.toLowerCase())
  .meta({ type: "string", example: "application/json" });

/** What a request can give for each type of setting. */
export const settingInputs: Record<Setting["type"], z.ZodType> = {
  boolean: z.boolean(),
  count: z.int().min(1),
  seconds: z.int().min(1).max(TTL_SECONDS_MAX),
  time: natural.max(EXPIRES_AT_MAX),
  mediaType,
  retention,
  archive,
};

type SnakeCase<Name> = Name extends `${infer First}${infer Rest}`
  ? `${First extends Lowercase<First> ? First : `_${Lowercase<First>}`}${SnakeCase<Rest>}`
  : Name;
type Wire<T> = T extends object ? { [Key in keyof T as SnakeCase<Key>]: Wire<T[Key]> } : T;
type Shape = { [Key in keyof Settings as SnakeCase<Key>]: z.ZodType<Wire<Settings[Key]>> };

const shapeOf = (schemaOf: (setting: Setting) => z.ZodType) =>
  Object.fromEntries(settingKeys.map((key) => [snakeCase(key), schemaOf(settingsTable[key])])) as Shape;

const settingsInput = shapeOf(({ type, help, isChangeable }) =>
  settingInputs[type]
    .meta({ description: isChangeable ? `${help} You can change this on an existing log.` : help })
    .optional(),
);

/** A request may have no unknown field, but the response of a later version may. */
const ruleOutputs = {
  retention: z
    .object(retention.shape)
    .meta({ ...z.openApiName("Retention"), description: settingsTable.retention.help }),
  archive: z
    .object(archive.shape)
    .meta({ ...z.openApiName("ArchiveRule"), description: settingsTable.archive.help }),
};

const settingsOutput = shapeOf(({ type, help, default: unset }) => {
  // A stream can have a time to live of 0.
  const schema = { ...settingInputs, ...ruleOutputs, seconds: z.int(), time: z.int(), mediaType: z.string() }[
    type
  ];
  return unset === null
    ? schema.nullable().describe(`${help} Null if not set.`)
    : schema.meta({ description: help });
});

export const logExample: object = toLogOutput({
  name: "orders",
  tail: toSeq(2),
  bytes: 36,
  timestamp: 1_767_225_600_000,
  state: { ...defaultLogState(toSeq(0), 1_767_225_600_000), retention: { ...keepAll, ageMs: 604_800_000 } },
});

/** The JSON of a log. It is the same alone, in a list, and after its creation. */
export const logOutput = z
  .object({
    name: z.string().describe("The log's name."),
    tail: natural.describe("The next sequence number."),
    earliest: natural.describe("The first record that is not trimmed."),
    bytes: natural.describe(
      "The stored size of the log's records, in whole batches. A fork's source is not counted.",
    ),
    closed: z.boolean().describe("Whether the log is closed. A closed log never accepts records again."),
    fencing_token: z
      .string()
      .nullable()
      .describe("The current fencing token. Appends with a different token are refused."),
    ...settingsOutput,
    archived: natural.describe(
      "The log's own records before this sequence number are in the archive, unless they were trimmed.",
    ),
    fork: z
      .object({
        source: z.string().describe("The log that it was forked from."),
        until: natural.describe(
          "Records before this sequence number come from the source. Later ones belong to the fork.",
        ),
      })
      .nullable()
      .describe("Null if the log is not a fork."),
    created_at: z.int().describe("When the log was created, in ms since the epoch."),
    timestamp: z.int().describe("The time of the log's last append or change, in ms since the epoch."),
    restored: z
      .object({
        from: z.string().describe("Identifies the backup or the file, and its restore."),
        whole: z.boolean().describe("False while records are still being restored."),
      })
      .optional()
      .describe("Present if the log was restored or imported."),
  })
  .meta({ ...z.openApiName("Log"), example: logExample });

export const createdOutput = z
  .object({
    ...logOutput.partial().shape,
    name: logOutput.shape.name,
    created: z.boolean().describe("False if the log already existed."),
  })
  .meta({ ...z.openApiName("LogCreated"), example: { ...logExample, tail: 0, bytes: 0, created: true } });

export function toLogOutput(log: Omit<Description, "kind" | "log">): z.infer<typeof logOutput> {
  const { name, tail, bytes, timestamp, state } = log;
  const { earliest, closed, archived, fork, restored } = state;
  return {
    name,
    tail,
    earliest,
    bytes,
    closed,
    fencing_token: state.fencingToken,
    ...snakeCased<Wire<Settings>>(mapSettings((_, key) => state[key])),
    archived,
    fork: fork && { source: fork.sourceName, until: state.start },
    created_at: state.createdAt,
    timestamp,
    ...(restored && { restored: { from: restored.from, whole: restored.denseFrom === null } }),
  };
}

/** The body that creates a log or a fork, or changes a log's settings. */
export const logInput = z
  .strictObject({
    ...(settingsInput as { [Key in keyof Shape]: z.ZodOptional<Shape[Key]> }),
    fork: z
      .strictObject({
        source: logName.meta({
          description: "A log of the same cluster. The token must allow `read` on it.",
        }),
        until: natural
          .optional()
          .describe(
            "The fork inherits the records before this sequence number. By default, it inherits all of them.",
          ),
      })
      .optional()
      .describe("Create the log as a fork, which shares another log's records without copying them."),
  })
  .meta({ ...z.openApiName("LogInput"), example: { retention: { age_ms: 604800000 } } });

export type LogInput = z.infer<typeof logInput>;
