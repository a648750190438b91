import { sign } from "hono/jwt";
import { beforeEach, describe, expect, it } from "vitest";
import { dispatcherPaths } from "../../src/protocol/transport/dispatcher.ts";
import type { Answered, Vars } from "../worker/api/harness.ts";
import { expectDocumented } from "../worker/streams/documented.ts";
import { withDispatchers } from "./dispatchers.ts";

const hook = { type: "webhook", pattern: "events/*", webhook: { url: "https://worker.example/hooks" } };
const pull = { type: "pull-wake", pattern: "events/*", wake_stream: "wake/pool" };

/** The API with its dispatchers. */
function served(vars: Vars = { LOCAL: "on" }) {
  const { harness, dispatchers } = withDispatchers(vars);
  const send = async (method: string, path: string, body?: unknown, token?: string): Promise<Answered> => {
    const headers = token === undefined ? {} : { Authorization: `Bearer ${token}` };
    const init = body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) };
    const url = `/v1/stream/__ds/${path}`;
    const answer = await harness.send(method, url, { headers, ...init });
    await expectDocumented(method, url, answer);
    return answer;
  };
  return { harness, dispatchers, send };
}

/** The same with a subscription `worked`, and a worker that has claimed its wake. */
async function claimed() {
  const all = served();
  await all.send("PUT", "subscriptions/worked", pull);
  await all.harness.sendJson("PUT", "/v1/stream/events/a", [1]);
  const { json } = await all.send("POST", "subscriptions/worked/claim", { worker: "w" });
  return { ...all, ref: { wake_id: json.wake_id, generation: json.generation }, token: String(json.token) };
}

