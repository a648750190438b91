import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { Harness, oneRegion, problem } from "../harness.ts";
import { asJson, ingest } from "./requests.ts";

test.each([{ "If-Match": '"77"' }, { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" }])(
  "%j is refused, because its sender would rely on it",
  async (headers) => {
    const api = new Harness(oneRegion);
    const detail = expect.stringContaining("/records");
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
