import { applyD1Migrations, type D1Migration } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { client } from "timberline";
import { beforeAll, expect, inject, test } from "vitest";
import { invoices } from "../src/logs.ts";
// Loads the Worker now, so that the time for it does not count against the first test.
import "../src/worker/index.ts";

declare module "vitest" {
  interface ProvidedContext {
    migrations: D1Migration[];
  }
}

beforeAll(() => applyD1Migrations(env.DB, inject("migrations")));
// The first call creates the cluster, which can take seconds on a busy machine.
beforeAll(() => client.handlersIdle());

function send(cookie: string, method: string, path: string, body?: object | string): Promise<Response> {
  return exports.default.fetch(`https://shop.example/api/${path}`, {
    method,
    headers: { "Content-Type": "application/json", Cookie: cookie },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
}

const password = "correct horse";
const order = { id: "3f2b8c1e-5d4a-4e6f-9a7b-0c1d2e3f4a5b", product: "Lantern", quantity: 2 };

async function signUp(name: string) {
  const response = await send("", "POST", "users", { name, password });
  const { id } = await response.json<{ id: string }>();
  return { id, cookie: response.headers.getSetCookie()[0].split(";")[0] };
}

test("an order that is sent several times gets one invoice, and counts once in D1", async () => {
  const { id, cookie } = await signUp("Ann");
  const place = async () => (await send(cookie, "POST", "orders", order)).status;
  expect(await Promise.all([place(), place()])).toEqual([201, 201]);
  expect(await place()).toBe(201);
  expect((await send(cookie, "POST", "orders", { ...order, quantity: 3 })).status).toBe(422);

  await client.handlersIdle();

  const { records } = await client.log(invoices.of({ id })).page();
  expect(records.map(({ json }) => json)).toEqual([{ product: "Lantern", quantity: 2, cents: 7800 }]);
  expect(await (await send(cookie, "GET", "spending")).json()).toEqual([{ product: "Lantern", cents: 7800 }]);
});

test("users see only their own invoices and spending, and can't write invoices", async () => {
  const [ben, eve] = [await signUp("Ben"), await signUp("Eve")];
  await send(ben.cookie, "POST", "orders", order);
  await client.handlersIdle();

  const path = `log/v1/logs/${encodeURIComponent(`users/${ben.id}/invoices`)}/records`;
  expect((await send(ben.cookie, "GET", path)).status).toBe(200);
  expect((await send(eve.cookie, "GET", path)).status).toBe(403);
  expect((await send("", "GET", path)).status).toBe(401);
  expect((await send(ben.cookie, "POST", path, { records: [{ json: {} }] })).status).toBe(403);
  expect(await (await send(eve.cookie, "GET", "spending")).json()).toEqual([]);
});

test("a bad order is refused", async () => {
  const { cookie } = await signUp("Kim");
  expect((await send(cookie, "POST", "orders", "{")).status).toBe(400);
  expect((await send(cookie, "POST", "orders", { ...order, quantity: true })).status).toBe(400);
  expect((await send(cookie, "POST", "orders", { ...order, note: "x".repeat(2000) })).status).toBe(413);
});

test("a login needs the password, and ends with the logout", async () => {
  const name = "Lou";
  const { cookie } = await signUp(name);
  expect((await send("", "POST", "users", { name, password: "another one" })).status).toBe(409);
  expect((await send("", "POST", "session", { name, password: "another one" })).status).toBe(401);
  expect((await send("", "POST", "session", { name, password })).status).toBe(200);
  await send(cookie, "DELETE", "session");
  expect((await send(cookie, "POST", "orders", order)).status).toBe(401);
});
