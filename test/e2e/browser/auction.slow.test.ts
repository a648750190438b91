import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import type { DeclaredHandler } from "../../../src/client/calls.ts";
import { Timberline } from "../../../src/client/index.ts";
import { bearerHeaders, crashLeader } from "../../../src/tools/local/requests.ts";
import { useSite } from "../../support/examples/site.ts";
import { useChromium } from "./chromium.ts";

const token = crypto.randomUUID();
const site = useSite("auction", {
  TIMBERLINE_ADMIN_TOKEN: token,
  // The quota in production. A local cluster's default is a fifth of it.
  TIMBERLINE_TENANT_QUOTA: "0.25",
  PASSWORD_ann: "a",
  PASSWORD_ben: "b",
  PASSWORD_eve: "e",
});
// The tests fire the timers, so that no lot closes early on a slow machine.
site.edit("auction.ts", '"30s"', '"1h"');
const showGrants = 'app.get("/grants", (c) => c.json([bidder(c.req.raw), owner(c.req.raw)]));';
site.edit("worker.ts", 'app.get("/me"', `${showGrants} app.get("/me"`);

const browsers = {
  ann: useChromium({ username: "ann", password: "a" }),
  ben: useChromium({ username: "ben", password: "b" }),
};

const admin = () => new Timberline({ url: `${site.url}/admin`, token });
const auction = () => admin().handler<DeclaredHandler<object, object>>("auction");
const open = (log: string, reserve: number) => auction().call(log, { json: { type: "open", reserve } });
const stateOf = async (log: string) => (await auction().state(log)).state;
const bidOf = (amount: number) => ({ type: "bid", amount });

const loginOf = (credentials: string) => ({ Authorization: `Basic ${btoa(credentials)}` });
const eve = loginOf("eve:e");
const mounts = ["lots", "account", "admin"];

function sendAsEve(request: string, body?: unknown, headers = {}): Promise<Response> {
  const [method = "", path] = request.split(" ");
  return fetch(`${site.url}/${path}`, {
    method,
    headers: { ...eve, "Content-Type": "application/json", ...headers },
    body: JSON.stringify(body),
  });
}

async function statusOf(...request: Parameters<typeof sendAsEve>): Promise<number> {
  const response = await sendAsEve(...request);
  await response.arrayBuffer();
  return response.status;
}

/** Tries a request at each of the Worker's APIs. */
async function expectForbidden(method: string, path: string, body?: unknown): Promise<void> {
  const statuses = await Promise.all(mounts.map((mount) => statusOf(`${method} ${mount}/v1/${path}`, body)));
  expect(statuses, `${method} ${path}`).toEqual([403, 403, 401]);
}

/** Sends one message in a session of Eve's, and collects the answers as they come. */
function sessionOfEve(message: object) {
  // Unlike a browser's WebSocket, that of Node takes headers.
  const socket = new WebSocket(`${site.url}/lots/v1/sessions`, { headers: eve } as never);
  let received = "";
  socket.addEventListener("open", () => socket.send(JSON.stringify(message)));
  socket.addEventListener("message", ({ data }) => {
    received += data;
  });
  return { received: () => received, [Symbol.dispose]: () => socket.close() };
}

/** Tries each way to store a record that is not a call. */
async function expectNoAppend(log: string, json: object): Promise<void> {
  await expectForbidden("POST", `logs/${encodeURIComponent(log)}/records`, { records: [{ json }] });
  await expectForbidden("POST", `stream/${log}`, json);
  using session = sessionOfEve({ kind: "append", id: 1, log, records: [{ json }] });
  await expect.poll(session.received).toContain("forbidden");
}

test("Eve can't bid as Ann", async () => {
  await open("lots/clock", 0);
  const calls = "POST lots/v1/handlers/auction/logs/lots%2Fclock/calls";
  const json = bidOf(10);
  const forged = { "timberline-call": "auction ann" };

  expect(await statusOf(calls, { json }, loginOf("ann:e"))).toBe(401);
  expect(await statusOf(`${calls}?caller=ann`, { json })).toBe(403);
  expect(await statusOf(calls, { json, caller: "ann" })).toBe(400);
  // She lures Ann to her own site, where Ann's browser adds the login.
  expect(await statusOf(calls, { json }, { ...loginOf("ann:a"), Origin: "https://eve.example" })).toBe(403);
  await expectNoAppend("lots/clock", json);
  expect(await admin().log("lots/clock").describe()).toMatchObject({ tail: 1 });

  // These claims are dropped, so the bid is her own.
  const id = { "Idempotency-Key": "bid-1" };
  await statusOf(
    calls,
    { json: { ...json, caller: "ann", leader: "ann" }, headers: forged },
    { ...forged, ...id },
  );
  expect(await stateOf("lots/clock")).toMatchObject({ high: 10, leader: "eve" });
  // Nor has she used up Ann's id.
  await statusOf(calls, { json: bidOf(11) }, { ...loginOf("ann:a"), ...id });
  expect(await stateOf("lots/clock")).toMatchObject({ high: 11, leader: "ann" });
});

