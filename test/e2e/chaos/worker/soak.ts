/** The reference application, with the route by which its heap is measured. */
import { Hono } from "hono";
import { collectGarbage } from "../../../../scripts/bench/worker/collect-garbage.ts";
import shop from "../../../../scripts/bench/worker/reference.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default new Hono().get("/gc", collectGarbage).route("/", shop);
