import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { type Runtime, startRuntime } from "../../../src/tools/local/runtime.ts";
import { waitUntil } from "../../support/wait.ts";

const root = join(import.meta.dirname, "../../..");
const directory = mkdtempSync(join(tmpdir(), "timberline-agents-"));

/** Replaces the example's model. It asks the test for each piece, and for each result of a tool. */
const modelAt = (url: string) => `
  import { getCurrentAgent } from "agents";
  const ask = async (key = "") => (await fetch("${url}/" + getCurrentAgent().agent.name + "?" + key)).json();
  export const useTool = (_, key) => ask(key);
  export async function* think() {
    for (let event = await ask(); event !== null; event = event.type === "call" ? null : await ask()) yield event;
  }`;

/**
 * The example's Worker under the strict runtime, as in `npm start`. More routes crash an agent, and run it a
 * second time.
 */
const entry = `
  import { getAgentByName, routeAgentRequest } from "agents";
  import { client } from "timberline";
  import { Assistant as Example } from "./assistant.ts";
  import { Hono } from "hono";
  import * as worker from "./worker.ts";
  import { strictObject, strictWorker } from "${root}/src/tools/strict/strict.ts";
  export const TimberlineNode = strictObject(worker.TimberlineNode);
  export const TimberlineRunner = strictObject(worker.TimberlineRunner);
  export class Assistant extends Example {
    crash() { this.ctx.abort("a crash was asked for"); }
    // If the producer's end fails too, its error wraps the first one.
    runAgain() { return this.run(null).catch((error) => String(error.suppressed ?? error)); }
  }
  // The agent "late" gets an append of an earlier attempt just after it has read its empty log.
  const logs = Object.getPrototypeOf(client.log("any"));
  const { read } = logs;
  logs.read = async function* (options) {
    const records = await Array.fromAsync(read.call(this, options));
    yield* records;
    if (this.name === "agents/guest/late" && records.length === 0)
      await this.append({ json: { type: "question", id: "1", text: "Why?" } });
  };
  const agentOf = (c) => getAgentByName(c.env.ASSISTANTS, "guest/" + c.req.param("name"));
  const app = new Hono();
  app.put("/crash/:name", async (c) => c.json(await (await agentOf(c)).crash().catch(() => null)));
  app.put("/run/:name", async (c) => c.json(await (await agentOf(c)).runAgain()));
  app.all("/routed/*", (c) => routeAgentRequest(c.req.raw, c.env, { prefix: "routed" }));
  app.all("*", (c) => worker.default.fetch(c.req.raw, c.env, c.executionCtx));
  export default strictWorker(app, {});`;

/** The requests of the agents to the model and the tool that no test has taken yet. */
const waiting: { readonly agent: string; readonly key: string; readonly response: ServerResponse }[] = [];
const model = createServer(({ url = "" }, response) => {
  const [agent = "", key = ""] = url.slice("/guest/".length).split("?");
  waiting.push({ agent, key, response });
});
let runtime: Runtime;

beforeAll(async () => {
  await once(model.listen(0, "127.0.0.1"), "listening");
  cpSync(join(root, "examples/projects/agent"), directory, { recursive: true });
  const files = new Map<string, string>()
    .set("model.ts", modelAt(`http://127.0.0.1:${(model.address() as AddressInfo).port}`))
    .set("entry.js", entry);
  for (const [name, text] of files) writeFileSync(join(directory, name), text);
  const { outputFiles } = await build({
    entryPoints: [join(directory, "entry.js")],
    bundle: true,
    write: false,
    format: "esm",
    target: "es2024",
    conditions: ["workerd"],
    external: ["cloudflare:*", "node:*", "path", "os"],
    nodePaths: [join(root, "node_modules"), join(root, "test/node_modules")],
    alias: {
      "timberline/client": join(root, "src/client/index.ts"),
      timberline: join(root, "src/index.ts"),
    },
  });
  runtime = await startRuntime({
    name: "agents",
    script: outputFiles[0]?.text ?? "",
    data: directory,
    port: 0,
    objects: {
      ASSISTANTS: "Assistant",
      TIMBERLINE_NODES: "TimberlineNode",
      TIMBERLINE_RUNNERS: "TimberlineRunner",
    },
    vars: { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: "weur", TIMBERLINE_SHARDS: "2" },
    // The wrapper has no methods for RPC, so `entry` leaves the agent out of it.
    strict: false,
  });
});

afterAll(async () => {
  await runtime.stop();
  model.close().closeAllConnections();
  rmSync(directory, { recursive: true });
});

async function put(path: string, body: unknown = null): Promise<string> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await fetch(runtime.url + path, { method: "PUT", body: text });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return response.text();
}

/** Waits until an agent asks the model or the tool. */
async function nextRequest(agent: string) {
  const isOwn = (request: { agent: string }) => request.agent === agent;
  const { key, response } = await waitUntil(() => waiting.find(isOwn), { timeout: 100_000 });
  waiting.splice(waiting.findIndex(isOwn), 1);
  return { key, response, answer: (value: unknown) => void response.end(JSON.stringify(value)) };
}

