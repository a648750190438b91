import { beforeEach, expect, test } from "vitest";
import { PAGE_RECORDS_MAX } from "../../../../../src/worker/reading/read-parameters.ts";
import { range } from "../../../../support/range.ts";
import { type Harness, problem, withLog } from "../../../../support/worker/api/harness.ts";

const tail = 25_000;
const framed = { "Content-Type": "application/vnd.timberline.records" };
const path = "/v1/logs/a/records";

let api: Harness;
beforeEach(async () => {
  api = await withLog();
  for (let start = 0; start < tail; start += 1_000) await append();
});

/** Records of one byte, framed. */
const thousand = new Uint8Array(5_000).map((_, at) => [0, 0, 0, 1, 0x61][at % 5] ?? 0);
const append = () => api.append("a", thousand, framed);

const pagesAsked = (): number =>
  api.nodes.asked.filter(({ request }) => request.kind === "query" && request.query.kind === "page").length;

const seqsOf = (records: readonly { readonly seq: number }[]): readonly number[] =>
  records.map(({ seq }) => seq);

test("a limit beyond one page gets all of its records, in each format", async () => {
  const query = `?from=5&limit=${PAGE_RECORDS_MAX * 2}`;
  const next = 5 + PAGE_RECORDS_MAX * 2;
  const json = await api.read("a", query);
  expect(seqsOf(json.json.records)).toEqual(range(5, next));
  expect(json.json).toMatchObject({ next, tail, complete: false, closed: false });
  const lines = await api.read("a", query, "application/x-ndjson");
  expect(
    seqsOf(
      lines.text
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line)),
    ),
  ).toEqual(range(5, next));
  const bytes = await api.read("a", query, "application/vnd.timberline.records");
  expect(bytes.text).toBe("\0\0\0\u0001a".repeat(PAGE_RECORDS_MAX * 2));
  for (const { headers } of [json, lines, bytes])
    expect([headers.get("Timberline-Next"), headers.get("Timberline-Complete")]).toEqual([
      `${next}`,
      "false",
    ]);
});

test.each([
  ["the tail", "from=earliest&limit=1000000", 0, tail],
  ["until", "from=-20000&until=24000&limit=1000000", 5_000, 24_000],
])("it ends at %s", async (_, query, from, next) => {
  const { json, headers } = await api.read("a", `?${query}`);
  expect(seqsOf(json.records)).toEqual(range(from, next));
  expect(json).toMatchObject({ next, tail, complete: true });
  expect(headers.get("ETag")).toBeNull();
});

test("it can be kept if it ends before the tail", async () => {
  const query = `${path}?from=0&limit=20000`;
  const etag = (await api.send("GET", query)).headers.get("ETag") ?? "";
  expect(etag).not.toBe("");
  expect((await api.send("GET", query, { headers: { "If-None-Match": etag } })).status).toBe(304);
});

test("records that come meanwhile are not part of it, and a page is read only when its reader wants it", async () => {
  const response = await api.request("GET", `${path}?limit=1000000`);
  await append();
  expect(pagesAsked()).toBe(1);
  const page = (await response.json()) as { records: { seq: number }[]; next: number };
  expect([page.records.length, page.next]).toEqual([tail, tail]);
  expect(pagesAsked()).toBe(3);
});

test.each([
  ["trimmed", () => api.sendJson("POST", "/v1/logs/a/trim", { before: tail - 1 })],
  ["deleted", () => api.send("DELETE", "/v1/logs/a")],
])("it breaks off when its records are %s meanwhile", async (_, lose) => {
  const response = await api.request("GET", `${path}?limit=1000000`);
  await lose();
  await expect(response.text()).rejects.toThrow();
});

test("it breaks off when another log gets the name meanwhile", async () => {
  const response = await api.request("GET", `${path}?from=0&limit=1000000`);
  await api.send("DELETE", "/v1/logs/a");
  await api.send("PUT", "/v1/logs/a");
  await expect(response.text()).rejects.toThrow();
});

test("it has no other bound than its limit", async () => {
  const refused = problem(400, "invalid-request");
  expect(await api.read("a", "?limit=10001&max_bytes=1000")).toMatchObject(refused);
});
