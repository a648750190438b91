import { Hono } from "hono";
import { basicAuth } from "hono/basic-auth";
import { auth } from "hono/utils/basic-auth";
import { timingSafeEqual } from "hono/utils/buffer";
import { type Permissions, scheduled, timberline } from "timberline";
import { encodeId } from "timberline/client";
import "./auction.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

/** Replace this with your site's login. On your own machine, any password works. */
function mayEnter(name: string, password: string, env: Partial<Record<string, string>>) {
  const expected = env[`PASSWORD_${name}`];
  return env.TIMBERLINE_LOCAL === "on" || (!!expected && timingSafeEqual(password, expected));
}
const userOf = (request: Request) => auth(request)?.username ?? "";

/** An open page is checked again after five minutes, so that you can lock its user out. */
const expiry = () => Date.now() + 300_000;

function bidder(request: Request): Permissions {
  return { subject: userOf(request), actions: ["call", "state"], prefix: "lots/", expiresAt: expiry() };
}
function owner(request: Request): Permissions {
  const subject = userOf(request);
  return { subject, actions: ["state"], prefix: `users/${encodeId(subject)}/`, expiresAt: expiry() };
}

const app = new Hono<{ Bindings: { ASSETS: Fetcher } }>();
app.route("/admin", timberline()); // once deployed, it needs the admin token
app.use(basicAuth({ verifyUser: (name, password, c) => mayEnter(name, password, c.env) }));
app.route("/lots", timberline({ authorize: bidder }));
app.route("/account", timberline({ authorize: owner }));
app.get("/me", (c) => c.json(userOf(c.req.raw)));
app.get("*", (c) => c.env.ASSETS.fetch(c.req.raw));

export default { fetch: app.fetch, scheduled };
