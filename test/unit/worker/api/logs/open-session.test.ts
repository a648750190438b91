import { sign } from "hono/jwt";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { fromAttachment, toAttachment } from "../../../../../src/node/sessions/attachment.ts";
import type { Permissions } from "../../../../../src/protocol/auth/grant.ts";
import { CLOCK_TOLERANCE_S } from "../../../../../src/worker/auth/signed-token.ts";
import { Harness, problem, withLog } from "../../../../support/worker/api/harness.ts";

const secret = "a secret of a good length, for tests";
const upgrade = { Upgrade: "websocket", Connection: "Upgrade" };
const everything = {
  actions: ["read", "append", "create", "consume", "close", "call", "state", "admin"],
  prefix: "",
  expiresAt: null,
};

let api: Harness;
beforeEach(async () => {
  api = await withLog();
});

const open = (path: string, headers: Record<string, string> = {}) =>
  api.request("GET", path, { headers: { ...upgrade, ...headers } });

const refused = (path: string, headers: Record<string, string> = {}) =>
  api.send("GET", path, { headers: { ...upgrade, ...headers } });

describe("a session", () => {
  test("is opened at a node, which is told what its client may do", async () => {
    const response = await open("/v1/sessions", { "Sec-WebSocket-Protocol": "other, timberline.v1" });
    expect(response.status).toBe(101);
    const opening = { kind: "session", cluster: "main", grant: everything, position: null };
    expect(api.nodes.sockets).toMatchObject([{ opening: { ...opening, protocol: "timberline.v1" } }]);
  });

  test("spends none of its room on the rate of calls", async () => {
    api = api.within("", {
      authorize: () => ({ subject: null, actions: ["state"], prefix: "a", callRate: {} }),
    });
    await open("/v1/sessions");
    expect(api.nodes.sockets[0]?.opening.grant).toEqual({ actions: ["state"], prefix: "a", expiresAt: null });
  });

  test("opens only with permissions that survive a hibernation, whatever `authorize` returns", async () => {
    const values = [undefined, null, false, "read", "1000", 2e12, Infinity, new Date(2e12), {}];
    const parts = values.flatMap((value) => [
      ...["actions", "prefix", "subject", "expiresAt", "limits"].map((field) => ({ [field]: value })),
      ...["appendsPerSecond", "bytes", "logs"].map((field) => ({ limits: { [field]: value } })),
      { actions: ["read", value] },
    ]);
    for (const part of parts) {
      api = api.within("", {
        authorize: () => ({ subject: null, actions: ["read"], prefix: "a", ...part }) as Permissions,
      });
      const response = await open("/v1/sessions");
      if (response.status !== 101) expect(await response.text()).toContain("of `authorize`");
    }
    expect(api.nodes.sockets.length).toBeGreaterThan(values.length);
    for (const { opening } of api.nodes.sockets) {
      const sent = JSON.stringify(opening);
      expect(fromAttachment(toAttachment({ ...JSON.parse(sent), readers: [] })), sent).not.toBeNull();
    }
  });

  test("has no sub-protocol where its client names none, and is refused one that is not known", async () => {
    await open("/v1/sessions");
    expect(api.nodes.sockets).toMatchObject([{ opening: { protocol: null } }]);
    expect(await refused("/v1/sessions", { "Sec-WebSocket-Protocol": "timberline.v2" })).toMatchObject(
      problem(426, "upgrade-required"),
    );
  });

  test("may name a log that it is for, which need not exist", async () => {
    expect((await open("/v1/sessions?log=new%2Forders~eu")).status).toBe(101);
    for (const name of ["", "_tenants", "a%20b"])
      expect(await refused(`/v1/sessions?log=${name}`)).toMatchObject(problem(400, "invalid-request"));
  });

  test("is a WebSocket, and nothing else", async () => {
    const answer = await api.send("GET", "/v1/sessions");
    expect(answer).toMatchObject(problem(426, "upgrade-required"));
    expect(answer.headers.get("Upgrade")).toBe("websocket");
  });

  test("makes the cluster where it is used first", async () => {
    api = new Harness();
    expect((await open("/v1/sessions")).status).toBe(101);
  });

  test("goes to the nearest node that takes it", async () => {
    const [latitude, longitude] = ["50.1", "4.4"];
    const nearWeur = { headers: upgrade, cf: { latitude, longitude } };
    await api.request("GET", "/v1/sessions", nearWeur);
    api.nodes.down.add("main/3");
    await api.request("GET", "/v1/sessions", nearWeur);
    expect(api.nodes.sockets.map(({ node }) => node)).toEqual([3, 2]);
  });

  test("does not wait for a node that did not answer just before", async () => {
    const nearWeur = { headers: upgrade, cf: { latitude: "50.1", longitude: "4.4" } };
    api.nodes.faults.set("main/3", ["lost-before"]);
    await api.request("GET", "/v1/sessions", nearWeur);
    expect(api.nodes.sockets.map(({ node }) => node)).toEqual([2]);
  });

  test("goes to a node that does not lead, where it is not known where it comes from", async () => {
    await api.appendRecords("a", { data: "0" });
    for (let round = 0; round < 5; round += 1) await open("/v1/sessions");
    expect(api.nodes.sockets.map(({ node }) => node)).not.toContain(1);
  });

  test("is refused where every node has enough of them, or none can be reached", async () => {
    for (const node of ["main/1", "main/2", "main/3"]) api.nodes.socketFaults.set(node, 429);
    expect(await refused("/v1/sessions")).toMatchObject(problem(429, "too-many-requests"));
    for (const node of ["main/1", "main/2", "main/3"]) api.nodes.socketFaults.set(node, 404);
    expect(await refused("/v1/sessions")).toMatchObject(problem(503, "no-leader"));
  });
});

