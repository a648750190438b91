// Passes each argument and option of the client every odd value that plain JavaScript can produce.

import { describe, expect, it } from "vitest";
import { z } from "zod";
import { Answers, chatRoute } from "../../../src/client/ai/index.ts";
import { defineLog } from "../../../src/client/log-definition.ts";
import { Fold, List } from "../../../src/client/react/views.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { problem } from "./fake-server.ts";

const url = "https://log.test";
let sent = 0;
const client = new Timberline({
  url,
  fetch() {
    sent += 1;
    return problem("forbidden", 403);
  },
});
const log = client.log("orders");
const consumer = log.consumer("billing");
const handler = client.handler("invoicing");
const cluster = client.cluster();
const record = { json: 1 };
const run = () => null as never;

const odd = {
  undefined: undefined,
  null: null,
  empty: "",
  dots: "..",
  text: "7",
  NaN: Number.NaN,
  negative: -1,
  fraction: 1.5,
  integer: 7,
  boolean: false,
  object: {},
  array: [],
  function: run,
  promise: Promise.resolve(7),
  map: new Map([["a", "b"]]),
  buffer: new ArrayBuffer(1),
  invalidDate: new Date(Number.NaN),
};

/** The odd values that may pass. All others must be refused. */
type Allowed = readonly (keyof typeof odd)[];
type Call = (value: never) => unknown;

const none: Allowed = [];
const count: Allowed = ["integer"];
const flag: Allowed = ["boolean"];
const callback: Allowed = ["function"];
const amount: Allowed = ["integer", "fraction"];
const name: Allowed = ["text", "dots"];
const string: Allowed = [...name, "empty"];
const duration: Allowed = [...amount, ...name];
const json: Allowed = [...string, ...amount, "null", "negative", "boolean", "object", "array"];
const field: Allowed = [...json, "undefined", "function"];

/** Whether the call throws a `TypeError` without sending anything. */
async function refuses(call: Call, value: unknown): Promise<boolean> {
  const before = sent;
  try {
    await call(value as never);
    return false;
  } catch (error) {
    return error instanceof TypeError && sent === before;
  }
}

async function expectToAllow(call: Call, allowed: Allowed): Promise<void> {
  const passed: string[] = [];
  for (const [label, value] of Object.entries(odd)) if (!(await refuses(call, value))) passed.push(label);
  expect(passed.sort()).toEqual(allowed.toSorted());
}

it.each<[string, Call, Allowed]>([
  ["a log's name", (value) => client.log(value).delete(), ["text"]],
  ["a definition's name", (name) => client.log({ name, schema: undefined }).delete(), ["text"]],
  [
    "a family's parameter",
    (id) => defineLog("users/:id", z.any()).of({ id }),
    ["dots", "negative", "text", "integer"],
  ],
  ["a fork's name", (value) => log.fork(value), ["text"]],
  ["a consumer's name", (value) => log.consume(value), ["text"]],
  ["a handler's name", (value) => client.handler(value), ["text"]],
  ["a chat's name", (value) => new Answers(client).clear(value), name],
  ["a record", (value) => log.append([value]), none],
  ["a record's json", (json) => log.append({ json }), json],
  ["a field of a record's json", (value) => log.append({ json: [{ value }] }), field],
  ["a record's jsonText", (jsonText) => log.append({ jsonText }), ["text"]],
  ["a record's data", (data) => log.append({ data }), string],
  ["a record's bytes", (bytes) => log.append({ bytes }), none],
  ["a record's headers", (headers) => log.append({ json: 1, headers }), ["undefined", "object"]],
  ["a snapshot's position", (value) => log.saveSnapshot(value, record), count],
  ["a snapshot's json", (json) => log.saveSnapshot(1, { json }), json],
  ["a snapshot's data", (data) => log.saveSnapshot(1, { data }), string],
  ["a snapshot's bytes", (bytes) => log.saveSnapshot(1, { bytes }), none],
  ["the last records", (last) => log.page({ from: { last } }), count],
  ["a time to read from", (time) => log.page({ from: { time } }), count],
  ["the settings", (value) => log.create(value), ["undefined", "object"]],
  ["a setting, which the server checks", (ageMs) => log.create({ retention: { ageMs } }), field],
  ["the position of a trim", (value) => log.trim(value), count],
  ["whether a trim is forced", (force) => log.trim(1, { force }), ["undefined", ...flag]],
  ["a field of a state", (value) => handler.setState("a", { value }, { revision: "1" }), field],
  ["a state's revision", (revision) => handler.setState("a", {}, { revision }), string],
  ["a new fencing token", (value) => log.fence(value), [...name, "null"]],
  ["a consumer's position", (value) => consumer.move(value), count],
  ["a consumer's version", (value) => consumer.write({}, value), ["undefined", "integer"]],
  ["a tenant's prefix", (value) => cluster.limit(value, {}), ["text"]],
  ["a tenant's limits", (value) => cluster.limit("a/", value), ["object"]],
  ["a limit, which the server checks", (bytes) => cluster.limit("a/", { bytes }), field],
  ["the next leader", (value) => cluster.transfer(value), count],
  ["the split to cancel", (value) => cluster.cancelSplit(value), ["text"]],
  ["the cluster to purge", (value) => cluster.purge(value), name],
])("%s is checked", (_, call, allowed) => expectToAllow(call, allowed));

