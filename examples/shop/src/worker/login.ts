/** Accounts and sessions in D1. If your application has a login, keep it: the rest needs only `userOf`. */
import { env } from "cloudflare:workers";
import { type Context, Hono } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";
import { timingSafeEqual } from "hono/utils/buffer";
import { parse } from "hono/utils/cookie";
import { sha256 } from "hono/utils/crypto";
import { encodeBase64 } from "hono/utils/encode";
import * as z from "zod";
import { jsonBody, limits } from "./input.ts";

interface User {
  readonly id: string;
  readonly name: string;
}

const Credentials = z.object({ name: z.string().trim().min(1).max(40), password: z.string().min(8) });
const sessionSeconds = 7 * 24 * 3600;

/** The user whose session cookie the request has, or null. */
export async function userOf(request: Request): Promise<User | null> {
  const { session } = parse(request.headers.get("Cookie") ?? "");
  if (!session) return null;
  const query = "SELECT id, name FROM sessions JOIN users ON id = user WHERE token = ? AND expires > ?";
  return env.DB.prepare(query)
    .bind(await sha256(session), Date.now())
    .first<User>();
}

export const login = new Hono();

login.post("/users", limits, jsonBody(Credentials), async (c) => {
  const { name, password } = c.req.valid("json");
  const id = crypto.randomUUID();
  const insert = env.DB.prepare("INSERT OR IGNORE INTO users (id, name, password) VALUES (?, ?, ?)");
  const { meta } = await insert.bind(id, name, await hash(password, id)).run();
  return meta.changes === 0 ? c.text("This name is taken.", 409) : startSession(c, { id, name });
});

login.post("/session", limits, jsonBody(Credentials), async (c) => {
  const { name, password } = c.req.valid("json");
  const select = env.DB.prepare("SELECT * FROM users WHERE name = ?");
  const user = await select.bind(name).first<User & { password: string }>();
  if (user && (await timingSafeEqual(user.password, await hash(password, user.id))))
    return startSession(c, user);
  return c.text("The name or the password is wrong.", 401);
});

login.get("/session", async (c) => c.json(await userOf(c.req.raw)));

login.delete("/session", async (c) => {
  const token = await sha256(getCookie(c, "session") ?? "");
  await env.DB.prepare("DELETE FROM sessions WHERE token = ?").bind(token).run();
  deleteCookie(c, "session");
  return c.json(null);
});

async function startSession(c: Context, { id, name }: User): Promise<Response> {
  const token = crypto.randomUUID();
  const insert = env.DB.prepare("INSERT INTO sessions (token, user, expires) VALUES (?, ?, ?)");
  await env.DB.batch([
    insert.bind(await sha256(token), id, Date.now() + sessionSeconds * 1000),
    env.DB.prepare("DELETE FROM sessions WHERE expires < ?").bind(Date.now()),
  ]);
  const secure = c.req.url.startsWith("https:");
  setCookie(c, "session", token, { httpOnly: true, sameSite: "Lax", secure, maxAge: sessionSeconds });
  return c.json({ id, name });
}

async function hash(password: string, salt: string): Promise<string> {
  const utf8 = new TextEncoder();
  const key = await crypto.subtle.importKey("raw", utf8.encode(password), "PBKDF2", false, ["deriveBits"]);
  const algorithm = { name: "PBKDF2", hash: "SHA-256", salt: utf8.encode(salt), iterations: 100_000 };
  return encodeBase64(await crypto.subtle.deriveBits(algorithm, key, 256));
}
