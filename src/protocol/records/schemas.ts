import * as z from "../http/zod.ts";

export const appendedExample = {
  start: 0,
  end: 2,
  tail: 2,
  index: 3,
  term: 1,
  timestamp: 1_767_225_600_000,
  duplicate: false,
  closed: false,
};

/** The result of an append. */
export const appendOutput = z
  .object({
    start: z.int().min(0).describe("The first record's sequence number."),
    end: z.int().min(0).describe("The sequence number after the last record."),
    tail: z.int().min(0).describe("The next sequence number right after this append."),
    index: z.int().min(1).describe("A read with this `min_index` sees the records."),
    term: z.int().min(1).describe("The term of the leader."),
    timestamp: z.int().describe("The time of the records, in ms since the epoch."),
    duplicate: z
      .boolean()
      .describe("True if an earlier attempt already stored the batch. The positions are the original ones."),
    closed: z.boolean().describe("Whether the log is now closed."),
    created: z
      .literal(true)
      .optional()
      .describe("Present if this append created the log. Absent for a duplicate."),
  })
  .meta({ ...z.openApiName("Appended"), example: appendedExample });

/** A record in JSON, in the form in which it was sent. */
export const recordOutput = z
  .object({
    seq: z.int().min(0).describe("The record's sequence number."),
    timestamp: z
      .int()
      .describe(
        "When the record was appended, in ms since the epoch on the leader's clock. Timestamps never " +
          "decrease within a log.",
      ),
    headers: z.record(z.string(), z.string()).describe("The record's headers, as they were sent."),
    data: z.string().optional().describe("A text."),
    json: z.unknown().optional().describe("Any JSON value, exactly as it was sent."),
    base64: z.string().optional().describe("Bytes."),
  })
  .meta({
    ...z.openApiName("Record"),
    example: { seq: 0, timestamp: 1767225600000, headers: {}, json: { id: 1 } },
    description: "Exactly one of `data`, `json` and `base64`.",
  });

/** A log's snapshot in JSON. */
export const snapshotOutput = z
  .object({
    before: z.int().min(0).describe("The snapshot covers all records before this sequence number."),
    timestamp: z.int().describe("When the snapshot was stored, in ms since the epoch."),
    ...recordOutput.pick({ data: true, json: true, base64: true }).shape,
  })
  .meta({
    ...z.openApiName("Snapshot"),
    example: { before: 2, timestamp: 1767225600000, json: { count: 2 } },
    description:
      "The state of an application at a position in its log. Exactly one of `data`, `json` and `base64`.",
  });

/** The member `snapshot` of a page. */
export const snapshotOfPage = z
  .union([snapshotOutput, z.null()])
  .optional()
  .describe(
    "The state before the first record, or null if the log has no snapshot. Only present at the " +
      "start of a read from `snapshot`.",
  );
