/** What clients keep, and bring back after a deployment. The OpenAPI document only says that it is a text. */

import { deepStrictEqual } from "node:assert/strict";
import { SignJWT } from "jose";
import { chatRoute } from "../../../../src/client/ai/route.ts";
import { Timberline } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { defineHandler } from "../../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../../src/handlers/runner/errors.ts";
import type { claimsSchema } from "../../../../src/protocol/auth/claims.ts";
import { formatPosition, parsePosition } from "../../../../src/protocol/http/position.ts";
import { formatOffset, parseOffset } from "../../../../src/protocol/http/stream-offset.ts";
import type * as z from "../../../../src/protocol/http/zod.ts";
import { closeCodes, SESSION_PROTOCOL } from "../../../../src/protocol/sessions/protocol.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { decodeCursor, encodeCursor } from "../../../../src/worker/api/changes/cursor.ts";
import { encodePositionsCursor } from "../../../../src/worker/api/cluster/steps.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { Harness, oneRegion } from "../../../support/worker/api/harness.ts";
import type { Complete } from "./complete.ts";
import { jsonLine, withoutNumbers } from "./files.ts";

export async function* clientLines(): AsyncGenerator<string> {
  yield jsonLine("session", [SESSION_PROTOCOL, ...Object.values(closeCodes)]);
  yield* positions();
  const app = new HandlerApp({ nodes: 1 });
  const api = new Harness(oneRegion, new ScriptedNodes(app.cluster));
  declarations().push(bill);
  try {
    await app.deployAll([bill]);
    for (const log of ["in/a", "in/b"]) app.append(log, "waits", "fails");
    await app.pass(1_000);
    yield* cursors(api);
    yield* tags(api);
    yield await token(api);
  } finally {
    declarations().length = 0;
  }
  yield* chat(new Harness(oneRegion));
}

const bill = defineHandler(
  "bill",
  { logs: "in/*", state: { count: 0 }, onFailure: "dead-letter" },
  {
    form: "record",
    run({ json }, { emit, state }) {
      if (json === "fails") throw new NonRetryableError("invalid");
      Object.assign(state as object, { count: 1 });
      emit("later", { json }, { delay: "1d" });
    },
  },
);

function* positions(): Generator<string> {
  for (const epoch of [undefined, 3]) {
    const [position, offset] = [formatPosition(1, epoch), formatOffset(1, 2, epoch)];
    deepStrictEqual(parsePosition(position), { at: "seq", seq: 1, ...(epoch && { epoch }) });
    deepStrictEqual(parseOffset(offset), { seq: 1, byte: 2, ...(epoch && { epoch }) });
    yield `position ${position}`;
    yield `stream-offset ${offset}`;
  }
}

/** Each list has two items, and its cursor must lead to the second. */
async function* cursors(api: Harness): AsyncGenerator<string> {
  const consumers = "logs/in%2Fa/consumers";
  for (const name of "ab") await api.sendJson("PUT", `/v1/${consumers}/${name}`, { position: 1 });
  const ofHandler = ["states", "timers", "dead-letters"].map((list) => `handlers/bill/${list}`);
  for (const list of ["logs", consumers, ...ofHandler]) {
    const page = async (query: string) => (await api.send("GET", `/v1/${list}?${query}`)).json;
    const items = async (query: string) => Object.values(await page(query)).find(Array.isArray) ?? [];
    const { cursor } = await page("limit=1");
    deepStrictEqual(await items(`cursor=${cursor}`), [(await items("limit=2"))[1]]);
    yield jsonLine(`cursor ${list}`, withoutNumbers(Buffer.from(cursor, "base64url").toString()));
  }
  const shards = [{ slot: 0, origin: 1, since: toIndex(2), began: toIndex(3), seen: toIndex(4) }];
  const ofChanges = encodeCursor({ after: "in/a", shards }, "in/");
  deepStrictEqual(decodeCursor(ofChanges, "in/"), { after: "in/a", shards });
  yield `cursor changes ${ofChanges}`;
  const [{ incarnation, positions }] = (await api.send("GET", "/v1/changes?prefix=in/")).json.logs;
  yield withoutNumbers(`position changes ${incarnation}/${positions.tail}`);
  const cursor = encodePositionsCursor([[0, { round: 1, pass: "logs", after: "", nonce: null }]]);
  deepStrictEqual((await api.sendJson("POST", "/v1/erase", { prefix: "gone/", cursor })).status, 200);
  yield `cursor erase ${cursor}`;
}

