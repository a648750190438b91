import { problemOutput } from "../http/openapi.ts";
import * as z from "../http/zod.ts";
import { appendedExample, appendOutput, recordOutput, snapshotOfPage } from "../records/schemas.ts";

const natural = z.int().min(0);
const appendId = natural.describe("The client's number for the append.");
const tailId = natural.describe("The client's number for the tail.");
const next = natural.describe("The first record that was not sent.");
const max = z.int().min(1);

/** A message with its name and its description in the OpenAPI document. */
const message = <Shape extends z.ZodRawShape>(name: string, description: string, shape: Shape) =>
  z.object(shape).openapi(name, { description });

/** A message of a node in a session. */
export const serverMessage = z
  .discriminatedUnion("kind", [
    message("SessionWelcome", "The first message: the limits for the client.", {
      kind: z.literal("welcome"),
      requests_max: max.describe("Unanswered requests."),
      characters_max: max.describe("Characters of their messages together."),
      message_characters_max: max.describe("Characters of one append. Other messages are short."),
      tails_max: max,
      credit_max: max.describe("Credit of all tails together, bytes."),
    }),

    appendOutput.extend({ kind: z.literal("appended"), id: appendId }).openapi("SessionAppended", {
      description: "The records of an append are committed.",
      example: { kind: "appended", id: 1, ...appendedExample },
    }),

    message("SessionTailing", "A tail has begun.", {
      kind: z.literal("tailing"),
      tail: tailId,
      next: natural.describe("The first record that the tail sends."),
      log_tail: natural.describe(
        "The log's next sequence number. The tail has caught up when it gets there.",
      ),
      credit: z.int().describe("The tail's first credit, bytes."),
    }),

    message("SessionUntailed", "A tail has ended, as its client asked.", {
      kind: z.literal("untailed"),
      tail: tailId,
    }),

    message(
      "SessionError",
      "The request with this `id` or `tail` was refused. The problem is the same as over HTTP.",
      { kind: z.literal("error"), id: natural.optional(), tail: natural.optional(), problem: problemOutput },
    ),

    message("SessionRecords", "The next records of a tail.", {
      kind: z.literal("records"),
      tail: tailId,
      snapshot: snapshotOfPage,
      records: z.array(recordOutput),
      next: natural.describe("Where to continue after a loss."),
      log_tail: natural.describe("The log's next sequence number."),
      bytes: natural.describe("The credit that these records used."),
    }),

    message(
      "SessionTailOver",
      "The tail is over: all of a closed log was sent, the log is deleted, this node can't read the next records, or a split has moved the log to another shard.",
      { kind: z.enum(["closed", "deleted", "unreadable", "moved"]), tail: tailId, next },
    ),

    message("SessionTrimmed", "The tail is over: its next records are trimmed.", {
      kind: z.literal("trimmed"),
      tail: tailId,
      next,
      earliest: natural.describe("The log's first record."),
    }),

    message(
      "SessionDropped",
      "The tail is over: its records waited too long, because it had no credit or its tenant had no room.",
      { kind: z.literal("dropped"), tail: tailId, resume: next },
    ),

    message("SessionPong", "The answer to a `ping`.", { kind: z.literal("pong") }),
  ])
  .openapi("SessionServerMessage");

export type ServerMessage = z.infer<typeof serverMessage>;
