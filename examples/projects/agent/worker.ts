import { getAgentByName } from "agents";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { scheduled, timberline } from "timberline";
import { encodeId } from "timberline/client";
import * as z from "zod";
import type { Assistant } from "./assistant.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";
export { Assistant } from "./assistant.ts";

interface Env {
  readonly ASSISTANTS: DurableObjectNamespace<Assistant>;
  readonly TIMBERLINE_LOCAL?: string;
}

/** Replace this with your own login. Returns the user's ID, or null. */
const userOf = (_request: Request, env: Env): string | null =>
  env.TIMBERLINE_LOCAL === "on" ? "guest" : null;

const Name = z.string().regex(/^[a-z0-9][\w-]{0,63}$/i);
const Fork = z.object({ source: Name, until: z.int().min(0) });

const app = new Hono<{ Bindings: Env; Variables: { user: string } }>();

app.use("/agents/:name/*", bodyLimit({ maxSize: 16 * 1024 }), async (c, next) => {
  const user = userOf(c.req.raw, c.env);
  if (user === null) return c.text("Log in first.", 403);
  if (!Name.safeParse(c.req.param("name")).success) return c.text("This is not a valid name.", 400);
  c.set("user", encodeId(user));
  return next();
});

app.put("/agents/:name/questions/:id", async (c) => {
  const agent = await getAgentByName(c.env.ASSISTANTS, `${c.var.user}/${c.req.param("name")}`);
  await agent.ask(c.req.param("id"), await c.req.text());
  return c.body(null, 202);
});

app.put("/agents/:name", async (c) => {
  const { data, error } = Fork.safeParse(await c.req.json().catch(() => null));
  if (error) return c.json(error.issues, 400);
  const agent = await getAgentByName(c.env.ASSISTANTS, `${c.var.user}/${c.req.param("name")}`);
  const refusal = await agent.fork(`${c.var.user}/${data.source}`, data.until);
  return refusal === null ? c.body(null, 202) : c.text(refusal, 409);
});

const log = timberline<Env>({
  authorize(request, env) {
    const user = userOf(request, env);
    return user === null ? null : { subject: user, actions: ["read"], prefix: `agents/${encodeId(user)}/` };
  },
});
app.route("/log", log);

export default { fetch: app.fetch, scheduled };
