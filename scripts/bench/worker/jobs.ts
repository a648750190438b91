/** A work queue. One handler spreads jobs over 96 logs, and another sends each to the URL `RECEIVER`. */
import { env } from "cloudflare:workers";
import { z } from "zod";
import { handle, timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const { RECEIVER = "" } = env as { readonly RECEIVER?: string };
const Job = z.object({ path: z.string(), receipts: z.string() });

handle("routing", { logs: "jobs" }, ({ seq, json }, { emit }) => emit(`lanes/${seq % 96}`, { json }));

handle("sending", { logs: "lanes/*", schema: Job }, async ({ id, json }, { emit, signal }) => {
  const response = await fetch(RECEIVER + json.path, { method: "POST", body: id, signal });
  if (!response.ok) throw new Error(`The receiver answered ${response.status}.`);
  emit(json.receipts, { json: id });
});

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default timberline();
