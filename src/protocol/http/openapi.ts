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
  .meta({
    ...z.openApiName("Problem"),
    description: "An error in the format of RFC 9457. Some types have additional fields.",
  });

export type ProblemOutput = z.infer<typeof problemOutput>;

export const problemContent = { "application/problem+json": { schema: problemOutput } };

/** Every route may answer with a problem. */
export const errorResponses = {
  default: { description: "A problem (RFC 9457). GET /problems lists all types.", content: problemContent },
};

/** The OpenAPI responses for these problems, grouped by status. */
export function problemResponses(names: readonly ProblemName[]) {
  const byStatus = Map.groupBy(names, (name) => problemTable[name].status);
  return Object.fromEntries(
    Array.from(byStatus, ([status, kinds]) => [
      status,
      { description: kinds.map((kind) => `\`${kind}\``).join(", "), content: problemContent },
    ]),
  );
}
