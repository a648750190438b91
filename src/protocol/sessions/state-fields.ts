import * as z from "../http/zod.ts";

/** A state has the same fields in a session, in an event and in the answer to a read. */
export const stateFields = {
  state: z
    .record(z.string(), z.unknown())
    .describe("The state, migrated to the version of the deployed code."),
  position: z.int().describe("The state reflects the records before this sequence number."),
  start: z
    .int()
    .optional()
    .describe(
      "Where the state began, unless that is 0. It lacks earlier records, such as a fork's inherited ones.",
    ),
  epoch: z.int().describe("Changes when the log is restored or created again. It is 0 until the log exists."),
  index: z
    .int()
    .describe("When the state was read. Within an epoch, a higher index is never an older state."),
};
