import { Hono } from "hono";
import { getCookie } from "hono/cookie";
import { client, TimberlineNode as Node, type Permissions, timberline } from "../../../../src/index.ts";

export { TimberlineCache, TimberlineRunner, TimberlineService } from "../../../../src/index.ts";

type NodeParts = ConstructorParameters<typeof Node>;

/** It falls asleep soon, whatever the variable says. */
export class TimberlineNode extends Node {
  constructor(ctx: NodeParts[0], env: NodeParts[1]) {
    super(ctx, { ...env, TIMBERLINE_SLEEP_AFTER_MS: "200" });
  }
}

/** Knows users by a cookie: each has the logs below its name. A guest may only read. */
function authorize(request: Request): Permissions | null {
  const user = /(?:^|; )user=(\w+)/.exec(request.headers.get("Cookie") ?? "")?.[1];
  if (user === "guest") return { subject: null, actions: ["read"], prefix: "guest/" };
  return user === undefined
    ? null
    : { subject: null, actions: ["read", "append", "admin"], prefix: `${user}/` };
}

const app = new Hono();
app.get("/", (c) => c.text(`Hello ${getCookie(c, "user") ?? "stranger"}`));
app.post("/orders", async (c) => c.json(await client.log("ann/sold").append({ json: await c.req.json() })));
app.get("/orders", async (c) => c.json(await client.log("ann/cached").page({ consistency: "cached" })));
app.route("/log", timberline({ regions: ["weur", "enam", "apac"], authorize }));
app.route("/sites/:site/log", timberline({ authorize }));
// For the program that starts the cluster, and waits until it is ready.
app.route("/", timberline());

export default app;
