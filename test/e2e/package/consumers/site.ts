// A Worker that has the server inside it.
import { Hono } from "hono";
import { hc } from "hono/client";
import { type Permissions, TimberlineNode, timberline } from "timberline";

export { TimberlineRunner } from "timberline";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace;
  readonly TIMBERLINE_RUNNERS: DurableObjectNamespace;
  readonly ADMIN: string;
}

export class EuropeanNode extends TimberlineNode {
  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, { ...env, TIMBERLINE_LEADER_REGIONS: "weur" });
  }
}

const everything: Permissions = { subject: null, actions: ["read", "append", "admin"], prefix: "" };

const app = new Hono<{ Bindings: Env }>();
const authorize = (request: Request, env: Env) =>
  request.headers.get("X-User") === env.ADMIN ? everything : null;
app.route("/log", timberline<Env>({ regions: ["weur"], origins: ["https://app.example"], authorize }));

// The site's own routes keep their types for Hono's client.
const chained = new Hono().get("/count", (c) => c.json({ count: 1 })).route("/", timberline());
const counted = hc<typeof chained>("/")
  .count.$get()
  .then((response) => response.json());
counted satisfies Promise<{ count: number }>;
// @ts-expect-error The count is a number.
counted satisfies Promise<{ count: string }>;

// @ts-expect-error A region that the platform does not have.
timberline({ regions: ["mars"] });

export default app;
