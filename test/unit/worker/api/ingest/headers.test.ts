import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { Harness, oneRegion, problem } from "../../../../support/worker/api/harness.ts";
import { asJson, ingest, tenant, withTokens } from "./requests.ts";

test.each([{ "If-Match": '"77"' }, { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" }])(
  "%j is refused, because its sender would rely on it",
  async (headers) => {
    const api = new Harness(oneRegion);
    const detail = expect.stringMatching(/\/records|a condition/);
    expect(await ingest(api, "x", headers)).toMatchObject(problem(400, "invalid-request", { detail }));
    expect((await api.read("a")).status).toBe(404);
  },
);

test.each([{}, asJson, { "Content-Type": "application/gzip" }])(
  "a gzip file with only the headers %j comes back as its lines",
  async (headers) => {
    const api = new Harness(oneRegion);
    await ingest(api, gzipSync("[1]\n[2]\n"), headers);
    expect((await api.read("a")).json.records).toMatchObject([{ json: [1] }, { json: [2] }]);
  },
);

test("a type with the suffix +json is JSON", async () => {
  const answer = await ingest(new Harness(oneRegion), "[1,2]", {
    "Content-Type": "application/cloudevents-batch+json",
  });
  expect(answer.json.stored).toBe(2);
});

test("only this route takes a token as the password of Basic auth, and it never asks for one", async () => {
  const api = new Harness(withTokens);
  const token = (await tenant()).Authorization?.replace("Bearer ", "");
  const basic = (login: string) => ({ Authorization: `Basic ${btoa(login)}` });
  for (const user of ["", "any"])
    expect((await ingest(api, "x", basic(`${user}:${token}`))).status).toBe(200);
  expect((await ingest(api, "x", basic(`:${token}`), "b")).status).toBe(403);
  expect((await api.append("a", '{"json":1}', basic(`:${token}`))).status).toBe(401);
  for (const wrong of [basic(`${token}:`), basic("a:b"), basic(`${token}`), { Authorization: "Basic A" }]) {
    const { status, headers } = await ingest(api, "x", wrong);
    expect([status, headers.get("WWW-Authenticate")]).toEqual([401, "Bearer"]);
  }
});

test("UTF-16 is refused by its byte order mark", async () => {
  expect((await ingest(new Harness(oneRegion), Buffer.from("\ufeffa\n", "utf16le"))).status).toBe(415);
});

test("a log of JSON gets a replacement for half an emoji, and all else as it was", async () => {
  const api = new Harness(oneRegion);
  await api.sendJson("PUT", "/v1/logs/a", { content_type: "application/json" });
  await ingest(api, String.raw`[1, {"a":"é\ud83d \\ud83d \ud83d\ude00\uDE00"}]`, asJson);
  expect((await api.read("a")).json.records).toMatchObject([
    { json: 1 },
    { json: { a: "é\ufffd \\ud83d 😀\ufffd" } },
  ]);
});
