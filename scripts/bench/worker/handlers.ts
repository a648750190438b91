import { handle } from "../../../src/index.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import worker from "../../../src/worker.ts";

export { TimberlineNode, TimberlineRunner } from "../../../src/worker.ts";

/** What the handlers have seen. On one machine, the Worker and the runners share this module. */
const seen = { records: 0, startsMs: [] as number[] };

handle("lone", { logs: "lone" }, ({ records }) => {
  for (const { timestamp } of records) seen.startsMs.push(Date.now() - timestamp);
});

for (const maxBatchSize of [100, 1_000])
  handle(`by-${maxBatchSize}`, { logs: "backlog/*", maxBatchSize }, ({ records }) => {
    seen.records += records.length;
  });

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  fetch: (request: Request, env: Env, ctx: ExecutionContext) =>
    request.url.endsWith("/seen") ? Response.json(seen) : worker.fetch(request, env, ctx),
};
