import { MEDIA_TYPE_LENGTH_MAX, mediaTypePattern } from "../../http/media-type.ts";
import * as z from "../../http/zod.ts";
import { EXPIRES_AT_MAX, TTL_SECONDS_MAX } from "../../log/limits.ts";
import { archiveByDefault, keepAll, plainSettings } from "../../log/state.ts";
import type { ArchiveRule, LogState, Retention, Settings } from "../../log/types.ts";
import type { Description } from "../../transport/protocol.ts";

const bound = z.int().min(1).nullable().default(null);

/** Bounds of a log's records. */
const retention = z
  .strictObject({
    age_ms: bound.openapi({ description: "Older records are trimmed, ms." }),
    bytes: bound.openapi({ description: "At least so many stored bytes are kept." }),
    records: bound.openapi({ description: "So many records are kept." }),
  })
  .openapi("Retention", {
    description: "Older records are trimmed within seconds; null: no such bound.",
  });

/** Which records move to the archive. */
const archive = z
  .strictObject({
    after_bytes: bound.openapi({ description: "Those before the newest so many stored bytes." }),
    after_age_ms: bound.openapi({ description: "Those that are older, ms." }),
  })
  .openapi("ArchiveRule", {
    description:
      "Which records move to the archive, if the cluster has one; both null: as the variable `ARCHIVE_AFTER_BYTES` says. They are read as before.",
  });

/** RFC 9110 §8.3.1, without parameters. */
const mediaType = z
  .string()
  .max(MEDIA_TYPE_LENGTH_MAX)
  .regex(mediaTypePattern, "must be a media type without parameters")
  .transform((type) => type.toLowerCase())
  .openapi({ type: "string", example: "application/json" });

/** The body that creates a log, or sets its retention or its archive rule. */
export const logInput = z
  .strictObject({
    retention: retention.optional().openapi({ description: "Also set if the log exists already." }),
    archive: archive.optional().openapi({ description: "Also set if the log exists already." }),
    content_type: mediaType.optional().openapi({
      description:
        "The media type of all records. A log of `application/json` accepts only records with `json`.",
    }),
    ttl_s: z.int().min(1).max(TTL_SECONDS_MAX).optional().openapi({
      description: "The log is deleted when it was neither read nor written for this long, s.",
    }),
    expires_at: z.int().min(0).max(EXPIRES_AT_MAX).optional().openapi({
      description: "The log is deleted then, ms since the epoch.",
    }),
  })
  .openapi("LogInput", { example: { retention: { age_ms: 604800000 } } });

/** The settings of a new log. */
export function settingsOf(input: z.infer<typeof logInput>): Settings {
  const { content_type: contentType = null, ttl_s: ttlSeconds = null, expires_at: expiresAt = null } = input;
  return {
    ...plainSettings,
    ...{ contentType, ttlSeconds, expiresAt },
    retention: input.retention === undefined ? keepAll : retentionOf(input.retention),
    archive: input.archive === undefined ? archiveByDefault : archiveRuleOf(input.archive),
  };
}

function archiveRuleOf({ after_bytes, after_age_ms }: z.infer<typeof archive>): ArchiveRule {
  return { afterBytes: after_bytes, afterAgeMs: after_age_ms };
}

function retentionOf({ age_ms: ageMs, bytes, records }: z.infer<typeof retention>): Retention {
  return { ageMs, bytes, records };
}

const position = z.int().min(0);
const name = z.string().openapi({ description: "Its name." });
const time = z.int();

/** The state of a log. */
const stateShape = {
  earliest: position.openapi({ description: "The first record that is not trimmed." }),
  closed: z.boolean().openapi({ description: "It is sealed for ever." }),
  fencing_token: z.string().nullable().openapi({ description: "An append with another token is refused." }),
  retention,
  archive,
  archived: position.openapi({
    description: "Its own records before this one are in the archive, unless they were trimmed.",
  }),
  content_type: z.string().nullable().openapi({ description: "The media type of all records; null: none." }),
  ttl_s: z
    .int()
    .nullable()
    .openapi({ description: "It is deleted when it was not used for this long, s; null: never." }),
  expires_at: z
    .int()
    .nullable()
    .openapi({ description: "It is deleted then, ms since the epoch; null: never." }),
  fork: z
    .object({
      source: name,
      start: position.openapi({ description: "Its first own record. Records before it are its source's." }),
    })
    .nullable()
    .openapi({ description: "The log that it was forked from." }),
  created_at: time.openapi({ description: "When it was created, ms since the epoch." }),
};

const stateExample = {
  ...{ earliest: 0, closed: false, fencing_token: null },
  retention: { age_ms: 604_800_000, bytes: null, records: null },
  ...{ archive: { after_bytes: null, after_age_ms: null }, archived: 0 },
  ...{ content_type: null, ttl_s: null, expires_at: null, fork: null, created_at: 1_767_225_600_000 },
};

/** The next sequence number. */
export const tail = position.openapi({ description: "The next sequence number." });

/** A log, as the answer to its creation. */
export const createdOutput = z
  .object({
    name,
    tail,
    created: z.boolean().openapi({ description: "False: it existed already." }),
    ...stateShape,
  })
  .openapi("LogCreated", {
    example: { name: "orders", tail: 0, created: true, ...stateExample },
  });

export const logExample = {
  ...{ name: "orders", tail: 2, bytes: 36, timestamp: 1_767_225_600_000 },
  ...stateExample,
};

/** A log, as it is described. */
export const logOutput = z
  .object({
    name,
    tail,
    bytes: z.int().min(0).openapi({
      description: "Stored size of its records, in whole batches, without those of a fork's source.",
    }),
    timestamp: time.openapi({ description: "Time of its last append or change, ms since the epoch." }),
    ...stateShape,
    restored: z
      .object({
        from: name.openapi({ description: "Names the backup or the file." }),
        whole: z.boolean().openapi({ description: "False: its records are still being restored." }),
      })
      .optional()
      .openapi({ description: "Only of a log that comes from a file." }),
  })
  .openapi("Log", { example: logExample });

export function logOf({ name, tail, bytes, timestamp, state }: Description): z.infer<typeof logOutput> {
  const { restored } = state;
  const origin = restored && { restored: { from: restored.from, whole: restored.denseFrom === null } };
  return { name, tail, bytes, timestamp, ...stateOf(state), ...origin };
}

export function stateOf(state: LogState): z.infer<z.ZodObject<typeof stateShape>> {
  const { ageMs: age_ms, bytes, records } = state.retention;
  const { afterBytes: after_bytes, afterAgeMs: after_age_ms } = state.archive;
  return {
    ...{ earliest: state.earliest, closed: state.closed, fencing_token: state.fencingToken },
    ...{ content_type: state.contentType, ttl_s: state.ttlSeconds, expires_at: state.expiresAt },
    retention: { age_ms, bytes, records },
    ...{ archive: { after_bytes, after_age_ms }, archived: state.archived },
    fork: state.fork === null ? null : { source: state.fork.sourceName, start: state.start },
    created_at: state.createdAt,
  };
}
