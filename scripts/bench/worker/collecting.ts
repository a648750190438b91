/** A Worker whose memory `../live-memory.ts` can measure. It needs V8's flag `--expose-gc`. */
import { Hono } from "hono";
import { timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

declare const gc: () => void;

const app = new Hono();
app.get("/gc", (c) => {
  gc();
  // biome-ignore lint/suspicious/noDebugger: the inspector measures the heap while the isolate stands still.
  debugger;
  return c.body(null);
});
app.route("/", timberline());

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default app;
