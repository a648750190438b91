import { connect } from "node:net";
import { describe, expect, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  // biome-ignore lint/suspicious/noExplicitAny: tests look into whatever came back
  readonly body: any;
}

/** One request, not repeated; `value` is sent as JSON. */
async function send(
  method: string,
  path: string,
  value?: unknown,
  more: Record<string, string> = {},
): Promise<Answer> {
  const headers = value === undefined ? more : { "Content-Type": "application/json", ...more };
  const body = value === undefined ? null : JSON.stringify(value);
  const response = await fetch(new URL(`/v1/logs/${path}`, cluster.url), { method, headers, body });
  const text = await response.text();
  return {
    status: response.status,
    headers: response.headers,
    body: text === "" ? undefined : JSON.parse(text),
  };
}

const append = (log: string, ...texts: readonly string[]) =>
  send("POST", `${log}/records`, { records: texts.map((data) => ({ data })) });
const read = (log: string, query = "") => send("GET", `${log}/records?${query}`);
const eventually = (value: () => Promise<unknown>) => expect.poll(value, { interval: 50 });
const texts = async (log: string, query = ""): Promise<readonly string[]> =>
  (await read(log, query)).body.records.map(({ data }: { data: string }) => data);

async function readersWaiting(): Promise<number> {
  const { members } = (await send("GET", "../cluster")).body;
  return Math.max(...members.map((member: { waiting_readers: number }) => member.waiting_readers));
}

test("a socket is not compressed, so a small frame can't be a large message", async () => {
  const socket = new WebSocket(new URL("/v1/sessions", cluster.url.replace("http", "ws")));
  await new Promise((onopen, onerror) => Object.assign(socket, { onopen, onerror }));
  expect(socket.extensions).toBe("");
  socket.close();
});

describe("retention", () => {
  test("by number keeps the last records, and no others", async () => {
    await send("PUT", "numbered", { retention: { records: 3 } });
    for (let i = 0; i < 5; i++) await append("numbered", `${2 * i}`, `${2 * i + 1}`);
    await eventually(() => texts("numbered")).toEqual(["7", "8", "9"]);
    expect(await read("numbered", "from=6")).toMatchObject({
      status: 410,
      body: { type: "/problems/trimmed", earliest: 7, tail: 10 },
    });
    await append("numbered", "10");
    await eventually(() => texts("numbered")).toEqual(["8", "9", "10"]);
  });

  test("by age keeps what is younger", async () => {
    const ageMs = 1_500;
    await send("PUT", "aged", { retention: { age_ms: ageMs } });
    const { timestamp } = (await append("aged", "old")).body;
    await eventually(() => texts("aged")).toEqual([]);
    // One machine, one clock.
    expect(Date.now() - timestamp).toBeGreaterThanOrEqual(ageMs);
    await send("PUT", "aged", { retention: {} });
    await append("aged", "kept");
    expect((await read("aged")).body).toMatchObject({ records: [{ seq: 1, data: "kept" }], tail: 2 });
  });
});

describe("what is done to a log", () => {
  test("reaches waiting readers: a close, and a deletion, end a long poll", async () => {
    await send("PUT", "awaited");
    await send("PUT", "deleted");
    const closing = read("awaited", "from=tail&wait=30000");
    const deletion = read("deleted", "from=tail&wait=30000");
    await eventually(readersWaiting).toBeGreaterThan(1);
    await send("POST", "awaited/close");
    await send("DELETE", "deleted");
    expect((await closing).body).toMatchObject({ records: [], closed: true, complete: true });
    expect((await deletion).body).toMatchObject({ type: "/problems/log-not-found" });
    expect((await read("awaited", "from=0&wait=30000")).body).toMatchObject({ records: [], closed: true });
  });

  test("is not waited for by a reader that has hung up", async () => {
    await send("PUT", "left");
    const { hostname, port } = new URL(cluster.url);
    const socket = connect(Number(port), hostname);
    const waitMs = 30_000;
    socket.write(`GET /v1/logs/left/records?from=tail&wait=${waitMs} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    await eventually(readersWaiting).toBe(1);
    // The local runtime does not notice that a connection was only closed.
    socket.resetAndDestroy();
    // A permit that is kept would be free too, once the wait is over.
    await expect.poll(readersWaiting, { interval: 50, timeout: waitMs - 5_000 }).toBe(0);
  });
});

describe("a consumer", () => {
  test("is moved by one of two clients that saw the same version", async () => {
    await send("PUT", "raced");
    await append("raced", "0", "1");
    const path = "raced/consumers/c";
    const { headers } = await send("PUT", path, { position: 0 });
    const condition = { "If-Match": headers.get("ETag") ?? "" };
    const both = [1, 2].map((position) => send("PUT", path, { position }, condition));
    const statuses = (await Promise.all(both)).map(({ status }) => status);
    expect(statuses.toSorted()).toEqual([200, 412]);
    expect((await send("GET", "raced/consumers")).body.consumers).toMatchObject([
      { name: "c", position: statuses.indexOf(200) + 1 },
    ]);
    expect((await send("DELETE", path)).status).toBe(204);
    expect((await send("GET", path)).status).toBe(404);
  });
});
