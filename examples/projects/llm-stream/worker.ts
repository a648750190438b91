/**
 * Answers of a model that survive the page that shows them: their text is in a log, and not in a connection.
 */
import { type Context, Hono } from "hono";
import { basicAuth } from "hono/basic-auth";
import { bodyLimit } from "hono/body-limit";
import { csrf } from "hono/csrf";
import { auth } from "hono/utils/basic-auth";
import { timingSafeEqual } from "hono/utils/buffer";
import { sha256 } from "hono/utils/crypto";
import { client, scheduled } from "timberline";
import { Answers } from "timberline/ai";
import type { Writer } from "./writer.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";
export { Writer } from "./writer.ts";

interface Env {
  readonly ASSETS: Fetcher;
  readonly WRITERS: DurableObjectNamespace<Writer>;
  /** "on" on your own machine, where you need no password. */
  readonly TIMBERLINE_LOCAL?: string;
  readonly PASSWORD?: string;
}

const answers = new Answers(client);
const app = new Hono<{ Bindings: Env }>();

// Replace it by the login of your site. Any name will do.
const login = basicAuth({
  verifyUser: (_, password, { env }) => !!env.PASSWORD && timingSafeEqual(password, env.PASSWORD),
});
app.use((c, next) => (c.env.TIMBERLINE_LOCAL === "on" ? next() : login(c, next)));

/** The name has the user in it, so a guessed id reaches nobody else's chat. Hashes always fit into a name. */
async function chatOf(c: Context): Promise<string> {
  return `chats/${await sha256(auth(c.req.raw)?.username ?? "")}/${await sha256(c.req.param("id") ?? "")}`;
}

// A browser also sends the password with a form of another site, which `csrf` refuses.
app.post("/chats/:id", csrf(), bodyLimit({ maxSize: 16 * 1024 }), async (c) => {
  const chat = await chatOf(c);
  const hasBegun = await c.env.WRITERS.getByName(chat).begin(chat, await c.req.text());
  return c.body(null, hasBegun ? 204 : 409);
});
app.get("/chats/:id", async (c) => answers.resume(await chatOf(c), c.req.raw));
app.delete("/chats/:id", async (c) => answers.stop(await chatOf(c), c.req.raw));
app.get("*", (c) => c.env.ASSETS.fetch(c.req.raw));

export default { fetch: app.fetch, scheduled };
