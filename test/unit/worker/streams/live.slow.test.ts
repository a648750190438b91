import { sign } from "hono/jwt";
import { describe, expect, test } from "vitest";
import { formatOffset } from "../../../../src/protocol/http/stream-offset.ts";
import { RENEWALS_MAX } from "../../../../src/routing/context.ts";
import { CLOCK_TOLERANCE_S } from "../../../../src/worker/auth/signed-token.ts";
import { LONG_POLL_MS } from "../../../../src/worker/streams/live.ts";
import { problem } from "../../../support/worker/api/harness.ts";
import { bytes, endOf, from, json, plain, Streams } from "../../../support/worker/streams/streams.ts";

const longPoll = "&live=long-poll";

async function withStream(headers: Record<string, string> = plain): Promise<Streams> {
  const api = new Streams();
  await api.put("a", headers, "x");
  return api;
}

/** Two records arrive, and the first of them is trimmed. */
async function appendAndTrim(api: Streams): Promise<void> {
  await api.post("a", "y");
  await api.post("a", "z");
  await api.send("POST", "/v1/logs/a/trim", { headers: json, body: '{"before":2}' });
}

describe("a long poll", () => {
  test("returns existing records at once", async () => {
    const api = await withStream();
    const answer = await api.get("a", from(0, longPoll));
    expect(answer).toMatchObject({ status: 200, text: "x" });
    expect(endOf(answer)).toMatchObject({ next: 1, upToDate: true, closed: false });
    expect(answer.headers.get("Stream-Cursor")).toMatch(/^[0-9]+$/);
    expect(api.elapsedMs).toBe(0);
  });

  test.each([
    ["in a node", 500, 0],
    ["on a watch", 5_000, 1],
  ])("returns records that arrive while it waits %s", async (_, afterMs, watches) => {
    const api = await withStream();
    // The first read loads its route, which takes real time.
    await api.get("a");
    const poll = api.get("a", `?offset=now${longPoll}`);
    await api.nodes.world.sleep(afterMs);
    await api.post("a", "y");
    expect(await poll).toMatchObject({ status: 200, text: "y" });
    expect([api.elapsedMs, api.nodes.sockets.length]).toEqual([afterMs, watches]);
  });

  test("ends empty when its time is over, with a cursor other than the old one", async () => {
    const api = await withStream();
    const answer = await api.get("a", from(1, `${longPoll}&cursor=7`));
    expect(answer).toMatchObject({ status: 204, text: "" });
    expect(endOf(answer)).toMatchObject({ next: 1, upToDate: true, closed: false });
    expect(Number(answer.headers.get("Stream-Cursor"))).toBeGreaterThan(7);
    expect(answer.headers.get("Cache-Control")).toBe("no-store");
    expect(api.elapsedMs).toBe(LONG_POLL_MS);
  });

  test("continues to wait if the stream changed without new records", async () => {
    const api = await withStream();
    const idle = (): Promise<unknown> => Promise.resolve();
    api.meanwhile.push(idle, idle, () => api.post("a", "y"));
    expect(await api.get("a", from(1, longPoll))).toMatchObject({ status: 200, text: "y" });
  });

  test("does not wait for a closed stream, and ends when the stream is closed meanwhile", async () => {
    const api = await withStream();
    api.meanwhile.push(() => api.close("a"));
    expect(endOf(await api.get("a", from(1, longPoll)))).toEqual({
      status: 204,
      next: 1,
      upToDate: true,
      closed: true,
    });
    const { now } = api.cluster;
    expect(endOf(await api.get("a", from(1, longPoll)))).toMatchObject({ status: 204, closed: true });
    expect(endOf(await api.get("a", from(0, longPoll)))).toMatchObject({ status: 200, closed: true });
    expect(api.cluster.now).toBe(now);
  });

  test("returns the last record together with the closing", async () => {
    const api = await withStream();
    api.meanwhile.push(() => api.post("a", "z", { ...plain, "Stream-Closed": "true" }));
    const answer = await api.get("a", from(1, longPoll));
    expect(answer).toMatchObject({ status: 200, text: "z" });
    expect(endOf(answer)).toMatchObject({ next: 2, closed: true });
  });

  test("ends with the stream", async () => {
    const api = await withStream();
    api.meanwhile.push(() => api.send("DELETE", "/v1/stream/a"));
    expect(await api.get("a", from(1, longPoll))).toMatchObject(problem(404, "log-not-found"));
  });

  test("says if records that arrived meanwhile are already trimmed", async () => {
    const api = await withStream();
    api.meanwhile.push(() => appendAndTrim(api));
    expect(await api.get("a", from(1, longPoll))).toMatchObject(problem(410, "trimmed"));
  });

  test("keeps a stream alive that would expire before its wait is over", async () => {
    const api = await withStream({ ...plain, "Stream-TTL": "4" });
    expect(await api.get("a", from(1, longPoll))).toMatchObject({ status: 204 });
    expect(await api.head("a")).toMatchObject({ status: 200 });
  });
});

