import { problemOutput } from "../http/openapi.ts";
import { appendedExample, appendOutput, recordOutput } from "../http/records-out/schemas.ts";
import * as z from "../http/zod.ts";

const natural = z.int().min(0);
const tail = natural.openapi({ description: "The client's number for the tail." });
const next = natural.openapi({ description: "The first record that was not sent." });
const max = z.int().min(1);

const welcome = z
  .object({
    kind: z.literal("welcome"),
    requests_max: max.openapi({ description: "Unanswered requests." }),
    characters_max: max.openapi({ description: "Characters of their messages together." }),
    message_characters_max: max.openapi({
      description: "Characters of one append. Other messages are short.",
    }),
    tails_max: max,
    credit_max: max.openapi({ description: "Credit of all tails together, bytes." }),
  })
  .openapi("SessionWelcome", { description: "The first message: the limits for the client." });

const appended = appendOutput
  .extend({
    kind: z.literal("appended"),
    id: natural.openapi({ description: "The client's number for the append." }),
  })
  .openapi("SessionAppended", {
    description: "The records of an append are committed.",
    example: { kind: "appended", id: 1, ...appendedExample },
  });

const tailing = z
  .object({
    kind: z.literal("tailing"),
    tail,
    next: natural.openapi({ description: "The first record that the tail sends." }),
    credit: z.int().openapi({ description: "The tail's first credit, bytes." }),
  })
  .openapi("SessionTailing", { description: "A tail has begun." });

const untailed = z
  .object({ kind: z.literal("untailed"), tail })
  .openapi("SessionUntailed", { description: "A tail has ended, as its client asked." });

const error = z
  .object({
    kind: z.literal("error"),
    id: natural.optional(),
    tail: natural.optional(),
    problem: problemOutput,
  })
  .openapi("SessionError", {
    description: "The request with this `id` or `tail` was refused. The problem is the same as over HTTP.",
  });

const records = z
  .object({
    kind: z.literal("records"),
    tail,
    records: z.array(recordOutput),
    next: natural.openapi({ description: "Where to continue after a loss." }),
    log_tail: natural.openapi({ description: "The log's next sequence number." }),
    bytes: natural.openapi({ description: "The credit that these records used." }),
  })
  .openapi("SessionRecords");

const over = z
  .object({ kind: z.enum(["closed", "deleted", "unreadable"]), tail, next })
  .openapi("SessionTailOver", {
    description:
      "The tail is over: all of a closed log was sent, the log is deleted, or this replica's copy is damaged.",
  });

const trimmed = z
  .object({
    kind: z.literal("trimmed"),
    tail,
    next,
    earliest: natural.openapi({ description: "The log's first record." }),
  })
  .openapi("SessionTrimmed", { description: "The tail is over: its next records are trimmed." });

const dropped = z.object({ kind: z.literal("dropped"), tail, resume: next }).openapi("SessionDropped", {
  description:
    "The tail is over: its records waited too long, because it had no credit or its tenant had no room.",
});

const pong = z.object({ kind: z.literal("pong") }).openapi("SessionPong");

/** A message of a node in a session. */
export const serverMessage = z
  .discriminatedUnion("kind", [
    welcome,
    appended,
    tailing,
    untailed,
    error,
    records,
    over,
    trimmed,
    dropped,
    pong,
  ])
  .openapi("SessionServerMessage");

export type ServerMessage = z.infer<typeof serverMessage>;
