/** The store over HTTP. A key's `ETag` is its revision. */
import { type Context, Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { bodyLimit } from "hono/body-limit";
import { client, scheduled, timberline } from "timberline";
import { Store } from "./store.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

const store = new Store(client);
const app = new Hono();

// Put your own login here. `npm start` needs no token.
app.use("/store/*", (c: Context, next) =>
  c.env.TIMBERLINE_LOCAL === "on" ? next() : bearerAuth({ token: c.env.TIMBERLINE_ADMIN_TOKEN })(c, next),
);

// A value is a part of a record, which has at most 1 MiB. In JSON a byte can become six.
app.use("/store/*", bodyLimit({ maxSize: 128 * 1024 }));

app.get("/store", async (c) => {
  const after = c.req.query("after");
  if (after === undefined) return c.json(await store.list(c.req.query("prefix")));
  if (!/^\d+$/.test(after)) return c.text("`after` must be a revision.", 400);
  const update = await store.changes(Number(after), c.req.raw.signal);
  return update === null
    ? c.text("Some of these changes are forgotten. List all keys again.", 410)
    : c.json(update);
});

app.get("/store/:key{.+}", async (c) => {
  const entry = await store.get(c.req.param("key"));
  return entry === undefined ? c.notFound() : c.text(entry.value ?? "", 200, { ETag: `"${entry.revision}"` });
});

app.on(["PUT", "DELETE"], "/store/:key{.+}", async (c) => {
  const value = c.req.method === "PUT" ? await c.req.text() : undefined;
  const revision = await store.set(c.req.param("key"), value, expectedRevision(c.req.raw.headers));
  return revision === null
    ? c.text("Another revision is in force.", 412)
    : c.body(null, 204, { ETag: `"${revision}"` });
});

/**
 * `If-Match: "12"` is a condition on the key's revision, and `If-None-Match: *` says that there must be no
 * such key.
 */
function expectedRevision(headers: Headers): number | undefined {
  if (headers.get("If-None-Match") === "*") return 0;
  const match = headers.get("If-Match");
  return match === null ? undefined : Number(match.replaceAll('"', ""));
}

// The API of the log itself.
app.route("/", timberline());

export default { fetch: app.fetch, scheduled };
