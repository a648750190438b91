/** A small application, whose first requests `../cold/` measures. */
import { client, handle, timberline } from "../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const counter = handle(
  "counter",
  { logs: "counters/*", state: { count: 0 } },
  (_, { state }) => ++state.count,
);
const api = timberline<object>({ basePath: "/" });

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  async fetch(request: Request, env: object, ctx: ExecutionContext): Promise<Response> {
    if (request.url.endsWith("/own/append"))
      return Response.json(await client.log("bench").append({ json: 1 }));
    if (request.url.endsWith("/own/call"))
      return Response.json(await counter.call("counters/a", { json: 1 }));
    return api.fetch(request, env, ctx);
  },
};
