/** A counter that visitors may follow, through the API at `/visitors`. */
import { Hono } from "hono";
import { handle, timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

handle(
  "counter",
  { logs: "counters/*", state: { count: 0, secret: "" }, expose: { state: ["count"] } },
  (_, { state }) => ++state.count,
);

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default new Hono()
  .route(
    "/visitors",
    timberline({ authorize: () => ({ subject: null, actions: ["state"], prefix: "counters/" }) }),
  )
  .route("/", timberline());
