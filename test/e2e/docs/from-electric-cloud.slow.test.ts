import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { DurableStream, stream } from "@durable-streams/client";
import { DurableStreamTestServer } from "@durable-streams/server";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster({ nodes: 1, vars: { TIMBERLINE_SHARDS: "2" } });
const old = new DurableStreamTestServer({ port: 0 });
const program = join(import.meta.dirname, "../../../examples/from-durable-streams.ts");
const loader = join(import.meta.dirname, "../../support/examples/from-source.ts");
const json = { contentType: "application/json" };

beforeAll(async () => {
  await old.start();
});
afterAll(() => old.stop());

const oldUrl = (name: string) => `${old.url}/v1/stream/service/${name}`;
const newUrl = (name: string) => `${cluster.url}/v1/stream/${name}`;
const read = (name: string, offset = "-1") => stream({ url: newUrl(name), offset });
const headersOf = async (url: string) => Object.fromEntries((await fetch(url, { method: "HEAD" })).headers);

/** Runs the example. With `appendsMax` it dies when that many of its appends are stored. */
function copy(names: readonly string[], { from = `${old.url}/v1/stream/service`, appendsMax = 0 } = {}) {
  const dying = `const real = fetch; let left = ${appendsMax};
    globalThis.fetch = (url, init) => real(url, init).finally(() => init?.method === "POST" && --left === 0 && process.exit(9));`;
  const imports = ["--import", loader, "--import", `data:text/javascript,${encodeURIComponent(dying)}`];
  const env = { ...process.env, TIMBERLINE_URL: cluster.url, OLD_URL: from };
  return promisify(execFile)(process.execPath, [...imports, program, ...names], { env });
}

test("messages arrive once and in order, though the copy dies and the stream grows", async () => {
  const small = Array.from({ length: 2_500 }, (_, at) => ({ at }));
  const messages = [...small, "ä".repeat(400_000), "b".repeat(800_000), [1, [2]], null];
  const source = await DurableStream.create({ url: oldUrl("chat"), ...json, body: JSON.stringify(messages) });
  await expect(copy(["chat"], { appendsMax: 2 })).rejects.toMatchObject({ code: 9 });
  expect(await (await read("chat")).json()).toHaveLength(2_000);
  await source.append('"meanwhile"');
  await copy(["chat"]);
  await source.append('"last"');
  await copy(["chat", "chat"]);
  expect(await (await read("chat")).json()).toEqual([...messages, "meanwhile", "last"]);
});

test("two copies at once store each message once", async () => {
  const messages = Array.from({ length: 2_500 }, (_, at) => at);
  await DurableStream.create({ url: oldUrl("twice"), ...json, body: JSON.stringify(messages) });
  await Promise.allSettled([copy(["twice"]), copy(["twice"])]);
  expect(await (await read("twice")).json()).toEqual(messages);
});

test("bytes, text, a fork and an empty stream arrive with their settings", async () => {
  const bytes = Uint8Array.from({ length: 1_200_000 }, (_, at) => at % 251);
  const text = "€".repeat(200_000);
  const expiresAt = "2999-01-01T00:00:00.000Z";
  await DurableStream.create({
    url: oldUrl("bytes"),
    contentType: "image/png",
    body: bytes,
    ttlSeconds: 3_600,
  });
  await DurableStream.create({ url: oldUrl("text"), contentType: "text/plain; charset=utf-8", body: text });
  await DurableStream.create({ url: oldUrl("empty"), ...json, expiresAt, closed: true });
  await fetch(oldUrl("fork"), {
    method: "PUT",
    headers: { "Stream-Forked-From": "/v1/stream/service/text" },
  });
  const names = ["bytes", "text", "empty", "fork"];
  await expect(copy(names, { appendsMax: 1 })).rejects.toMatchObject({ code: 9 });
  await copy([...names, "empty"]);
  expect(Buffer.compare(await (await read("bytes")).body(), bytes)).toBe(0);
  for (const name of ["text", "fork"]) expect(await (await read(name)).text()).toBe(text);
  expect(await Promise.all(names.slice(0, 3).map((name) => headersOf(newUrl(name))))).toMatchObject([
    { "content-type": "image/png", "stream-ttl": "3600" },
    { "content-type": "text/plain" },
    { "stream-closed": "true", "stream-expires-at": expiresAt },
  ]);
});

test("a server that answers in pages is read to its end, and large numbers keep their digits", async () => {
  const server = createServer(({ url = "" }, response) => {
    const isLast = url.endsWith("=a%2B");
    response
      .setHeader("Content-Type", "application/json")
      .setHeader("Stream-Next-Offset", isLast ? "b" : "a+");
    if (isLast) response.setHeader("Stream-Up-To-Date", "true");
    response.end(isLast ? "[2]" : '[{"id":12345678901234567891}]');
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  await copy(["paged"], { from: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  expect(await (await fetch(newUrl("paged"))).text()).toBe('[{"id":12345678901234567891},2]');
});

test("after the switch an old offset is refused, the end of the copy is the new one, and no copy overwrites", async () => {
  await DurableStream.create({ url: oldUrl("jobs"), ...json, body: "[1,2]" });
  await copy(["jobs"]);
  const endOf = async (url: string) => (await headersOf(url))["stream-next-offset"];
  const [oldEnd, newEnd] = [await endOf(oldUrl("jobs")), await endOf(newUrl("jobs"))];
  await new DurableStream({ url: newUrl("jobs"), ...json }).append("3");
  await expect(read("jobs", oldEnd)).rejects.toMatchObject({ status: 400 });
  expect(await (await read("jobs", newEnd)).json()).toEqual([3]);
  await expect(copy(["jobs"])).rejects.toThrow("Others write to jobs already.");
});
