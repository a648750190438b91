import type { ProducerTuple } from "../../log/types.ts";
import * as z from "../../protocol/http/zod.ts";

/** `Stream-Closed: true`; any other value counts as absent (§4.1). */
export const closingHeader = z
  .string()
  .optional()
  .transform((value) => value?.toLowerCase() === "true")
  .describe("Set this to `true` to close the stream. This can't be undone.");

/** The end of a stream or of a page, and whether the stream is closed there. */
export function endHeaders(offset: string, closed: boolean): Record<string, string> {
  return { "Stream-Next-Offset": offset, ...(closed ? { "Stream-Closed": "true" } : {}) };
}

/** The state of a producer (§5.2.1): `seq` is the number of its newest batch. */
export function progressHeaders(producer: ProducerTuple | null, seq: number | null): Record<string, string> {
  if (producer === null) return {};
  return { "Producer-Epoch": String(producer.epoch), "Producer-Seq": String(seq ?? producer.seq) };
}