async function* tags(api: Harness): AsyncGenerator<string> {
  const log = "/v1/logs/in%2Fa";
  const tagOf = async (path: string) => (await api.send("GET", path)).headers.get("ETag") ?? "";
  for (const path of [`${log}/records?from=0&limit=1`, "/v1/stream/in/a?offset=-1"]) {
    const tag = await tagOf(path);
    deepStrictEqual((await api.send("GET", path, { headers: { "If-None-Match": tag } })).status, 304);
    yield `etag ${path} ${withoutNumbers(tag)}`;
  }
  const [{ revision }] = (await api.send("GET", "/v1/handlers/bill/states")).json.states;
  const repair = await api.sendJson("PUT", "/v1/handlers/bill/logs/in%2Fa/state", {
    state: { count: 2 },
    revision,
  });
  deepStrictEqual(repair.status, 200, repair.text);
  yield `revision ${withoutNumbers(revision)}`;

  const consumer = `${log}/consumers/a`;
  const [tail, version] = [await tagOf(log), await tagOf(consumer)];
  deepStrictEqual((await api.append("in/a", '{"records":[{"json":1}]}', { "If-Match": tail })).status, 200);
  deepStrictEqual(
    (await api.sendJson("PUT", consumer, { position: 2 }, { "If-Match": version })).status,
    200,
  );
  yield `etag ${log} ${tail}`;
  yield `etag ${consumer} ${withoutNumbers(version)}`;
}

/** Applications sign their own tokens, with any library. */
async function token(api: Harness): Promise<string> {
  const secret = "s".repeat(32);
  const all: Complete<z.input<typeof claimsSchema>> = {
    actions: ["read", "append", "call", "state", "admin"],
    prefix: "in/",
    limits: { appends_per_second: 1, bytes: 2, logs: 3 },
    call_rate: { burst_calls: 4, calls_per_second: 5, burst_bytes: 6, bytes_per_second: 7 },
  };
  const payload = { ...all, sub: "ann", exp: 9_000_000_000 };
  const signed = await new SignJWT(payload).setProtectedHeader({ alg: "HS256" }).sign(Buffer.from(secret));
  const headers = { Authorization: `Bearer ${signed}` };
  const { json } = await api.deployed({ TIMBERLINE_JWT_SECRET: secret }).send("GET", "/v1/logs", { headers });
  deepStrictEqual([json.actions, json.prefix], [all.actions, all.prefix]);
  return jsonLine("token", payload);
}

/** The names and the records of a chat's logs, after one question. */
async function* chat(api: Harness): AsyncGenerator<string> {
  const url = "http://log.test";
  // Simulated time passes by itself only for readers that wait in a request.
  api.nodes.refuseSockets();
  const client = new Timberline({
    url,
    WebSocket: null,
    fetch: (address, init) => api.request(init.method ?? "GET", address.slice(url.length), init),
  });
  const route = chatRoute(client, {
    linger: 0,
    // A writer that pauses adds heartbeats.
    silence: "1h",
    owner: () => "ann",
    async *readUIMessageStream() {},
    // Half a character makes a piece travel in fragments.
    async *answer() {
      yield { type: "data-answer", data: "\ud800" };
    },
  });
  const question = { id: "q", role: "user", parts: [] };
  const [body, headers] = [JSON.stringify({ messages: [question] }), { "Content-Type": "application/json" }];
  await (await route.fetch(new Request(`${url}/?id=1`, { method: "POST", headers, body }))).text();
  const messages = await route.fetch(new Request(`${url}/?id=1&messages`));
  deepStrictEqual((await messages.json<unknown[]>())[0], question);
  for await (const { name } of client.logs())
    for await (const { headers, json } of client.log(name).read({ from: "earliest" }))
      yield jsonLine(name, [headers, json]).replace(/[0-9a-f]{24}/g, "ID");
}