test.each([longPoll, "&live=sse"])(
  "a read with %s renews a short time to live only a few times",
  async (live) => {
    const api = await withStream({ ...plain, "Stream-TTL": "1" });
    api.nodes.asked.length = 0;
    expect((await api.get("a", from(1, live))).status).toBeLessThan(300);
    expect(api.nodes.asked.filter(({ request }) => request.kind === "command")).toHaveLength(9);
  },
);

test("a long poll that has used up its renewals ends like one that has timed out", async () => {
  const api = await withStream({ ...plain, "Stream-TTL": "1" });
  // Each renewal takes so long that the next page needs another one.
  const ask = api.nodes.ask.bind(api.nodes);
  api.nodes.ask = async (address, request, options) => {
    const reply = await ask(address, request, options);
    if (request.kind === "command") api.cluster.pass(120);
    return reply;
  };
  api.nodes.asked.length = 0;
  expect((await api.get("a", from(1, longPoll))).status).toBe(204);
  expect(api.nodes.asked.filter(({ request }) => request.kind === "command")).toHaveLength(RENEWALS_MAX);
});

describe.each([
  ["an event stream", `/v1/stream/a${from(1, "&live=sse")}`, 60_000],
  ["a long poll", `/v1/stream/a${from(1, longPoll)}`, LONG_POLL_MS],
  ["a long poll of the native API", "/v1/logs/a/records?from=1&wait=30000", 30_000],
])("%s without new records", (_, path, lastsMs) => {
  /** How long each of its calls has waited in a node. */
  async function waitsOf(api: Streams): Promise<readonly number[]> {
    const began = api.cluster.now;
    api.nodes.asked.length = 0;
    expect((await api.send("GET", path)).status).toBeLessThan(300);
    expect(api.cluster.now - began).toBe(lastsMs);
    return api.nodes.asked.map(({ request }) =>
      request.kind === "query" && request.query.kind === "page" ? request.query.waitMs : 0,
    );
  }

  test("reads once, waits on one watch, and closes it", async () => {
    const api = await withStream();
    api.cluster.pass(1_000);
    expect(await waitsOf(api)).toEqual([0]);
    expect(api.nodes.sockets).toMatchObject([
      { opening: { kind: "watch", position: { next: 1 } }, socket: { closed: 1000 } },
    ]);
  });

  test("waits a second in the node if the log has just changed", async () => {
    const api = await withStream();
    expect(await waitsOf(api)).toEqual([0, 1_000]);
  });

  test("waits in a node if none takes a watch", async () => {
    const api = await withStream();
    api.nodes.refuseSockets();
    expect((await waitsOf(api)).reduce((sum, ms) => sum + ms)).toBe(lastsMs);
  });
});

test.each([
  ["-1&live=sse", 200, ["data:x"]],
  [`now${longPoll}`, 204, null],
])("a read from %s ends when its token expires", async (offset, expectedStatus, data) => {
  const secret = "a-secret";
  const exp = Math.floor(Date.now() / 1_000) + 3_600;
  const token = await sign({ actions: ["admin", "read"], prefix: "", exp }, secret, "HS256");
  const api = new Streams({ TIMBERLINE_JWT_SECRET: secret });
  const headers = { Authorization: `Bearer ${token}` };
  await api.put("a", { ...plain, ...headers }, "x");
  api.cluster.pass(exp * 1_000 - 10_000 - api.cluster.now);
  const { status, text } = offset.endsWith("sse")
    ? await api.get("a", `?offset=${offset}&access_token=${token}`)
    : await api.get("a", `?offset=${offset}`, headers);
  expect([status, text.match(/^data:x$/gm)]).toEqual([expectedStatus, data]);
  expect(api.cluster.now).toBe((exp + CLOCK_TOLERANCE_S) * 1_000);
});

