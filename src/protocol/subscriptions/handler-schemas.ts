import { logName } from "../http/parameters.ts";
import * as z from "../http/zod.ts";

export const handlersQuery = z.object({
  type: z
    .literal("handler")
    .optional()
    .describe("Lists the Worker's handlers instead. It needs a token for all logs."),
  log: logName
    .optional()
    .openapi({ description: "Only those of this log. Handlers then have the figures of this log alone." }),
});

export const handlerInput = z
  .strictObject({
    type: z.literal("handler").describe("The id is the name of a handler. It needs a token for all logs."),
    action: z.enum(["pause", "resume", "replay"]).describe("`resume` also tries failed records again."),
    log: logName.optional().openapi({ description: "Replays only this log." }),
    seq: z.int().min(0).optional().describe("With `log`: replays from this record."),
    timestamp: z.int().min(0).optional().describe("Replays from this time, ms since the epoch."),
  })
  .refine(
    ({ action, log, timestamp }) => action === "replay" || (log ?? timestamp) === undefined,
    "takes log and timestamp only for a replay",
  )
  .refine(
    ({ log, seq, timestamp }) => seq === undefined || (log && timestamp === undefined),
    "takes seq only with log, and without timestamp",
  )
  .openapi("HandlerInput", { example: { type: "handler", action: "pause" } });

export type HandlerInput = z.infer<typeof handlerInput>;

const lastError = z
  .object({
    log: z.string().describe("The log of the call that failed."),
    seq: z.int().describe("The call's first record."),
    message: z.string().describe("What the handler threw."),
    at: z.int().describe("When, ms since the epoch."),
  })
  .nullable()
  .describe("The newest failure. It stays after the log has gone on.");

const lag = z.int().describe("How many records are not handled yet.");

const handlerLog = z.object({
  name: z.string().describe("The log's name."),
  position: z.int().describe("The next record that the handler gets."),
  lag,
  status: z.enum(["active", "failing", "stopped"]).describe("A stopped log waits for `resume` or `replay`."),
  last_error: lastError,
});

const handlerOutput = z.object({
  name: z.string().describe("The handler's name."),
  pattern: z.string().describe("The names of its logs."),
  status: z
    .enum(["active", "paused", "failing", "stopped"])
    .describe("Paused, or the status of its worst log."),
  lag,
  last_error: lastError,
  dead_letter_log: z.string().describe("The log of its dead letters."),
  dead_letters: z.int().describe("How many records that log has."),
  logs: z.array(handlerLog).describe("At most 100 of its logs, the worst first."),
  logs_complete: z.boolean().describe("False: it has so many logs that `lag` counts only some."),
});

export type HandlerOutput = z.infer<typeof handlerOutput>;

export const handlersOutput = z
  .object({ handlers: z.array(handlerOutput) })
  .openapi("Handlers", { example: { handlers: [] } });
