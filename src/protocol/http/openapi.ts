import { type ProblemName, problemTable } from "./problem-table.ts";
import * as z from "./zod.ts";

/** A problem, as it goes over the wire. */
export const problemOutput = z
  .object({
    type: z
      .string()
      .meta({ description: "Where the problem is documented.", example: "/problems/no-leader" }),
    title: z.string(),
    status: z.int(),
    detail: z.string(),
  })
  .loose()
  .meta({ ...z.named("Problem"), description: "RFC 9457; some types have more members." });

export type ProblemOutput = z.infer<typeof problemOutput>;

export const problemContent = { "application/problem+json": { schema: problemOutput } };

/** Every route may answer with a problem. */
export const errorResponses = {
  default: { description: "A problem (RFC 9457); GET /problems lists all.", content: problemContent },
};

/** The document's responses for these problems, by status. */
export function problemResponses(names: readonly ProblemName[]) {
  const byStatus = Map.groupBy(names, (name) => problemTable[name].status);
  return Object.fromEntries(
    Array.from(byStatus, ([status, kinds]) => [
      status,
      { description: kinds.map((kind) => `\`${kind}\``).join(", "), content: problemContent },
    ]),
  );
}