const signalled = { signal: none };
const query = { ...signalled, consistency: none };
const range = { ...query, from: count, until: count };
const write = { ...signalled, expectedSeq: count, fencingToken: name };
const filter = { ...signalled, prefix: string, contains: string, forksOf: name };
const inShard = { ...signalled, shard: ["text"] as const };
const ofLog = { ...signalled, log: name };
const timing = { linger: duration, silence: duration, patience: duration };
const hooks = { headers: callback, onAttempt: callback, fetch: callback };
const batching = { lingerMs: amount, batchBytes: amount, batchRecords: amount };

/** Adds the options that a call can't do without. */
const plus = <T>(options: object, required: T): T => Object.assign(options, required);

const methods: [string, Call, Record<string, Allowed>][] = [
  [
    "Timberline",
    (o) => new Timberline(plus(o, { url })),
    {
      ...hooks,
      token: [...string, "function"],
      retryForMs: amount,
      createsLogs: flag,
      WebSocket: ["function", "null"],
    },
  ],
  ["Timberline.log", (o) => client.log("a", o), { schema: none }],
  ["Timberline.logs", (o) => client.logs(o), filter],
  ["Timberline.logsPage", (o) => client.logsPage(o), { ...filter, ...query, limit: count, cursor: string }],
  [
    "Timberline.changes",
    (o) => client.changes(o),
    { ...signalled, prefix: string, cursor: string, follow: flag, positions: ["array", "map"] },
  ],
  ["Timberline.erase", (o) => client.erase(o), { ...ofLog, prefix: name }],
  ["Timberline.handlers", (o) => client.handlers(o), signalled],
  ["Timberline.handlersIdle", (o) => client.handlersIdle(o), signalled],
  ["Log.append", (o) => log.append(record, o), { ...write, close: flag, create: flag, id: name }],
  ["Log.producer", (o) => log.producer(o), { ...write, ...batching, name, epoch: count }],
  ["Producer.append", (o) => log.producer({ batchRecords: 1 }).append(record, o), { close: flag }],
  [
    "Log.page",
    (o) => log.page(o),
    { ...range, limit: count, maxBytes: count, waitMs: count, allowMissing: flag },
  ],
  ["Log.read", (o) => log.read(o), range],
  [
    "Log.tail",
    (o) => log.tail(o),
    { ...query, from: count, allowMissing: flag, onCaughtUp: callback, onStatus: callback, via: none },
  ],
  ["Log.saveSnapshot", (o) => log.saveSnapshot(1, record, o), { ...signalled, trim: flag }],
  ["Log.snapshot", (o) => log.snapshot(o), query],
  ["Log.deleteSnapshot", (o) => log.deleteSnapshot(o), signalled],
  ["Log.create", (o) => log.create({}, o), signalled],
  ["Log.describe", (o) => log.describe(o), query],
  ["Log.fork", (o) => log.fork("a", o), { ...signalled, until: count }],
  ["Log.trim", (o) => log.trim(1, o), signalled],
  ["Log.close", (o) => log.close(o), signalled],
  ["Log.fence", (o) => log.fence("a", o), { ...signalled, expected: [...name, "null"] }],
  ["Log.delete", (o) => log.delete(o), signalled],
  ["Log.consume", (o) => log.consume("a", o), { ...signalled, lease: duration, commit: none, follow: flag }],
  ["Log.consumers", (o) => log.consumers(o), query],
  ["Consumer.get", (o) => consumer.get(o), signalled],
  ["Consumer.move", (o) => consumer.move(1, o), signalled],
  ["Consumer.delete", (o) => consumer.delete(o), signalled],
  ["Consumer.write", (o) => consumer.write(o), { position: count, lease: ["object"] }],
  [
    "Handler.call",
    (o) => handler.call("a", record, o),
    { ...signalled, id: name, create: flag, recreate: [...flag, "object"], timeout: amount },
  ],
  ["Handler.state", (o) => handler.state("a", o), signalled],
  ["Handler.follow", (o) => handler.follow("a", o), { ...signalled, onStatus: callback, via: none }],
  ["Handler.get", (o) => handler.get(o), signalled],
  ["Handler.pause", (o) => handler.pause(o), signalled],
  ["Handler.resume", (o) => handler.resume(o), signalled],
  ["Handler.delete", (o) => handler.delete(o), signalled],
  ["Handler.replay", (o) => handler.replay(o), { ...ofLog, from: count, emit: flag, dryRun: flag }],
  ["Timberline.handlerActivity", (o) => client.handlerActivity("a", o), { ...signalled, from: count }],
  ["Handler.deadLetters", (o) => handler.deadLetters(o).next(), ofLog],
  ["Handler.states", (o) => handler.states(o).next(), ofLog],
  [
    "Handler.setState",
    (o) => handler.setState("a", {}, Object(o) === o ? Object.assign({ revision: "1" }, o) : o),
    { ...signalled, force: flag },
  ],
  ["Handler.timers", (o) => handler.timers(o).next(), ofLog],
  ["Handler.fireTimers", (o) => handler.fireTimers(o), { ...ofLog, within: amount }],
  ["Handler.retryDeadLetters", (o) => handler.retryDeadLetters(o), { ...ofLog, seq: count }],
  ["Handler.dismissDeadLetters", (o) => handler.dismissDeadLetters(o), { ...ofLog, seq: count }],
  ["Cluster.status", (o) => cluster.status(o), { ...inShard, timeoutMs: count }],
  ["Cluster.metrics", (o) => cluster.metrics(o), signalled],
  ["Cluster.tenants", (o) => cluster.tenants(o), signalled],
  ["Cluster.tenant", (o) => cluster.tenant("a/", o), signalled],
  ["Cluster.limit", (o) => cluster.limit("a/", {}, o), signalled],
  ["Cluster.changeMembers", (o) => cluster.changeMembers({}, o), inShard],
  [
    "a change of members",
    (o) => cluster.changeMembers(o),
    { add: ["array"], remove: ["array"], expectedIndex: count },
  ],
  ["Cluster.compare", (o) => cluster.compare(o), inShard],
  ["Cluster.transfer", (o) => cluster.transfer(1, o), inShard],
  ["Cluster.split", (o) => cluster.split(o), inShard],
  ["Cluster.cancelSplit", (o) => cluster.cancelSplit("8", o), inShard],
  ["Cluster.purge", (o) => cluster.purge("old", o), signalled],
  ["Answers", (o) => new Answers(client, o), { ...timing, keep: duration, waitUntil: callback }],
  [
    "chatRoute",
    (o) => chatRoute(client, plus(o, { owner: run, answer: run, readUIMessageStream: run })),
    { ...timing, prefix: string, waitUntil: callback },
  ],
  ["useLog's list", (o) => new List(o), { limit: count }],
  ["useLog's state", (o) => new Fold(plus(o, { initial: null, reduce: run })), { fromSnapshot: callback }],
];