/** Answers the next requests of an agent. Null ends a turn. */
async function say(agent: string, ...values: readonly unknown[]): Promise<void> {
  for (const value of values) (await nextRequest(agent)).answer(value);
}

const logOf = (agent: string) => new Timberline({ url: `${runtime.url}/log` }).log(`agents/guest/${agent}`);

/** What a viewer sees from `from` on, up to the event `last`. */
async function watch(agent: string, last: object, from = 0): Promise<readonly unknown[]> {
  const seen: unknown[] = [];
  for await (const { json } of logOf(agent).tail({ from }))
    if (seen.push(json) && JSON.stringify(json) === JSON.stringify(last)) break;
  return seen;
}

const question = (id: string) => ({ type: "question", id, text: "Why?" });
const text = (piece: string) => ({ type: "text", text: piece });
const [turn, done, failed] = [{ type: "turn" }, { type: "done" }, { type: "failed" }];
const [call, result] = [
  { type: "call", tool: "weather" },
  { type: "result", value: "sunny" },
];
const ask = (agent: string, id: string) => put(`/agents/${agent}/questions/${id}`, "Why?");

test("an agent refuses what the SDK's router forwards", async () => {
  await expect(put("/routed/assistants/x")).rejects.toThrow("403");
});

test.concurrent("an agent that crashes in a turn begins it again, and all viewers see the same events", async () => {
  await ask("writing", "1");
  const viewers = Promise.all(Array.from({ length: 10 }, () => watch("writing", done)));
  await say("writing", text("Go"));
  const before = await watch("writing", text("Go"));
  await nextRequest("writing");
  // No request wakes the agent: the SDK's alarm does, after 30 s.
  await put("/crash/writing");
  await say("writing", text("Good"), text(" day"), null);
  const all = [question("1"), turn, text("Go"), turn, text("Good"), text(" day"), done];
  expect(await viewers).toEqual(Array(10).fill(all));
  expect([...before, ...(await watch("writing", done, before.length))]).toEqual(all);
});

test.concurrent("an agent that crashes in a tool calls it with the same key, and keeps the questions that wait", async () => {
  for (const id of ["1", "1", "2"]) await ask("calling", id);
  await say("calling", call);
  const first = await nextRequest("calling");
  await put("/crash/calling");
  // This request only wakes the agent sooner.
  await ask("calling", "1");
  const second = await nextRequest("calling");
  expect([first.key, second.key]).toEqual(["agents/guest/calling:3", "agents/guest/calling:3"]);
  second.answer("sunny");
  await say("calling", null, call);
  expect(await watch("calling", question("2"))).toEqual([
    question("1"),
    turn,
    call,
    result,
    turn,
    done,
    question("2"),
  ]);
  await say("calling", "sunny", null);
});

test.concurrent("an attempt that was replaced can't write any more", async () => {
  await ask("replaced", "1");
  const old = await nextRequest("replaced");
  const replacing = put("/run/replaced");
  const current = await nextRequest("replaced");
  old.answer(call);
  // The queue tries again after the refusal, and that replaces the second attempt.
  const newest = await nextRequest("replaced");
  current.answer(null);
  expect(await replacing).toContain("stale-producer-epoch");
  newest.answer(null);
  expect(await watch("replaced", done)).toEqual([question("1"), turn, turn, turn, done]);
});

test.concurrent("an event that arrives after the agent has read its log is not stored twice", async () => {
  await ask("late", "1");
  await say("late", null);
  expect(await watch("late", done)).toEqual([question("1"), turn, done]);
});

test.concurrent("a run fails after three broken turns, and a fork tries again without changing its source", async () => {
  await ask("source", "1");
  await say("source", call, "sunny");
  for (let turns = 0; turns < 3; turns++) (await nextRequest("source")).response.end("no JSON");
  const kept = [question("1"), turn, call, result];
  expect(await watch("source", failed)).toEqual([...kept, turn, turn, turn, failed]);
  const fork = () => put("/agents/fork", { source: "source", until: kept.length });
  await fork();
  await say("fork", text("Now"), null);
  expect(await watch("fork", done)).toEqual([...kept, turn, text("Now"), done]);
  // A caller may repeat its request.
  await fork();
  expect((await logOf("source").describe()).tail).toBe(8);
});

test.concurrent("a user can't watch the agents of another one", async () => {
  const log = new Timberline({ url: `${runtime.url}/log` }).log("agents/other/source");
  await expect(log.page()).rejects.toMatchObject({ problem: { status: 403 } });
});

test.each([
  ["a body that is no JSON", "copy", "{", 400],
  ["a wrong value", "copy", { source: "anna", until: true }, 400],
  ["a source that does not exist", "copy", { source: "nobody", until: 0 }, 409],
  ["a bad name", "a%20b/questions/1", "Why?", 400],
  ["a large question", "anna/questions/1", "x".repeat(20_000), 413],
])("the routes refuse %s", async (_, path, body, status) => {
  await expect(put(`/agents/${path}`, body)).rejects.toThrow(new RegExp(`^${status} `));
});
