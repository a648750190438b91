import { applyD1Migrations, type D1Migration } from "cloudflare:test";
import { env, exports } from "cloudflare:workers";
import { client } from "timberline";
import { beforeAll, expect, inject, onTestFinished, test, vi } from "vitest";
import { type Invoice, invoices } from "../src/logs.ts";
// Loads the Worker now, so that the time for it does not count against the first test.
import "../src/worker/index.ts";
import { provider } from "../src/worker/provider.ts";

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

async function invoicesOf(user: { id: string }): Promise<Invoice[]> {
  await client.handlersIdle();
  const { records } = await client.log(invoices.of({ id: user.id })).page();
  return records.map(({ json }) => json);
}

test("an order that is sent and paid several times gets one invoice, and counts once in D1", async () => {
  const ann = await signUp("Ann");
  const place = async () => (await send(ann.cookie, "POST", "orders", order)).status;
  expect(await Promise.all([place(), place()])).toEqual([201, 201]);
  expect(await place()).toBe(201);
  expect((await send(ann.cookie, "POST", "orders", { ...order, quantity: 3 })).status).toBe(422);

  const [invoice] = await invoicesOf(ann);
  expect(invoice).toMatchObject({ product: "Lantern", quantity: 2, cents: 7800, status: "unpaid" });
  expect((await send(ann.cookie, "POST", "payments", invoice)).status).toBe(202);
  expect((await send(ann.cookie, "POST", "payments", invoice)).status).toBe(409);

  expect(await invoicesOf(ann)).toEqual([
    invoice,
    { ...invoice, status: "paying" },
    { ...invoice, status: "paid" },
  ]);
  const spending = await send(ann.cookie, "GET", "spending");
  expect(await spending.json()).toEqual([{ product: "Lantern", cents: 7800 }]);
});

test("twelve orders race for five tents, and the unpaid ones go back on sale", async () => {
  const joe = await signUp("Joe");
  const place = (quantity: number) =>
    send(joe.cookie, "POST", "orders", { id: crypto.randomUUID(), product: "Tent", quantity });
  const responses = await Promise.all(Array.from({ length: 12 }, () => place(1)));
  expect(responses.map(({ status }) => status).sort()).toEqual([
    ...Array(5).fill(201),
    ...Array(7).fill(409),
  ]);

  const [first, second] = await invoicesOf(joe);
  await send(joe.cookie, "POST", "payments", first);
  await client.handlersIdle();
  await client.handler("stock").fireTimers({ within: "15m" });

  const statuses = (await invoicesOf(joe)).map(({ status }) => status);
  expect(statuses).toEqual([...Array(5).fill("unpaid"), "paying", "paid", ...Array(4).fill("cancelled")]);
  expect((await send(joe.cookie, "POST", "payments", second)).status).toBe(409);
  expect(await (await place(5)).text()).toBe("Only 4 left.");
  expect((await place(4)).status).toBe(201);
});

test("a provider that takes the money but answers with errors charges once, and the order waits", async () => {
  const { charge } = provider;
  const failing = vi.spyOn(provider, "charge").mockImplementation(async (...request) => {
    await charge(...request);
    throw new Error("502 Bad Gateway");
  });
  onTestFinished(() => failing.mockRestore());
  const mia = await signUp("Mia");
  const invoice = await (await send(mia.cookie, "POST", "orders", order)).json<Invoice>();
  await send(mia.cookie, "POST", "payments", invoice);
  await vi.waitFor(() => expect(failing).toHaveBeenCalled(), 10_000);
  await client.handler("stock").fireTimers();
  expect((await send(mia.cookie, "POST", "payments", invoice)).status).toBe(409);

  failing.mockRestore();
  const history = await vi.waitFor(() => invoicesOf(mia), 15_000);
  expect(history.map(({ status }) => status)).toEqual(["unpaid", "paying", "paid"]);
  const charges = await env.DB.prepare("SELECT cents FROM charges WHERE user = ?").bind(mia.id).all();
  expect(charges.results).toEqual([{ cents: 7800 }]);
}, 30_000);

test("a declined card puts the order back on sale", async () => {
  const max = await signUp("Max");
  const place = () =>
    send(max.cookie, "POST", "orders", { id: crypto.randomUUID(), product: "Compass", quantity: 99 });
  await send(max.cookie, "POST", "payments", await (await place()).json<Invoice>());
  expect((await invoicesOf(max)).map(({ status }) => status)).toEqual(["unpaid", "paying", "cancelled"]);
  expect((await place()).status).toBe(201);
});

test("users see and pay only their own invoices, and can't write any", async () => {
  const [ben, eve] = [await signUp("Ben"), await signUp("Eve")];
  const invoice = await (await send(ben.cookie, "POST", "orders", order)).json<Invoice>();
  expect((await send(eve.cookie, "POST", "payments", invoice)).status).toBe(409);
  expect((await send(ben.cookie, "POST", "payments", invoice)).status).toBe(202);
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
