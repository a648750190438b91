/** Takes jobs over HTTP, and does them in the background. */
import { type Context, Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { client, timberline } from "timberline";
import { type Job, Queue } from "./queue.ts";

export { TimberlineDispatcher, TimberlineNode } from "timberline";

const queue = new Queue(client);
const app = new Hono();

/** Does a job, or throws. This one calls a webhook: put your own work here. */
async function run({ id, task }: Job): Promise<void> {
  const { url, body } = task as { readonly url: string; readonly body: unknown };
  const headers = { "Content-Type": "application/json", "Idempotency-Key": id };
  const { ok, status } = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  if (!ok) throw new Error(`${url} answers ${status}`);
}

// Put your own login here. `npm start` needs no token.
app.use("/jobs", (c: Context, next) =>
  c.env.LOCAL === "on" ? next() : bearerAuth({ token: c.env.ADMIN_TOKEN })(c, next),
);

app.post("/jobs", async (c) => {
  const id = await queue.add(await c.req.json(), c.req.header("Idempotency-Key"));
  return c.json({ id }, 202);
});

// The API of the logs.
app.route("/", timberline());

export default {
  fetch: app.fetch,
  scheduled: () => queue.work(run, AbortSignal.timeout(55_000)),
};
