import { EXPIRES_AT_MAX, TTL_SECONDS_MAX } from "../../../core/log/limits.ts";
import { archiveByDefault, keepAll, plainSettings } from "../../../core/log/state.ts";
import type { Settings } from "../../../core/log/types.ts";
import { MEDIA_TYPE_LENGTH_MAX, mediaTypePattern } from "../../../protocol/http/media-type.ts";
import { logName } from "../../../protocol/http/parameters.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { Description } from "../../../protocol/transport/requests.ts";

const natural = z.int().min(0);
const bound = z.int().min(1).nullable().default(null);

const retention = z
  .strictObject({
    age_ms: bound.describe("Older records are trimmed, ms."),
    bytes: bound.describe("The stored bytes that are kept, at least."),
    records: bound.describe("The number of records that are kept."),
  })
  .openapi("Retention", {
    description: "Which records a log keeps. Older ones are trimmed within seconds. Null: no such bound.",
  });

const archive = z
  .strictObject({
    after_bytes: bound.describe("The newest records stay, up to this number of stored bytes."),
    after_age_ms: bound.describe("Older records move, ms."),
  })
  .openapi("ArchiveRule", {
    description:
      "Which records move to the archive, if the cluster has one. They are read as before. If both are null, the variable `ARCHIVE_AFTER_BYTES` decides.",
  });

export const logExample = {
  ...{ name: "orders", tail: 2, earliest: 0, bytes: 36, closed: false, fencing_token: null },
  retention: { age_ms: 604_800_000, bytes: null, records: null },
  ...{ archive: { after_bytes: null, after_age_ms: null }, archived: 0 },
  ...{ content_type: null, ttl_s: null, expires_at: null, public: false, fork: null },
  ...{ created_at: 1_767_225_600_000, timestamp: 1_767_225_600_000 },
};

/** The JSON of a log. It is the same alone, in a list, and after its creation. */
export const logOutput = z
  .object({
    name: z.string().describe("The log's name."),
    tail: natural.describe("The next sequence number."),
    earliest: natural.describe("The first record that is not trimmed."),
    bytes: natural.describe(
      "The stored size of its records, in whole batches. A fork's source is not counted.",
    ),
    closed: z.boolean().describe("Whether the log is closed. It never takes records again."),
    fencing_token: z.string().nullable().describe("An append with another token is refused."),
    retention,
    archive,
    archived: natural.describe(
      "Its own records before this one are in the archive, unless they were trimmed.",
    ),
    content_type: z.string().nullable().describe("The media type of all records; null: any."),
    ttl_s: z
      .int()
      .nullable()
      .describe("The log is deleted when it was not used for this long, s; null: never."),
    expires_at: z.int().nullable().describe("The log is deleted then, ms since the epoch; null: never."),
    public: z.boolean().describe("Whether its records can be read without a token."),
    fork: z
      .object({
        source: z.string().describe("The log that it was forked from."),
        until: natural.describe("The records before this one are the source's. Later ones are its own."),
      })
      .nullable()
      .describe("Null if the log is not a fork."),
    created_at: z.int().describe("When the log was created, ms since the epoch."),
    timestamp: z.int().describe("The time of its last append or change, ms since the epoch."),
    restored: z
      .object({
        from: z.string().describe("The name of the backup or the file."),
        whole: z.boolean().describe("False: its records are still being restored."),
      })
      .optional()
      .describe("Only a log that was restored or imported has this."),
  })
  .openapi("Log", { example: logExample });

export const createdOutput = z
  .object({ ...logOutput.shape, created: z.boolean().describe("False: the log existed already.") })
  .openapi("LogCreated", { example: { ...logExample, tail: 0, bytes: 0, created: true } });

export function logOf(log: Omit<Description, "kind" | "log">): z.infer<typeof logOutput> {
  const { name, tail, bytes, timestamp, state } = log;
  const { earliest, closed, retention, archive, archived, fork, restored } = state;
  return {
    ...{ name, tail, earliest, bytes, closed, fencing_token: state.fencingToken },
    retention: { age_ms: retention.ageMs, bytes: retention.bytes, records: retention.records },
    archive: { after_bytes: archive.afterBytes, after_age_ms: archive.afterAgeMs },
    ...{ archived, content_type: state.contentType, ttl_s: state.ttlSeconds, expires_at: state.expiresAt },
    public: state.isPublic ?? false,
    fork: fork && { source: fork.sourceName, until: state.start },
    ...{ created_at: state.createdAt, timestamp },
    ...(restored && { restored: { from: restored.from, whole: restored.denseFrom === null } }),
  };
}

/** RFC 9110 §8.3.1, without parameters. */
const mediaType = z
  .string()
  .max(MEDIA_TYPE_LENGTH_MAX)
  .regex(mediaTypePattern, "must be a media type without parameters")
  .transform((type) => type.toLowerCase())
  .openapi({ type: "string", example: "application/json" });

/** The body that creates a log or a fork, or changes a log's settings. */
export const logInput = z
  .strictObject({
    retention: retention.optional().openapi({ description: "Also set if the log exists already." }),
    archive: archive.optional().openapi({ description: "Also set if the log exists already." }),
    public: z
      .boolean()
      .optional()
      .describe(
        "Whether its records can be read without a token. Also set if the log exists already. `true` needs the variable `PUBLIC_LOGS`, and the action `read` too.",
      ),
    content_type: mediaType.optional().openapi({
      description:
        "The media type of all records. A log of `application/json` accepts only records with `json`.",
    }),
    ttl_s: z
      .int()
      .min(1)
      .max(TTL_SECONDS_MAX)
      .optional()
      .describe("The log is deleted when it was neither read nor written for this long, s."),
    expires_at: natural
      .max(EXPIRES_AT_MAX)
      .optional()
      .describe("The log is deleted then, ms since the epoch."),
    fork: z
      .strictObject({
        source: logName.openapi({
          description: "A log of the same cluster. The token must allow `read` on it.",
        }),
        until: natural
          .optional()
          .describe("The fork has the records before this one. By default it has all."),
      })
      .optional()
      .describe("The log begins with the records of another log, which are not copied."),
  })
  .openapi("LogInput", { example: { retention: { age_ms: 604800000 } } });

export type LogInput = z.infer<typeof logInput>;

export function settingsOf(input: LogInput): Settings {
  const { content_type: contentType = null, ttl_s: ttlSeconds = null, expires_at: expiresAt = null } = input;
  const { retention, archive } = input;
  return {
    ...plainSettings,
    ...{ contentType, ttlSeconds, expiresAt },
    ...(input.public !== undefined && { isPublic: input.public }),
    retention: retention
      ? { ageMs: retention.age_ms, bytes: retention.bytes, records: retention.records }
      : keepAll,
    archive: archive
      ? { afterBytes: archive.after_bytes, afterAgeMs: archive.after_age_ms }
      : archiveByDefault,
  };
}
