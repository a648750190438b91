import { Hono } from "hono";
import * as z from "zod";
import { client, type HandlerContext, handle, timberline } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

const options = { logs: "orders/*", schema: z.object({ price: z.number() }), maxRetries: 0, retryDelay: 10 };

handle("invoicing", options, async ({ json }, { emit, env }: HandlerContext<{ CURRENCY: string }>) => {
  emit("invoices", { json: `${json.price} ${env.CURRENCY}` });
  if (json.price >= 1_000) emit("reviews", { json: json.price }, { delay: "1d" });
  // This append has no id, so it shows each call, also in a replay.
  await client.log("calls").append({ json: json.price });
});

export default new Hono().route(
  "/log",
  timberline({
    authorize: () => ({ subject: null, actions: ["read", "append", "admin"], prefix: "orders/" }),
  }),
);