describe.each(methods)("%s", (_, call, options) => {
  it.each(Object.entries(options))("checks %s", (option, allowed) =>
    expectToAllow((value) => call({ [option]: value } as never), ["undefined", ...allowed]),
  );

  it("refuses an unknown option, and a value in place of the options", async () => {
    for (const given of [{ expected_seq: 1 }, "orders", null]) expect(await refuses(call, given)).toBe(true);
  });
});

it("the table has every method that takes options", () => {
  const all = [client, log, consumer, handler, cluster].flatMap(({ constructor: Class }) =>
    Object.getOwnPropertyNames(Class.prototype).map((method) => `${Class.name}.${method}`),
  );
  const missing = all.filter(
    (one) => !one.endsWith("constructor") && !methods.some(([name]) => name === one),
  );
  expect(missing).toEqual([
    "Timberline.reset",
    "Timberline.onNextReset",
    "Timberline.handler",
    "Timberline.cluster",
    "Log.consumer",
  ]);
});

it.each([{ expectedSeq: 0 }, { id: "a" }, { create: false }])(
  "refuses the option %j inside the record",
  async (option) => {
    await expect(log.append({ json: 1, ...option })).rejects.toThrow("is an option of append");
  },
);

it("the error names the option and what is wrong with it", async () => {
  const id = new Headers().get("Idempotency-Key") as string;
  await expect(log.append(record, { id })).rejects.toThrow(/^id must be 1 to 255 .*, but is null\.$/);
  await expect(handler.replay({ from: new Date(Number.NaN) })).rejects.toThrow("but is an invalid Date.");
});

it("a write sends its arguments as they were at the call, although the caller reuses them", async () => {
  const requests: string[] = [];
  const counts = new Timberline({
    url,
    async fetch(address, { body }) {
      requests.push(`${new URL(address).search} ${await new Response(body).text()}`);
      return Response.json({ end: 1, index: 1 });
    },
  }).log("counts", { schema: z.int() });
  const batch = [{ json: 1 }, { json: 2 }];
  const options = { expectedSeq: 0 };
  const bytes = Buffer.from("a");
  const writes = [counts.append(batch, options), counts.saveSnapshot(2, { bytes })];
  batch.pop();
  options.expectedSeq = 2;
  bytes.write("b");
  await Promise.all(writes);
  expect(requests.sort()).toEqual(["?before=2 a", '?expected_seq=0 {"records":[{"json":1},{"json":2}]}']);
});