const refusal = (status: number, code: string) => ({
  status,
  json: { error: { code, message: expect.any(String) } },
  text: expect.stringMatching(/^\{"error":\{/),
});

describe("the control routes", () => {
  const { send, harness } = served();

  it("create, show and delete a subscription", async () => {
    const made = await send("PUT", "subscriptions/sub", hook);
    expect(made).toMatchObject({ status: 201, json: { id: "sub", streams: [], wake_stream: null } });
    expect(made.json.webhook.signing).toMatchObject({
      jwks_url: "http://timberline.localhost/v1/stream/__ds/jwks.json",
    });
    const shown = await send("GET", "subscriptions/sub");
    expect(shown.json).toEqual(made.json);
    expect(shown.headers.get("Cache-Control")).toBe("no-store");
    expect(await send("PUT", "subscriptions/sub", hook)).toMatchObject({ status: 200, json: made.json });
    expect((await send("DELETE", "subscriptions/sub")).status).toBe(204);
    expect(await send("GET", "subscriptions/sub")).toMatchObject(refusal(404, "SUBSCRIPTION_NOT_FOUND"));
  });

  it.each(["/clock", "/operation"])(
    "delete no newer subscription if their call to %s hangs",
    async (path) => {
      const { send, harness, dispatchers } = served();
      await send("PUT", "subscriptions/sub", hook);
      const until = async () => {
        harness.now += 60_000;
        dispatchers.aheadMs += 60_000;
        expect((await send("DELETE", "subscriptions/sub")).status).toBe(204);
        expect((await send("PUT", "subscriptions/sub", hook)).status).toBe(201);
      };
      dispatchers.hold = { path, until };
      expect(await send("DELETE", "subscriptions/sub")).toMatchObject(refusal(409, "OVERTAKEN"));
      expect((await send("GET", "subscriptions/sub")).status).toBe(200);
    },
  );

  it("list the subscriptions that a token may read, without their streams", async () => {
    const secret = { JWT_SECRET: "a secret of a good length, for tests" };
    const guarded = served(secret);
    const token = (prefix: string, ...actions: readonly string[]) =>
      sign({ actions, prefix }, secret.JWT_SECRET, "HS256");
    const admin = await token("", "admin", "read");
    expect(await guarded.send("GET", "subscriptions", undefined, admin)).toMatchObject({
      json: { subscriptions: [] },
    });
    await guarded.send("PUT", "subscriptions/b", hook, admin);
    await guarded.send("PUT", "subscriptions/a", { ...hook, pattern: undefined, streams: ["mail/1"] }, admin);
    const ids = async (by: string) => {
      const { json } = await guarded.send("GET", "subscriptions", undefined, by);
      return json.subscriptions.map(({ id }: { readonly id: string }) => id);
    };
    await guarded.send("PUT", "subscriptions/c", hook, await token("events/", "admin"));
    expect(await ids(admin)).toEqual(["a", "b", "events/c"]);
    expect(await ids(await token("events/", "read"))).toEqual(["events/c"]);
    const writer = await guarded.send("GET", "subscriptions", undefined, await token("events/", "append"));
    expect(writer.status).toBe(403);
  });

  it("publish the signing key, without a token", async () => {
    // An empty key set must not be cached: the first call to a webhook would then look forged.
    const none = await served().send("GET", "jwks.json");
    expect(none).toMatchObject({ status: 200, json: { keys: [] } });
    expect(none.headers.get("Cache-Control")).toBe("no-store");
    const { json } = await send("PUT", "subscriptions/keyed", hook);
    const jwks = await send("GET", "jwks.json");
    expect(jwks.headers.get("Content-Type")).toBe("application/jwk-set+json");
    expect(jwks.headers.get("Cache-Control")).toBe("public, max-age=300");
    expect(jwks.headers.get("X-Content-Type-Options")).toBe("nosniff");
    const { keys } = JSON.parse(jwks.text);
    expect(keys).toEqual([
      {
        ...{ kty: "OKP", crv: "Ed25519", use: "sig", alg: "EdDSA" },
        ...{ kid: json.webhook.signing.kid, x: expect.any(String) },
      },
    ]);
    expect(jwks.text).not.toContain('"d"');
  });

  it("let anonymous callers ask for keys, and send forged tokens, without waking a node", async () => {
    const { harness: all, dispatchers: objects, send: ask } = served();
    await ask("PUT", "subscriptions/pulled", pull);
    const asked = all.nodes.asked.length;
    for (let i = 0; i < 5; i += 1) {
      expect((await ask("GET", "jwks.json")).json).toEqual({ keys: [] });
      expect((await ask("POST", "subscriptions/pulled/ack", {}, "forged")).status).toBe(401);
    }
    expect(all.nodes.asked).toHaveLength(asked);
    expect(objects.paths.filter((path) => path === "/keys")).toHaveLength(1);
    // A new key is known at once where it was made.
    await ask("PUT", "subscriptions/called", hook);
    expect((await ask("GET", "jwks.json")).json.keys).toHaveLength(1);
  });

  it("publish no key of the cluster that the Worker had before", async () => {
    const { harness: all, send: ask } = served();
    await ask("PUT", "subscriptions/called", hook);
    expect((await ask("GET", "jwks.json")).json.keys).toHaveLength(1);
    const after = await all.deployed({ CLUSTER: "second" }).send("GET", "/v1/stream/__ds/jwks.json");
    expect(after.json).toEqual({ keys: [] });
  });

  it("revoke the keys, and then another one signs", async () => {
    expect((await served().send("DELETE", "jwks.json")).status).toBe(204);
    const { json: made } = await send("PUT", "subscriptions/leaked", hook);
    expect((await send("DELETE", "jwks.json")).status).toBe(204);
    const { kid } = (await send("GET", "subscriptions/leaked")).json.webhook.signing;
    expect(kid).not.toBe(made.webhook.signing.kid);
    expect(JSON.parse((await send("GET", "jwks.json")).text)).toMatchObject({ keys: [{ kid }] });
    expect((await send("PUT", "subscriptions/leaked", hook)).json.webhook.signing.kid).toBe(kid);
  });

  it("link streams whose paths have slashes, written in either way", async () => {
    await send("PUT", "subscriptions/linked", { ...hook, streams: ["manual/a", "manual/b"] });
    expect((await send("POST", "subscriptions/linked/streams", { streams: ["/manual/c/"] })).status).toBe(
      204,
    );
    expect((await send("DELETE", "subscriptions/linked/streams/manual%2Fa")).status).toBe(204);
    expect((await send("DELETE", "subscriptions/linked/streams/manual/b")).status).toBe(204);
    const { json } = await send("GET", "subscriptions/linked");
    expect(json.streams).toMatchObject([{ path: "manual/c", link_type: "explicit" }]);
  });

  it("find the same subscription below the cluster's own path", async () => {
    await send("PUT", "subscriptions/both", hook);
    const { json } = await harness.send("GET", "/v1/stream/__ds/subscriptions/both");
    expect(json).toMatchObject({ id: "both" });
  });

  it("create no log that clients can see or reach", async () => {
    await send("PUT", "subscriptions/hidden", hook);
    await harness.send("PUT", "/v1/logs/a");
    await harness.send("PUT", "/v1/logs/z");
    const page = await harness.send("GET", "/v1/logs?limit=1");
    expect(page.json).toMatchObject({ logs: [{ name: "a" }], cursor: expect.any(String) });
    const rest = await harness.send("GET", `/v1/logs?cursor=${page.json.cursor}`);
    expect(rest.json).toMatchObject({ logs: [{ name: "z" }], cursor: null });
    for (const path of [
      "/v1/logs/_subscriptions",
      "/v1/logs/_subscriptions/records",
      "/v1/stream/_subscriptions",
    ])
      expect((await harness.send("GET", path)).status).toBe(400);
  });

  it("accept an id that has to be escaped", async () => {
    const made = await send("PUT", `subscriptions/${encodeURIComponent("ü:1%?")}`, hook);
    expect(made).toMatchObject({ status: 201, json: { id: "ü:1%?" } });
  });
});

describe("a wrong request", () => {
  const { send, dispatchers, harness } = served();

  it.each([
    ["no type", { ...hook, type: undefined }],
    ["a list", []],
    ["a webhook that is no object", { ...hook, webhook: "https://worker.example" }],
    ["neither pattern nor streams", { ...hook, pattern: undefined }],
    ["an empty pattern", { ...hook, pattern: "/" }],
    ["a lease of 0 ms", { ...hook, lease_ttl_ms: 0 }],
  ])("to create a subscription is refused: %s", async (_, body) => {
    expect(await send("PUT", "subscriptions/wrong", body)).toMatchObject(refusal(400, "INVALID_REQUEST"));
  });

  it.each([
    ["http://10.0.0.1/hook"],
    ["https://10.0.0.1/hook"],
    ["http://worker.example/"],
    ["https://[::1]/"],
    ["nonsense"],
  ])("to call %s is refused", async (url) => {
    const reply = await send("PUT", "subscriptions/wrong", { ...hook, webhook: { url } });
    expect(reply).toMatchObject(refusal(400, "WEBHOOK_URL_REJECTED"));
  });

  it.each([
    ["PUT", "subscriptions/wrong", "{"],
    ["PUT", "subscriptions/wrong", ""],
    ["POST", "subscriptions/wrong/claim", "\xff"],
  ])("%s %s whose body is %j is refused", async (method, path, body) => {
    expect(await send(method, path, body)).toMatchObject(refusal(400, "INVALID_REQUEST"));
  });

  it.each([
    ["POST", "subscriptions/wrong/streams", {}],
    ["POST", "subscriptions/wrong/streams", { streams: [] }],
    ["POST", "subscriptions/wrong/streams", { streams: [7] }],
    ["POST", "subscriptions/wrong/streams", { streams: ["__ds/x"] }],
    ["POST", "subscriptions/wrong/claim", {}],
    ["POST", "subscriptions/wrong/claim", { worker: "" }],
    ["POST", "subscriptions/wrong/claim", { worker: "w".repeat(257) }],
    ["PUT", `subscriptions/${"x".repeat(256)}`, hook],
    ["PUT", "subscriptions/a%20b", hook],
  ])("%s %s with %j is refused", async (method, path, body) => {
    expect(await send(method, path, body)).toMatchObject(refusal(400, "INVALID_REQUEST"));
  });

  it.each([
    ["ack", { generation: 1 }],
    ["ack", { wake_id: "w", generation: -1 }],
    ["ack", { wake_id: "w", generation: 1, acks: [{ stream: "a" }] }],
    ["ack", { wake_id: "w", generation: 1, acks: [{ stream: "a".repeat(300), offset: "0" }] }],
    ["callback", { wake_id: "w", generation: 1, done: "yes" }],
    ["release", { wake_id: 1, generation: 1 }],
  ])("to %s with %j is refused", async (action, body) => {
    const { send: ask, token } = await claimed();
    const reply = await ask("POST", `subscriptions/worked/${action}`, body, token);
    expect(reply).toMatchObject(refusal(400, "INVALID_REQUEST"));
  });

  it("tells its object whether it lists the processed streams", async () => {
    const { send: ask, dispatchers: objects, token } = await claimed();
    const operations = objects.operations;
    const ref = { wake_id: "w", generation: 1 };
    for (const body of [
      { ...ref, done: true },
      { ...ref, done: true, acks: null },
      { ...ref, done: true, acks: [] },
      { ...ref },
    ])
      expect(await ask("POST", "subscriptions/worked/ack", body, token)).toMatchObject({ status: 409 });
    expect(operations.slice(2)).toMatchObject([
      { isDone: true, isAll: true, acks: [] },
      { isDone: true, isAll: true, acks: [] },
      { isDone: true, isAll: false, acks: [] },
      { isDone: false, isAll: false, acks: [] },
    ]);
  });

  it("of an anonymous caller to a worker's route gets one answer, whatever exists, and its body is not looked at", async () => {
    const { harness: all, dispatchers: objects, ref, token } = await claimed();
    await all.send("PUT", "/v1/stream/__ds/subscriptions/hook", { body: JSON.stringify(hook) });
    const operations = objects.operations.length;
    const answers = new Set<string>();
    for (const id of ["worked", "hook", "none"])
      for (const action of ["ack", "callback", "release"])
        for (const body of [JSON.stringify(ref), "{"])
          for (const bearer of [undefined, "x", `${token}x`, ...(id === "worked" ? [] : [token])]) {
            const path = `/v1/stream/__ds/subscriptions/${id}/${action}`;
            const headers: HeadersInit = bearer === undefined ? {} : { Authorization: `Bearer ${bearer}` };
            const { status, text } = await all.send("POST", path, { headers, body });
            answers.add(`${status} ${text}`);
          }
    expect([...answers]).toEqual([expect.stringMatching(/^401 .*TOKEN_INVALID/)]);
    expect(objects.operations).toHaveLength(operations);
  });

  it("for a route that does not exist does not find a stream instead", async () => {
    for (const [method, path] of [
      ["POST", "subscriptions"],
      ["PUT", "streams/x"],
      ["POST", "jwks.json"],
      ["PATCH", "subscriptions/x"],
      ["GET", "subscriptions/x/claim"],
      ["DELETE", "nothing"],
    ] as const)
      expect(await send(method, path)).toMatchObject(refusal(404, "ROUTE_NOT_FOUND"));
  });

  it("has written nothing, and reached no object", () => {
    expect(dispatchers.touched.size).toBe(0);
    expect(harness.nodes.asked.filter(({ request }) => request.kind === "command")).toEqual([]);
  });
});

describe("an object that can't be reached", () => {
  it("is sent no change if it does not tell its time, and the answer says that nothing happened", async () => {
    const { send, dispatchers } = served();
    dispatchers.isDown = true;
    expect(await send("PUT", "subscriptions/x", pull)).toMatchObject(refusal(503, "UNAVAILABLE"));
    expect(dispatchers.operations).toEqual([]);
  });

  it("leaves the outcome unknown once the change was sent", async () => {
    const { send, dispatchers } = served();
    const until = () => Promise.reject(new Error("the connection was lost"));
    dispatchers.hold = { path: dispatcherPaths.operation, until };
    expect(await send("PUT", "subscriptions/x", pull)).toMatchObject(refusal(503, "OUTCOME_UNKNOWN"));
  });

  it("passes on the failure of the nodes", async () => {
    const { send, harness } = served();
    await send("PUT", "subscriptions/x", pull);
    harness.nodes.leaders.set("main", null);
    for (const id of [1, 2, 3]) harness.nodes.down.add(`main/${id}`);
    const reply = await send("PUT", "subscriptions/y", pull);
    expect(reply.status).toBe(503);
    expect(reply.json).toMatchObject({ error: { code: expect.stringMatching(/^[A-Z_]+$/) } });
    expect(reply.headers.get("Retry-After")).toBe("1");
  });
});

describe("authorization", () => {
  const JWT_SECRET = "a secret of the test";
  const token = (actions: readonly string[], prefix: string) =>
    sign({ actions, prefix }, JWT_SECRET, "HS256");
  let tokens: Readonly<Record<"events" | "others" | "reader" | "worker" | "all", string>>;
  const { send, harness } = served({ JWT_SECRET });

  beforeEach(async () => {
    tokens = {
      events: await token(["admin", "read"], "events/"),
      others: await token(["admin", "read"], "others/"),
      reader: await token(["read"], ""),
      worker: await token(["append"], "events/"),
      all: await token(["admin", "read"], ""),
    };
  });

  it("a token can create subscriptions of the streams that it covers", async () => {
    const make = (body: unknown, key: keyof typeof tokens) =>
      send("PUT", "subscriptions/s", body, tokens[key]);
    const webhookOf = (parts: object) => ({ ...hook, ...parts });
    expect(await make(hook, "others")).toMatchObject(refusal(403, "FORBIDDEN"));
    expect(await make(hook, "reader")).toMatchObject(refusal(403, "FORBIDDEN"));
    // The body of a token that allows this nowhere is not looked at.
    expect(await make("{", "reader")).toMatchObject(refusal(403, "FORBIDDEN"));
    expect(await make(webhookOf({ pattern: "**" }), "events")).toMatchObject(refusal(403, "FORBIDDEN"));
    expect(await make(webhookOf({ pattern: "events/**" }), "events")).toMatchObject(
      refusal(403, "FORBIDDEN"),
    );
    expect(await make(webhookOf({ streams: ["others/a"] }), "events")).toMatchObject(
      refusal(403, "FORBIDDEN"),
    );
    expect(await make(pull, "events")).toMatchObject(refusal(403, "FORBIDDEN"));
    expect((await make(hook, "events")).status).toBe(201);
  });

  it("and show, claim and delete them; a token for all streams can use each by its whole id", async () => {
    for (const id of ["s", "events%2Fs"])
      expect((await send("GET", `subscriptions/${id}`, undefined, tokens.events)).json).toMatchObject({
        id: "events/s",
      });
    expect((await send("GET", "subscriptions/events%2Fs", undefined, tokens.reader)).status).toBe(200);
    const claim = { worker: "w" };
    const claimedBy = (key: keyof typeof tokens) =>
      send("POST", "subscriptions/events%2Fs/claim", claim, tokens[key]);
    expect(await claimedBy("reader")).toMatchObject(refusal(403, "FORBIDDEN"));
    expect(await claimedBy("events")).toMatchObject(refusal(403, "FORBIDDEN"));
    // It is a webhook.
    expect(await claimedBy("worker")).toMatchObject(refusal(400, "INVALID_REQUEST"));
    expect(await send("DELETE", "subscriptions/s", undefined, tokens.reader)).toMatchObject(
      refusal(403, "FORBIDDEN"),
    );
    expect((await send("DELETE", "subscriptions/s", undefined, tokens.events)).status).toBe(204);
    expect((await send("DELETE", "subscriptions/s", undefined, tokens.events)).status).toBe(204);
    expect(await send("GET", "subscriptions/s", undefined, tokens.events)).toMatchObject(
      refusal(404, "SUBSCRIPTION_NOT_FOUND"),
    );
  });

  it("tokens for different streams never get in each other's way", async () => {
    const of = (key: "events" | "others") => ({ ...hook, pattern: `${key}/*` });
    for (const key of ["events", "others"] as const)
      expect((await send("PUT", "subscriptions/same", of(key), tokens[key])).status).toBe(201);
    expect(await send("GET", "subscriptions/events%2Fsame", undefined, tokens.others)).toMatchObject(
      refusal(404, "SUBSCRIPTION_NOT_FOUND"),
    );
    // Not even an administrator takes a subscription away from its creator.
    const link = { streams: ["others/a"] };
    expect(await send("POST", "subscriptions/events%2Fsame/streams", link, tokens.all)).toMatchObject(
      refusal(400, "INVALID_REQUEST"),
    );
    expect((await send("DELETE", "subscriptions/same", undefined, tokens.others)).status).toBe(204);
    expect((await send("GET", "subscriptions/same", undefined, tokens.events)).status).toBe(200);
  });

  it("the same configuration again shows only streams that the token may read", async () => {
    await send("PUT", "subscriptions/events%2Fmixed", hook, tokens.all);
    const link = { streams: ["events/a", "others/a"] };
    expect((await send("POST", "subscriptions/events%2Fmixed/streams", link, tokens.all)).status).toBe(204);
    const seenBy = async (key: keyof typeof tokens) => {
      const { status, json } = await send("PUT", "subscriptions/events%2Fmixed", hook, tokens[key]);
      return [status, json.streams.map(({ path }: { readonly path: string }) => path)];
    };
    expect(await seenBy("all")).toEqual([200, ["events/a", "others/a"]]);
    expect(await seenBy("events")).toEqual([200, ["events/a"]]);
    for (const method of ["GET", "DELETE"])
      expect(await send(method, "subscriptions/mixed", undefined, tokens.events)).toMatchObject(
        refusal(403, "FORBIDDEN"),
      );
  });

  it("a worker acknowledges with or without the prefix of its token", async () => {
    const jobs = { ...pull, wake_stream: "events/wakes" };
    expect((await send("PUT", "subscriptions/jobs", jobs, tokens.events)).status).toBe(201);
    const headers = { Authorization: `Bearer ${tokens.all}` };
    await harness.sendJson("PUT", "/v1/stream/events/new", [1], headers);
    const { json } = await send("POST", "subscriptions/jobs/claim", { worker: "w" }, tokens.worker);
    const ref = { wake_id: json.wake_id, generation: json.generation };
    for (const id of ["jobs", "events%2Fjobs"])
      expect((await send("POST", `subscriptions/${id}/ack`, ref, json.token)).json).toMatchObject({
        ok: true,
      });
  });

  it("only a token for all streams can revoke the keys", async () => {
    for (const key of ["events", "reader"] as const)
      expect(await send("DELETE", "jwks.json", undefined, tokens[key])).toMatchObject(
        refusal(403, "FORBIDDEN"),
      );
    expect((await send("DELETE", "jwks.json", undefined, tokens.all)).status).toBe(204);
  });

  it("a client without a token can't create, show, claim or delete one", async () => {
    const asked = harness.nodes.asked.length;
    for (const [method, path, body] of [
      ["PUT", "subscriptions/s", hook],
      ["GET", "subscriptions/s", undefined],
      ["DELETE", "subscriptions/s", undefined],
      ["POST", "subscriptions/s/streams", { streams: ["a"] }],
      ["DELETE", "subscriptions/s/streams/a", undefined],
      ["POST", "subscriptions/s/claim", { worker: "w" }],
      ["DELETE", "jwks.json", undefined],
    ] as const)
      expect(await send(method, path, body)).toMatchObject(refusal(401, "UNAUTHORIZED"));
    expect(harness.nodes.asked).toHaveLength(asked);
  });

  it("without a secret every request is refused, also those of workers and for keys", async () => {
    const { send: ask, dispatchers } = served({});
    for (const [method, path] of [
      ["GET", "jwks.json"],
      ["POST", "subscriptions/s/ack"],
    ] as const)
      expect(await ask(method, path, method === "POST" ? {} : undefined)).toMatchObject(
        refusal(500, "MISCONFIGURED"),
      );
    expect(dispatchers.touched.size).toBe(0);
  });

  it("only local clusters may call plain http on this machine", async () => {
    const local = { ...hook, webhook: { url: "http://127.0.0.1:1/x" } };
    expect(await send("PUT", "subscriptions/l", local, tokens.all)).toMatchObject(
      refusal(400, "WEBHOOK_URL_REJECTED"),
    );
    expect((await served().send("PUT", "subscriptions/l", local)).status).toBe(201);
  });
});
