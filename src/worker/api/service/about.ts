// The liveness probe and the documentation of problems. None of these routes needs a token.

import { ProblemError, problemType } from "../../../protocol/http/problem.ts";
import { isProblemName, type ProblemName, problemTable } from "../../../protocol/http/problem-table.ts";
import * as z from "../../../protocol/http/zod.ts";
import { basePathOf } from "../../../protocol/platform/env.ts";
import { jsonResponseDoc, route } from "../../http/api-route.ts";
import { VERSION } from "./version.ts";

const running = { status: "ok", name: "timberline", version: VERSION };
const runningOutput = z
  .object({ status: z.string(), name: z.string(), version: z.string() })
  .meta({ ...z.openApiName("Running"), example: running });

/** `GET /healthz`. */
export const healthz = route({
  summary: "Check that the Worker is running",
  responses: { 200: jsonResponseDoc("The Worker is running this version.", runningOutput) },
  neverFails: true,
  handle: ({ c }) => c.json(running),
});

const kindOutput = z
  .object({ type: z.string(), status: z.int(), title: z.string(), description: z.string() })
  .meta(z.openApiName("ProblemKind"));

/** `GET /problems`. */
export const listProblems = route({
  summary: "List all problem types",
  responses: { 200: jsonResponseDoc("All problem types.", z.object({ problems: z.array(kindOutput) })) },
  neverFails: true,
  handle({ c }) {
    const names = Object.keys(problemTable).filter(isProblemName);
    return c.json({ problems: names.map((name) => outputOf(name, basePathOf(c.env))) });
  },
});

/** `GET /problems/{name}`: the meaning of a problem's `type`. */
export const describeProblem = route({
  summary: "Describe a problem type",
  params: z.object({ name: z.string().meta({ example: "no-leader" }) }),
  responses: { 200: jsonResponseDoc("The problem.", kindOutput) },
  handle({ c, params: { name } }) {
    if (!isProblemName(name)) throw new ProblemError("route-not-found", "There is no such problem.");
    return c.json(outputOf(name, basePathOf(c.env)));
  },
});

function outputOf(name: ProblemName, prefix: string): z.infer<typeof kindOutput> {
  const { status, title, description } = problemTable[name];
  return { type: problemType(name, prefix), status, title, description };
}