describe("a socket is opened", () => {
  const bearer = async (claims: Record<string, unknown>) => ({
    Authorization: `Bearer ${await sign(claims, secret)}`,
  });

  beforeEach(async () => {
    api = new Harness({ TIMBERLINE_JWT_SECRET: secret });
    const headers = await bearer({ actions: ["admin"], prefix: "" });
    await api.send("PUT", "/v1/logs/a", { headers });
  });

  test("for a session, if the token allows to read or append something here, until it expires", async () => {
    const exp = Math.floor(Date.now() / 1_000) + 3_600;
    await open("/v1/sessions", await bearer({ actions: ["read"], prefix: "a", exp }));
    const grant = {
      actions: ["read"],
      prefix: "a",
      expiresAt: (exp + CLOCK_TOLERANCE_S) * 1_000,
    };
    expect(api.nodes.sockets).toMatchObject([{ opening: { grant } }]);
  });

  test("not without a token, nor with one that is good for nothing here", async () => {
    expect(await refused("/v1/sessions")).toMatchObject(problem(401, "unauthorized"));
    for (const claims of [
      { actions: ["admin"], prefix: "" },
      { actions: ["read"], prefix: "a".repeat(256) },
    ])
      expect(await refused("/v1/sessions", await bearer(claims))).toMatchObject(problem(403, "forbidden"));
    expect(api.nodes.sockets).toEqual([]);
  });
});

describe("an event stream", () => {
  afterEach(() => {
    vi.useRealTimers();
  });

  test("does no work of its own more than once a second, whatever its reader asks for", async () => {
    api = new Harness({ TIMBERLINE_LOCAL: "on" });
    await api.send("PUT", "/v1/logs/a");
    vi.useFakeTimers();
    const beganAt = Date.now();
    await api.request("GET", "/v1/logs/a/records?wait=1", { headers: { Accept: "text/event-stream" } });
    // The first ping is part of the opening.
    vi.advanceTimersByTime(1);
    vi.advanceTimersToNextTimer();
    expect(Date.now() - beganAt).toBe(1_000);
  });

  test("lasts until its token expires, and is cut off at the node too", async () => {
    const exp = Math.floor(Date.now() / 1_000) + 3_600;
    const token = await sign({ actions: ["admin", "read"], prefix: "", exp }, secret);
    const headers = { Accept: "text/event-stream", Authorization: `Bearer ${token}` };
    api = new Harness({ TIMBERLINE_JWT_SECRET: secret });
    await api.send("PUT", "/v1/logs/a", { headers });
    vi.useFakeTimers();
    api.cluster.pass((exp + CLOCK_TOLERANCE_S) * 1_000 - 60_000 - api.cluster.now);
    const response = await api.request("GET", "/v1/logs/a/records", { headers });
    expect(api.nodes.sockets).toMatchObject([
      { opening: { grant: { expiresAt: (exp + CLOCK_TOLERANCE_S) * 1_000 } } },
    ]);
    const text = response.text();
    vi.advanceTimersByTime(59_999);
    expect(api.nodes.sockets[0]?.socket.closed).toBeNull();
    vi.advanceTimersByTime(1);
    expect(api.nodes.sockets[0]?.socket.closed).toBe(1000);
    expect(await text).toMatch(
      /^retry: \d+\nid: 0\nevent: connected\n.*\n\nevent: caught-up\n.*\n\n(: nothing yet\n)*$/,
    );
  });
});

test("a log's records are no WebSocket", async () => {
  expect(await refused("/v1/logs/a/records")).toMatchObject(problem(400, "invalid-request"));
});