test("Eve can't read the reserve, or Ann's wallet", async () => {
  const log = "lots/lamp";
  await open(log, 987_654_321);
  const path = "handlers/auction/logs/lots%2Flamp/state";
  const secret = /reserve|987654321/;

  using session = sessionOfEve({ kind: "follow-state", reader: 1, handler: "auction", log });
  await expect.poll(session.received).toContain('"high":0');
  const stream = await sendAsEve(`GET lots/v1/${path}`, undefined, { Accept: "text/event-stream" });
  await auction().call(log, { json: bidOf(5) }, { caller: "ann" });
  await expect.poll(session.received).toContain('"high":5');
  let events = "";
  for await (const text of stream.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    events += text;
    if (/"high":5.*\n/.test(events)) break;
  }
  for (const text of [session.received(), events, await (await sendAsEve(`GET lots/v1/${path}`)).text()]) {
    expect(text).toContain('"high":5');
    expect(text).not.toMatch(secret);
  }

  // The reserve is also in the log's first record.
  using records = sessionOfEve({ kind: "follow", reader: 1, log, from: 0 });
  await expect.poll(records.received).toContain("forbidden");
  for (const other of [
    ...["records?from=0", "export", "snapshot"].map((part) => `logs/lots%2Flamp/${part}`),
    ...["states", "timers", "dead-letters"].map((part) => `handlers/auction/${part}`),
    `handlers-activity?log=${log}`,
    `stream/${log}?offset=-1`,
    "cluster/backup",
    "handlers/wallet/logs/users%2Fann%2Fwallet/state",
  ])
    await expectForbidden("GET", other);
  const fork = { "Stream-Forked-From": `/v1/stream/${log}` };
  expect(await statusOf("PUT account/v1/stream/users/eve/copy", undefined, fork)).toBe(403);
});

test("Eve can't say that she has paid, and gets no lot that she can't pay for", async () => {
  const log = "lots/ring";
  await open(log, 50);
  const lot = "handlers/auction/logs/lots%2Fring";
  const calls = `POST lots/v1/${lot}/calls`;
  expect(await statusOf(calls, { json: bidOf(500) })).toBe(200);

  for (const type of ["paid", "close", "open"])
    expect(await statusOf(calls, { json: { type, amount: 501, reserve: 0 } })).toBe(422);
  expect(await statusOf(calls, { data: '{"type":"paid"}' })).toBe(422);
  await expectNoAppend(log, { type: "paid" });
  await expectForbidden("PUT", `${lot}/state`, { state: { phase: "sold" }, revision: "" });
  await expectForbidden("POST", "handlers/auction/timers/fire", { log });
  // Her wallet would answer this charge with "paid".
  const charge = { lot: "ring", price: 0 };
  await expectForbidden("POST", "handlers/wallet/logs/users%2Feve%2Fwallet/calls", { json: charge });
  await expectForbidden("POST", "handlers/wallet/logs/lots%2Fring/calls", { json: { type: "paid" } });
  await expectNoAppend("users/eve/wallet", charge);
  expect(await admin().log(log).describe()).toMatchObject({ tail: 2 });

  await auction().fireTimers({ log });
  await admin().handlersIdle();
  expect(await stateOf(log)).toMatchObject({ phase: "not sold" });
});

// With a whole tenant's unread messages in her account, and a user's in `lots/`, she could pause the readers
// of all bidders. `node/sessions/unread.test.ts` shows that two shares of a user are too little for that.
test("Eve has only a user's share, also in her own account", async () => {
  const grants = await (await sendAsEve("GET grants")).json();
  expect(grants).toMatchObject([{ subject: "eve" }, { subject: "eve" }]);
});

async function bid(page: Page, amount: number): Promise<void> {
  // The form is cleared when the previous bid has its result.
  await page.locator("[type=submit]:enabled").waitFor();
  await page.getByLabel("Your bid").fill(String(amount));
  await page.getByRole("button").click();
}

const shows = (page: Page, text: string) => expect.poll(() => page.innerText("main")).toContain(text);

test("two browsers follow a lot through a crash of the leader, a repair and a migration", async () => {
  const log = "lots/vase";
  const [{ page: ann }, { page: ben }] = await Promise.all([
    browsers.ann.open(site.url),
    browsers.ben.open(site.url),
  ]);
  const bothShow = (text: string) => Promise.all([shows(ann, text), shows(ben, text)]);
  let pushed = "";
  ben.on("websocket", (socket) =>
    socket.on("framereceived", ({ payload }) => {
      pushed += payload;
    }),
  );

  await bothShow("The vase is not open");
  await open(log, 50);
  await bid(ann, 20);
  await bothShow("$20 by ann");
  await bid(ben, 15);
  await shows(ben, "too low");

  await Promise.all([crashLeader(site.url, bearerHeaders(token)), bid(ben, 300)]);
  await bothShow("$300 by ben");

  // Ben meant 30.
  for await (const { state, revision } of auction().states({ log }))
    await auction().setState(log, { ...state, high: 30 }, { revision });
  await bothShow("$30 by ben");

  // No record follows the migration, so the stored state still has the old version.
  const migration = "version: 1, migrations: { 1: (old) => ({ ...old, high: 2 * old.high }) },";
  site.edit("auction.ts", "logs: lots,", `logs: lots, ${migration}`);
  await bothShow("$60 by ben");
  await bid(ann, 70);
  await bothShow("$70 by ann");

  // Three bids have left one timer.
  expect(await auction().fireTimers({ log })).toEqual({ count: 1 });
  await bothShow("The vase is sold");
  await Promise.all([shows(ann, "ann has $30 · live"), shows(ben, "ben has $100 · live")]);
  await expect.poll(() => pushed).toContain("following-state");
  expect(pushed).not.toContain("reserve");
});
