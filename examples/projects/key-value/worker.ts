/** The store over HTTP. A key's `ETag` is its revision. */
import { type Context, Hono } from "hono";
import { bearerAuth } from "hono/bearer-auth";
import { bodyLimit } from "hono/body-limit";
import { HTTPException } from "hono/http-exception";
import { scheduled, timberline } from "timberline";
import { encodeId, isProblem } from "timberline/client";
import { store } from "./store.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

const app = new Hono();

// Put your own login here. `npm start` needs no token.
app.use("/store/*", (c: Context, next) =>
  c.env.TIMBERLINE_LOCAL === "on" ? next() : bearerAuth({ token: c.env.TIMBERLINE_ADMIN_TOKEN })(c, next),
);

// A state has at most 128 KiB, and in JSON a byte can become six.
app.use("/store/*", bodyLimit({ maxSize: 16 * 1024 }));

// A log's name has at most 255 characters.
app.use("/store/:key{.+}", async (c, next) =>
  encodeId(c.req.param("key")).length > 250 ? c.text("The key is too long.", 414) : next(),
);

app.get("/store/:key{.+}", async (c) => {
  const { state } = await store.state(c.req.param()).catch((error) => {
    // An operator has erased the key. The next write starts its log again.
    throw isProblem(error, "log-not-found") ? new HTTPException(404) : error;
  });
  return state.value === null ? c.notFound() : c.text(state.value, 200, { ETag: `"${state.revision}"` });
});

app.on(["PUT", "DELETE"], "/store/:key{.+}", async (c) => {
  const value = c.req.method === "PUT" ? await c.req.text() : null;
  const ifRevision = expectedRevision(c.req.raw.headers);
  const revision = await store.call(c.req.param(), { json: { value, ifRevision } }, { recreate: true });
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
  // A tag that the store never gave out matches no revision. Compression adds `W/` to a tag.
  return match === null ? undefined : Number(/^(?:W\/)?"([1-9]\d{0,14})"$/.exec(match)?.[1] ?? -1);
}

// Timberline's own API, through which watchers follow the log `changes`.
app.route("/", timberline());

export default { fetch: app.fetch, scheduled };
