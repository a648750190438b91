import { problemOutput } from "../http/openapi.ts";
import * as z from "../http/zod.ts";
import { appendedExample, appendOutput, recordOutput, snapshotOfPage } from "../records/schemas.ts";
import { stateFields } from "./state-fields.ts";

const natural = z.int().min(0);
const appendId = natural.describe("The client's number for the append.");
const readerId = natural.describe("The client's number for the reader.");
const next = natural.describe("The first record that was not sent.");
const epoch = natural
  .optional()
  .describe("The epoch of the record before `next`, if there is one. Resume with both.");
const max = z.int().min(1);
const credit = z.int().describe("The reader's initial credit, in bytes.");
const ttl_s = natural.optional().describe("The log's time to live. An idle reader does not renew it.");
const stateBytes = natural.describe("The credit that this message used.");

/** A message with its name and its description in the OpenAPI document. */
const message = <Shape extends z.ZodRawShape>(name: string, description: string, shape: Shape) =>
  z.object(shape).meta({ ...z.openApiName(name), description });

/** A message from the node. */
export const serverMessage = z
  .discriminatedUnion("kind", [
    message("SessionWelcome", "The first message: the limits for the client.", {
      kind: z.literal("welcome"),
      slots: z
        .object({ from: natural, until: natural })
        .describe("The hash slots of the session's shard. `until` is exclusive."),
      requests_max: max.describe("Unanswered requests."),
      characters_max: max.describe("The maximum total length of all unanswered requests, in characters."),
      message_characters_max: max.describe(
        "The maximum length of one append, in characters. Other messages must be short.",
      ),
      readers_max: max,
      credit_max: max.describe("The maximum total credit of all live readers, in bytes."),
    }),

    appendOutput.extend({ kind: z.literal("appended"), id: appendId }).meta({
      ...z.openApiName("SessionAppended"),
      description: "The records of an append are committed.",
      example: { kind: "appended", id: 1, ...appendedExample },
    }),

    message("SessionFollowing", "A live reader has begun.", {
      kind: z.literal("following"),
      reader: readerId,
      next: natural.describe("The first record that the reader gets."),
      epoch,
      log_tail: natural.describe(
        "The log's next sequence number. The reader has caught up when it gets there.",
      ),
      credit,
      ttl_s,
    }),

    message("SessionFollowingState", "The reader of a state has begun.", {
      kind: z.literal("following-state"),
      reader: readerId,
      credit,
      ttl_s,
    }),

    message("SessionState", "The current state, or a newer one.", {
      kind: z.literal("state"),
      reader: readerId,
      ...stateFields,
      bytes: stateBytes,
    }),

    message(
      "SessionStateChanged",
      "The state may have changed, but this node can't send it. Read it over HTTP.",
      {
        kind: z.literal("state-changed"),
        reader: readerId,
        epoch: stateFields.epoch,
        index: stateFields.index,
        bytes: stateBytes,
      },
    ),

    message("SessionUnfollowed", "A live reader has ended, as its client asked.", {
      kind: z.literal("unfollowed"),
      reader: readerId,
    }),

    message(
      "SessionError",
      "The request with this `id` or `reader` was refused. The problem is the same as over HTTP.",
      {
        kind: z.literal("error"),
        id: natural.optional(),
        reader: natural.optional(),
        problem: problemOutput,
      },
    ),

    message("SessionRecords", "The next records of a live reader.", {
      kind: z.literal("records"),
      reader: readerId,
      snapshot: snapshotOfPage,
      records: z.array(recordOutput),
      next: natural.describe("Where to resume if the connection is lost."),
      epoch,
      log_tail: natural.describe("The log's next sequence number."),
      bytes: natural.describe("The credit that these records used."),
    }),

    message(
      "SessionReaderOver",
      "The reader has ended. Either it has reached the end of a closed log, the log was deleted, " +
        "this node can't read the next records, or a split has moved the log to another shard.",
      { kind: z.enum(["closed", "deleted", "unreadable", "moved"]), reader: readerId, next },
    ),

    message("SessionTrimmed", "The reader has ended because its next records were trimmed.", {
      kind: z.literal("trimmed"),
      reader: readerId,
      next,
      earliest: natural.describe("The log's first record."),
    }),

    message(
      "SessionDropped",
      "The reader was dropped. Either its records waited too long for credit or for its tenant's " +
        "quota, the log that it was waiting for was created with a time to live, or its state is no " +
        "longer exposed.",
      { kind: z.literal("dropped"), reader: readerId, resume: next },
    ),

    message("SessionPong", "The answer to a `ping`.", { kind: z.literal("pong") }),
  ])
  .meta(z.openApiName("SessionServerMessage"));

export type ServerMessage = z.infer<typeof serverMessage>;