describe("server-sent events", () => {
  const sse = "&live=sse";

  test("continue to the end of a closed stream", async () => {
    const api = await withStream();
    api.meanwhile.push(
      () => api.post("a", "y"),
      () => api.post("a", "z", { ...plain, "Stream-Closed": "true" }),
    );
    const { status, headers, text } = await api.get("a", `?offset=-1${sse}`);
    expect(status).toBe(200);
    expect(headers.get("Content-Type")).toBe("text/event-stream");
    expect(headers.get("Cache-Control")).toBe("no-cache");
    expect(headers.get("Stream-SSE-Data-Encoding")).toBeNull();
    const events = text.split("\n\n").map((event) => event.split("\n"));
    expect(events.map(([name, data]) => (name === "event: data" ? data : name))).toEqual([
      ...["data:x", "event: control", "data:y", "event: control", "data:z", "event: control", ""],
    ]);
    expect(text.match(/streamClosed/g)).toHaveLength(1);
  });

  test("show no half characters, and continue before them for a reader that returns", async () => {
    const api = await withStream();
    const [one, two] = [Uint8Array.of(0x79, 0xe2, 0x82), Uint8Array.of(0xac, 0x7a)];
    await api.post("a", one);
    api.meanwhile.push(() => api.post("a", two));
    const { text } = await api.get("a", `?offset=-1${sse}`);
    expect(text).not.toContain("\ufffd");
    expect([...text.matchAll(/^data:([^{\n]+)$/gm)].map(([, data]) => data)).toEqual(["xy", "€z"]);
    const offsets = [...text.matchAll(/"streamNextOffset":"([^"]+)"/g)].map(([, offset]) => offset ?? "");
    const epoch = Number((await api.read("a")).headers.get("Timberline-Epoch"));
    expect(offsets.slice(0, 2)).toEqual([formatOffset(1, 1, epoch), formatOffset(3, 0, epoch)]);
    // From there every form of reading returns the rest, and a fork has the part that was sent.
    await api.close("a");
    const back = await api.get("a", `?offset=${offsets[0]}${sse}`);
    expect(back.text).toMatch(/^event: data\ndata:€z\n\nevent: control\n/);
    for (const live of ["", longPoll]) {
      const rest = await api.get("a", `?offset=${offsets[0]}${live}`);
      expect(rest).toMatchObject({ status: 200, text: "€z" });
      expect(endOf(rest)).toMatchObject({ next: 3, closed: true });
      const whole = await api.get("a", from(1, live));
      expect(whole.text).toBe("y€z");
      expect(rest.headers.get("ETag")).not.toBe(whole.headers.get("ETag"));
    }
    const fork = { "Stream-Forked-From": "/v1/stream/a", "Stream-Fork-Offset": offsets[0] ?? "" };
    expect(endOf(await api.put("f", fork, "!"))).toMatchObject({ status: 201, next: 3 });
    expect(await api.get("f")).toMatchObject({ text: "xy!" });
    expect(await api.get("f", `?offset=${offsets[0]}`)).toMatchObject({ text: "!" });
    expect(endOf(await api.put("f", fork, "!"))).toMatchObject({ status: 200 });
  });

  test("can have ended at no other byte of a record, and at none within a record that is not text", async () => {
    const api = await withStream();
    await api.post("a", Uint8Array.of(0x79, 0xe2, 0x82));
    await api.put("b", bytes, Uint8Array.of(0x79, 0xe2, 0x82));
    await api.put("j", json, "[1,2]");
    const refused = problem(400, "invalid-request");
    for (const live of ["", longPoll, sse]) {
      for (const [name, seq, byte] of [
        ["a", 1, 2],
        ["a", 1, 4],
        ["a", 0, 2],
        ["a", 2, 1],
        ["b", 0, 1],
        ["j", 0, 1],
      ] as const)
        expect(await api.get(name, `?offset=${formatOffset(seq, byte)}${live}`)).toMatchObject(refused);
    }
    const fork = { "Stream-Forked-From": "/v1/stream/j", "Stream-Fork-Offset": formatOffset(0, 1) };
    expect(await api.put("f", fork)).toMatchObject(refused);
    expect(await api.head("f")).toMatchObject({ status: 404 });
  });

  test("end after a minute, with keep-alives in between", async () => {
    const api = await withStream(json);
    await api.put("a", json);
    const { text } = await api.get("a", `?offset=now${sse}`);
    expect(text.match(/event: control/g)?.length).toBeGreaterThan(3);
    expect(text).not.toContain("event: data");
    expect(api.elapsedMs).toBe(60_000);
  });

  test("have cursors above the reader's, which never go back", async () => {
    const api = await withStream();
    const { text } = await api.get("a", from(0, `${sse}&cursor=5`));
    const cursors = [...text.matchAll(/"streamCursor":"(\d+)"/g)].map(([, cursor]) => Number(cursor));
    expect(cursors.length).toBeGreaterThan(3);
    expect(cursors[0]).toBeGreaterThan(5);
    expect(cursors).toEqual(cursors.toSorted((a, b) => a - b));
  });

  test("of bytes are in base64, and say so", async () => {
    const api = await withStream(bytes);
    await api.close("a");
    const { headers, text } = await api.get("a", `?offset=-1${sse}`);
    expect(headers.get("Stream-SSE-Data-Encoding")).toBe("base64");
    expect(text).toContain("event: data\ndata:eA==\n\nevent: control\n");
  });

  test("end with the stream, without an event for it", async () => {
    const api = await withStream();
    api.meanwhile.push(() => api.send("DELETE", "/v1/stream/a"));
    const { text } = await api.get("a", from(1, sse));
    expect(text.match(/event: control/g)).toHaveLength(1);
    expect(text).not.toContain("streamClosed");
  });

  test("do not skip records that are trimmed before they were sent", async () => {
    const api = await withStream();
    api.meanwhile.push(() => appendAndTrim(api));
    const { text } = await api.get("a", from(1, sse));
    expect(text.match(/event: control/g)).toHaveLength(1);
    expect(text).not.toContain("event: data");
  });

  test("end when another incarnation of the stream begins, which may have another type", async () => {
    const api = await withStream();
    api.meanwhile.push(async () => {
      await api.send("DELETE", "/v1/stream/a");
      await api.put("a", bytes, new Uint8Array([255]));
    });
    const { text } = await api.get("a", from(1, sse));
    expect(text.match(/event: control/g)).toHaveLength(1);
    expect(text).not.toContain("event: data");
  });
});
