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

function send(cookie: string, method: string, path: string, body?: object | string, headers = {}) {
  return exports.default.fetch(`https://shop.example/api/${path}`, {
    method,
    headers: { "Content-Type": "application/json", Cookie: cookie, ...headers },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
}

const password = "correct horse";
const order = { type: "order", quantity: 2 };
const notPayable = { refusal: "This order is not waiting for your payment." };

interface User {
  readonly id: string;
  readonly cookie: string;
}

const callsOf = (product: string) => `products/v1/handlers/stock/logs/products%2F${product}/calls`;

function call({ cookie }: User, product: string, json: object, id: string = crypto.randomUUID()) {
  return send(cookie, "POST", callsOf(product), { json }, { "Idempotency-Key": id });
}

async function resultOf(response: Response) {
  expect(response.status).toBe(200);
  return (await response.json<{ result: { invoice: Invoice; refusal?: string } }>()).result;
}

const place = (user: User, product: string, quantity: number, id?: string) =>
  call(user, product, { type: "order", quantity }, id).then(resultOf);

const pay = (user: User, { product, number }: Invoice) =>
  call(user, product, { type: "pay", number }).then(resultOf);

async function signUp(name: string) {
  const response = await send("", "POST", "users", { name, password });
  const { id } = await response.json<{ id: string }>();
  return { id, cookie: response.headers.getSetCookie()[0].split(";")[0] };
}

async function invoicesOf(user: User): Promise<Invoice[]> {
  await client.handlersIdle();
  const { records } = await client.log(invoices.of({ id: user.id })).page();
  return records.map(({ json }) => json);
}

test("an order that is sent and paid several times gets one invoice, and counts once in D1", async () => {
  const ann = await signUp("Ann");
  const repeat = () => place(ann, "Lantern", 2, "first");
  const results = [...(await Promise.all([repeat(), repeat()])), await repeat()];
  const changed = await call(ann, "Lantern", { ...order, quantity: 3 }, "first");
  expect(await changed.text()).toContain("batch-mismatch");

  const [invoice] = await invoicesOf(ann);
  expect(results).toEqual(Array(3).fill({ invoice }));
  expect(invoice).toMatchObject({ product: "Lantern", quantity: 2, cents: 7800, status: "unpaid" });
  expect(await pay(ann, invoice)).toHaveProperty("invoice.status", "paying");
  expect(await pay(ann, invoice)).toEqual(notPayable);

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
  const results = await Promise.all(Array.from({ length: 12 }, () => place(joe, "Tent", 1)));
  expect(results.flatMap(({ refusal }) => refusal ?? [])).toEqual(Array(7).fill("Sold out."));

  const [first, second] = await invoicesOf(joe);
  await pay(joe, first);
  await client.handlersIdle();
  await client.handler("stock").fireTimers({ within: "15m" });

  const statuses = (await invoicesOf(joe)).map(({ status }) => status);
  expect(statuses).toEqual([...Array(5).fill("unpaid"), "paying", "paid", ...Array(4).fill("cancelled")]);
  expect(await pay(joe, second)).toEqual(notPayable);
  expect(await place(joe, "Tent", 5)).toEqual({ refusal: "Only 4 left." });
  expect(await place(joe, "Tent", 4)).toHaveProperty("invoice");
});

test("a provider that takes the money but answers with errors charges once, and the order waits", async () => {
  const { charge } = provider;
  const failing = vi.spyOn(provider, "charge").mockImplementation(async (...request) => {
    await charge(...request);
    throw new Error("502 Bad Gateway");
  });
  onTestFinished(() => failing.mockRestore());
  const mia = await signUp("Mia");
  const { invoice } = await place(mia, "Lantern", 2);
  await pay(mia, invoice);
  await vi.waitFor(() => expect(failing).toHaveBeenCalled(), 10_000);
  await client.handler("stock").fireTimers();
  expect(await pay(mia, invoice)).toEqual(notPayable);

  failing.mockRestore();
  const history = await vi.waitFor(() => invoicesOf(mia), 15_000);
  expect(history.map(({ status }) => status)).toEqual(["unpaid", "paying", "paid"]);
  const charges = await env.DB.prepare("SELECT cents FROM charges WHERE user = ?").bind(mia.id).all();
  expect(charges.results).toEqual([{ cents: 7800 }]);
}, 30_000);

test("a declined card puts the order back on sale", async () => {
  const max = await signUp("Max");
  await pay(max, (await place(max, "Compass", 99)).invoice);
  expect((await invoicesOf(max)).map(({ status }) => status)).toEqual(["unpaid", "paying", "cancelled"]);
  expect(await place(max, "Compass", 99)).toHaveProperty("invoice");
});

test("users see and pay only their own invoices, and can't write any", async () => {
  const [ben, eve] = [await signUp("Ben"), await signUp("Eve")];
  const { invoice } = await place(ben, "Lantern", 2);
  expect(await pay(eve, invoice)).toEqual(notPayable);
  expect(await pay(ben, invoice)).toHaveProperty("invoice.status", "paying");
  await client.handlersIdle();

  const path = `log/v1/logs/${encodeURIComponent(`users/${ben.id}/invoices`)}/records`;
  expect((await send(ben.cookie, "GET", path)).status).toBe(200);
  expect((await send(eve.cookie, "GET", path)).status).toBe(403);
  expect((await send("", "GET", path)).status).toBe(401);
  expect((await send(ben.cookie, "POST", path, { records: [{ json: {} }] })).status).toBe(403);
  expect(await (await send(eve.cookie, "GET", "spending")).json()).toEqual([]);
});

test("a bad order is refused, and so is a command that only handlers may send", async () => {
  const kim = await signUp("Kim");
  expect((await send(kim.cookie, "POST", callsOf("Lantern"), "{")).status).toBe(400);
  expect((await call(kim, "Lantern", { ...order, quantity: true })).status).toBe(422);
  expect((await call(kim, "Lantern", { ...order, note: "x".repeat(2000) })).status).toBe(413);
  expect((await call(kim, "Yacht", order)).status).toBe(404);
  expect((await call(kim, "Lantern", { type: "charged", number: 0 })).status).toBe(422);
});

test("a login needs the password, and ends with the logout", async () => {
  const name = "Lou";
  const { cookie } = await signUp(name);
  expect((await send("", "POST", "users", { name, password: "another one" })).status).toBe(409);
  expect((await send("", "POST", "session", { name, password: "another one" })).status).toBe(401);
  expect((await send("", "POST", "session", { name, password })).status).toBe(200);
  await send(cookie, "DELETE", "session");
  expect((await send(cookie, "POST", callsOf("Lantern"), { json: order })).status).toBe(401);
});