describe("events", () => {
  const events = { Accept: "text/event-stream" };
  const ask = (query = "", headers: Record<string, string> = {}) =>
    api.request("GET", `/v1/logs/a/records${query}`, { headers: { ...events, ...headers } });

  test("come from a live reader at a node", async () => {
    await api.appendRecords("a", { data: "0" }, { data: "1" });
    const response = await ask("?from=1");
    expect([response.status, response.headers.get("Content-Type")]).toEqual([
      200,
      "text/event-stream; charset=utf-8",
    ]);
    expect(response.headers.get("Timberline-Tail")).toBe("2");
    const [opened] = api.nodes.sockets;
    expect(opened?.opening).toMatchObject({ kind: "events", protocol: null, position: { next: 1 } });
    api.cluster.restart(opened?.node ?? 0);
    api.cluster.pass(0);
    expect(await response.text()).toMatch(
      /^retry: \d+\nid: start\n.+\n.+\n\nid: 2@\d+\nevent: record\n.*"data":"1"}\n\nevent: caught-up\n.*\n\n$/,
    );
  });

  const starts = ["earliest", "tail", "-1", "1", "snapshot"];
  test.each(starts.flatMap((from) => [`?from=${from}`, `?from=${from}&consistency=cached`]))(
    "all have a name and data, and the first has an id, also after a reconnect: %s",
    async (query) => {
      await api.appendRecords("a", { data: "0" }, { data: "1" });
      await api.send("POST", "/v1/logs/a/close");
      for (const lastId of ["", "start", "1"]) {
        const response = await ask(query, { "Last-Event-ID": lastId });
        await api.cluster.wait(1_000);
        const blocks = (await response.text()).trimEnd().split("\n\n");
        expect(blocks[0]).toMatch(lastId === "1" ? /^id: 1$/m : /^id: .+$/m);
        for (const block of blocks) expect(block).toMatch(/^event: .+\ndata: .+$/m);
      }
    },
  );

  test.each([
    ["tail", 2],
    ["-1", 1],
  ])("from %s begin with an id, so that a reader that reconnects skips nothing", async (from, id) => {
    await api.appendRecords("a", { data: "0" }, { data: "1" });
    const response = await ask(`?from=${from}`);
    await api.send("POST", "/v1/logs/a/close");
    await api.cluster.wait(1_000);
    expect(await response.text()).toMatch(new RegExp(`^retry: \\d+\nid: ${id}@\\d+\nevent: connected\n`));
  });

  test("are not opened for a request of headers alone", async () => {
    const { status, headers } = await api.request("HEAD", "/v1/logs/a/records", { headers: events });
    expect([status, headers.get("Content-Type")]).toEqual([200, "text/event-stream; charset=utf-8"]);
    expect(api.nodes.sockets).toEqual([]);
  });

  test("go on after the last one that a client saw", async () => {
    await api.appendRecords("a", { data: "0" }, { data: "1" });
    await ask("?from=earliest", { "Last-Event-ID": "2" });
    expect(api.nodes.sockets[0]?.opening.position?.next).toBe(2);
    // A replacement of `EventSource` that can send a token adds the id to its query.
    await ask("?from=earliest&lastEventId=1");
    await ask("?from=earliest&lastEventId=1", { "Last-Event-ID": "2" });
    expect(api.nodes.sockets.slice(1).map(({ opening }) => opening.position?.next)).toEqual([1, 2]);
    for (const [name, query, headers] of [
      ["Last-Event-ID", "", { "Last-Event-ID": "x" }],
      ["lastEventId", "?lastEventId=x", {}],
    ] as const) {
      const answer = await api.send("GET", `/v1/logs/a/records${query}`, {
        headers: { ...events, ...headers },
      });
      expect(answer).toMatchObject(problem(400, "invalid-request", { errors: [{ name }] }));
    }
  });

  test("are over for a reader that has seen the last one of a closed log", async () => {
    await api.appendRecords("a", { data: "0" });
    await api.send("POST", "/v1/logs/a/close");
    expect((await ask("", { "Last-Event-ID": "1" })).status).toBe(204);
    expect((await ask("", { "Last-Event-ID": "0" })).status).toBe(200);
    expect((await ask("?from=1")).status).toBe(200);
  });

  test("that can't begin are a problem", async () => {
    const headers = events;
    expect(await api.send("GET", "/v1/logs/b/records", { headers })).toMatchObject(
      problem(404, "log-not-found"),
    );
    expect(await api.send("GET", "/v1/logs/a/records?from=1", { headers })).toMatchObject(
      problem(416, "beyond-tail"),
    );
    for (const name of ["until", "limit", "max_bytes"])
      expect(await api.send("GET", `/v1/logs/a/records?${name}=1`, { headers })).toMatchObject(
        problem(400, "invalid-request", { errors: [{ in: "query", name }] }),
      );
    expect(api.nodes.sockets).toEqual([]);
  });

  test("come also to a client that has cached a page, because no tag is theirs", async () => {
    expect((await ask("?wait=1000", { "If-None-Match": '"1.0..1000.1048576.json"' })).status).toBe(200);
    expect(api.nodes.sockets).toHaveLength(1);
  });
});
