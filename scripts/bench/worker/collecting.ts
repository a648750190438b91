/** A Worker whose memory `../live-memory.ts` can measure. */
import { Hono } from "hono";
import { timberline } from "../../../src/index.ts";
import { collectGarbage } from "./collect-garbage.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const app = new Hono();
app.get("/gc", collectGarbage);
app.route("/", timberline());

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default app;
