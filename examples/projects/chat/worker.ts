/** A chat room: people in web pages and programs share one log. */
import { Hono } from "hono";
import { basicAuth } from "hono/basic-auth";
import { bodyLimit } from "hono/body-limit";
import { auth } from "hono/utils/basic-auth";
import { timingSafeEqual } from "hono/utils/buffer";
import { sha256 } from "hono/utils/crypto";
import { client, scheduled, timberline } from "timberline";
import { isProblem, type Log } from "timberline/client";
import { emptyRoom, type Message, type Room, roomAfter } from "./room.ts";

export { TimberlineNode, TimberlineRunner } from "timberline";

interface Env {
  readonly ASSETS: Fetcher;
  /** "on" on your own machine, where each password is right. */
  readonly TIMBERLINE_LOCAL?: string;
  readonly PASSWORD?: string;
  readonly AGENT_PASSWORD?: string;
}

const room = client.log("room") as Log<Message>;
const app = new Hono<{ Bindings: Env }>();

/** People choose a name, and share a password. Replace it by the login of your site. */
async function mayEnter(name: string, password: string, env: Env): Promise<boolean> {
  const expected = name === "agent" ? env.AGENT_PASSWORD : env.PASSWORD;
  return env.TIMBERLINE_LOCAL === "on" || (!!expected && timingSafeEqual(password, expected));
}
app.use(basicAuth({ verifyUser: (name, password, c) => mayEnter(name, password, c.env) }));

const nameOf = (request: Request): string => auth(request)?.username ?? "";

// The page can only read the log. So it is the Worker that says who wrote a message.
app.put("/messages/:id{[\\w-]{1,64}}", bodyLimit({ maxSize: 4096 }), async (c) => {
  const message = { name: nameOf(c.req.raw), text: await c.req.text() };
  // With the name in the id, nobody can suppress another's message by using its id first.
  const id = `message-${await sha256(message.name)}-${c.req.param("id")}`;
  try {
    const { end } = await room.append({ json: message }, { id });
    if (end >= nextSnapshot) c.executionCtx.waitUntil(saveRoom(end));
    return c.body(null, 204);
  } catch (error) {
    if (isProblem(error, "batch-mismatch")) return c.text("This id belongs to another message.", 422);
    throw error;
  }
});

/** The number of messages at which this instance saves the next snapshot. */
let nextSnapshot = 100;

/**
 * Saves the room, so that a page need not read all messages. They stay in the log: the agent may not have
 * read them yet.
 */
async function saveRoom(end: number): Promise<void> {
  nextSnapshot = end + 100;
  let [state, before] = [emptyRoom, 0];
  for await (const item of room.read<Room>({ from: "snapshot" })) {
    state = roomAfter(state, item);
    before = item.isSnapshot ? item.before : item.seq + 1;
  }
  await room.saveSnapshot(before, { json: state });
}

app.route(
  "/log",
  timberline<Env>({
    authorize: (request) => ({
      subject: nameOf(request),
      actions: nameOf(request) === "agent" ? ["read", "append", "create", "consume"] : ["read"],
      prefix: "room",
      // Then a page that is open connects again, and needs the password of that time.
      expiresAt: Date.now() + 3_600_000,
    }),
  }),
);

app.get("*", async (c) => {
  await room.create();
  return c.env.ASSETS.fetch(c.req.raw);
});

export default { fetch: app.fetch, scheduled };
