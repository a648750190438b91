import * as z from "../http/zod.ts";
import { LINKS_MAX, streamPath, writtenPath } from "./configuration.ts";

const workerLengthMax = 256;

/** An id has room for the prefix of a token, and for a name below it. */
const idLengthMax = 255;

/** One or two dots are not an id, because URL parsers remove such a segment (URL Standard, path state). */
const idPattern = /^(?!\.{1,2}$)[^\s\p{Cc}]+$/u;

export const subscriptionId = z
  .string()
  .max(idLengthMax, `must have at most ${idLengthMax} characters`)
  .regex(idPattern, `must be 1 to ${idLengthMax} characters, without spaces, and not . or ..`)
  .refine((id) => id.isWellFormed(), "must be Unicode")
  .openapi({
    description: "The subscription's id; a slash in it is written %2F.",
    example: "billing",
    pattern: idPattern.source,
  });

/** A stream that is linked, or was. It need not be a valid path of a new stream. */
export const linkedPath = writtenPath.openapi({
  description: "A stream's path below the stream root.",
  example: "orders/eu",
});

/** The body that links streams (Durable Streams §6.4). */
export const streamsInput = z
  .object({ streams: z.array(streamPath).min(1).max(LINKS_MAX).describe("Their paths.") })
  .openapi("SubscriptionStreamsInput", { example: { streams: ["orders/eu"] } });

/** The body of a claim (§7.2). */
export const claimInput = z
  .object({
    worker: z
      .string()
      .min(1)
      .max(workerLengthMax)
      .refine((name) => name.isWellFormed(), "must be Unicode")
      .describe("The worker's name, which other workers see while it holds the lease."),
  })
  .openapi("ClaimInput", { example: { worker: "worker-1" } });

const wakeRef = {
  wake_id: z.string().max(idLengthMax).describe("The `wake_id` of the wake."),
  generation: z.int().min(0).describe("The `generation` of the wake."),
};

/** The body of a release (§7.2). */
export const wakeInput = z.object(wakeRef).openapi("WakeInput", {
  example: { wake_id: "w_1b4e28ba", generation: 1 },
  description: "The wake, as in its notification.",
});

/** The body of an acknowledgement (§7.1, §7.2). */
export const ackInput = z
  .object({
    ...wakeRef,
    acks: z
      .array(
        z.object({
          stream: linkedPath,
          offset: z.string().max(idLengthMax).describe("Where reading continues."),
        }),
      )
      .max(LINKS_MAX)
      .nullish()
      .describe(
        "How far streams were processed. All of them count, or none. Without this field, `done` acknowledges everything that the wake has reported. An empty list acknowledges nothing.",
      ),
    done: z.boolean().nullish().describe("The wake is over. Otherwise the lease is extended."),
  })
  .openapi("AckInput", { example: { wake_id: "w_1b4e28ba", generation: 1, done: true } });
