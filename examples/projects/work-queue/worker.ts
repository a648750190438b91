/** Takes jobs over HTTP, and does them in the background. */
import { type Context, Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { client, handle, timberline } from "timberline";

export { TimberlineNode, TimberlineRunner } from "timberline";

interface Job {
  readonly url: string;
  readonly body: unknown;
}

// Each job calls another service: put your own work here.
handle<Job>("jobs", { logs: "jobs/*", maxRetries: 2 }, async ({ id, seq, json }, { emit, log, signal }) => {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": id };
  const answer = await fetch(json.url, { method: "POST", headers, body: JSON.stringify(json.body), signal });
  await answer.body?.cancel();
  if (!answer.ok) throw new Error(`${json.url} answers ${answer.status}`);
  emit("results", { json: { log, seq, status: answer.status } });
});

const app = new Hono();

// Put your own login here. `npm start` needs no token.
app.use("/jobs/*", (c: Context, next) =>
  c.env.TIMBERLINE_LOCAL === "on" ? next() : bearerAuth({ token: c.env.TIMBERLINE_ADMIN_TOKEN })(c, next),
);

app.post("/jobs/:queue{[a-z0-9]+}", async (c) => {
  const id = c.req.header("Idempotency-Key") ?? crypto.randomUUID();
  await client.log(`jobs/${c.req.param("queue")}`).append({ json: await c.req.json() }, { id });
  return c.json({ id }, 202);
});

// The API of the logs.
app.route("/", timberline());

export default app;
