import { beforeEach, describe, expect, test } from "vitest";
import { APP_SNAPSHOT_BYTES_MAX } from "../../../../../src/log/limits.ts";
import { fourShards, logIn } from "../../../../support/worker/api/cluster/four-shards.ts";
import { type Harness, problem, withLog } from "../../../../support/worker/api/harness.ts";

let api: Harness;
const fill = (log: string) => api.appendRecords(log, ...[0, 1, 2, 3].map((json) => ({ json })));
beforeEach(async () => {
  api = await withLog();
  await fill("a");
});

const save = (query: string, state: unknown = query, log = "a") =>
  api.sendJson("PUT", `/v1/logs/${log}/snapshot?${query}`, state);
const saveAs = (type: string, body: string | Uint8Array<ArrayBuffer>) =>
  api.send("PUT", "/v1/logs/a/snapshot?before=4", { body, headers: { "Content-Type": type } });
const saved = async (log = "a") => (await api.send("GET", `/v1/logs/${log}/snapshot`)).json.snapshot;
const read = (log = "a", more = "") => api.read(log, `?from=snapshot${more}`);
const trim = (before: number) => api.sendJson("POST", "/v1/logs/a/trim", { before });
const seqs = (...all: readonly number[]) => all.map((seq) => ({ seq }));

describe("a snapshot", () => {
  test("only moves forward, so a late or repeated request changes nothing", async () => {
    expect(await saved()).toBeNull();
    for (const _ of ["first attempt", "repeat"])
      expect((await save("before=2", "first")).json).toEqual({ before: 2, stored: true });
    for (const before of [1, 2])
      expect((await save(`before=${before}`)).json).toEqual({ before: 2, stored: false });
    expect(await saved()).toEqual({ before: 2, timestamp: api.cluster.now, json: "first" });
    expect((await save("before=4")).json).toEqual({ before: 4, stored: true });
  });

  test("lies neither beyond the tail nor before trimmed records, and then trims nothing", async () => {
    await trim(2);
    expect(await save("before=5&trim=true")).toMatchObject(problem(416, "beyond-tail", { tail: 4 }));
    expect(await save("before=1&trim=true")).toMatchObject(problem(410, "trimmed", { earliest: 2 }));
    expect([await saved(), (await api.read("a")).json.records]).toMatchObject([null, seqs(2, 3)]);
  });

  test("trims up to its own position, also if a newer snapshot stays", async () => {
    await save("before=3");
    expect((await save("before=2&trim=true")).json).toEqual({ before: 3, stored: false });
    expect((await api.read("a")).json.records).toMatchObject(seqs(2, 3));
  });

  test("whose trim finds no leader is reported as an unknown outcome", async () => {
    const leader = `main/${api.cluster.leader()}`;
    for (const node of ["main/1", "main/2", "main/3"])
      api.nodes.faults.set(node, [...(node === leader ? [undefined] : []), ...Array(200).fill("not-leader")]);
    expect(await save("before=2&trim=true")).toMatchObject(problem(503, "outcome-unknown"));
    api.nodes.faults.clear();
    expect(await saved()).toMatchObject({ before: 2 });
  });

  test("can be saved in a closed log, and again after it was deleted", async () => {
    await api.send("POST", "/v1/logs/a/close");
    await save("before=4", "wrong");
    for (const _ of [1, 2]) expect((await api.send("DELETE", "/v1/logs/a/snapshot")).status).toBe(204);
    await save("before=4", "right");
    expect((await read()).json).toMatchObject({ snapshot: { json: "right" }, records: [], closed: true });
  });

  test("of a deleted log does not get into the name's next incarnation", async () => {
    await save("before=3");
    await api.send("DELETE", "/v1/logs/a");
    expect(await save("before=4")).toMatchObject(problem(404, "log-not-found"));
    await api.send("PUT", "/v1/logs/a");
    await fill("a");
    expect(await save("before=4")).toMatchObject(problem(410, "trimmed"));
    expect((await read()).json).toMatchObject({ snapshot: null, records: seqs(4, 5, 6, 7) });
  });

  test.each([
    ["application/json", ' {"n": 12345678901234567890}\n', '"json":{"n": 12345678901234567890}}}'],
    ["text/plain", 'a "text"', '"data":"a \\"text\\""}}'],
    ["application/octet-stream", "abc", '"base64":"YWJj"}}'],
  ])("of %s comes back as it was sent, and is never cached", async (type, body, end) => {
    await saveAs(type, body);
    const { text, headers } = await api.send("GET", "/v1/logs/a/snapshot");
    expect([text.slice(-end.length), headers.get("Cache-Control")]).toEqual([end, "no-store"]);
  });

  test.each([
    "",
    " ",
    "{",
    "1 2",
    '1,"before":0',
    "[1,]",
    '"\n"',
    "[".repeat(999) + "]".repeat(999),
    Uint8Array.of(34, 255, 34),
  ])("is refused if its body is not one JSON value (%#)", async (body) => {
    expect(await saveAs("application/json", body)).toMatchObject(problem(400, "invalid-body"));
    expect(await saved()).toBeNull();
  });

  test("at exactly the size limit passes, and one byte more does not", async () => {
    const text = "x".repeat(APP_SNAPSHOT_BYTES_MAX);
    expect(await saveAs("text/plain", `${text}x`)).toMatchObject(problem(413, "too-large"));
    await saveAs("text/plain", text);
    expect((await read()).json.snapshot.data === text).toBe(true);
  });
});

describe("a read from the snapshot", () => {
  test("gives it with the records after it, and is never cached", async () => {
    await save("before=2&trim=true", { sum: 1 });
    const { json, headers } = await read("a", "&limit=1");
    expect(json).toMatchObject({
      snapshot: { before: 2, json: { sum: 1 } },
      records: seqs(2),
      next: 3,
      complete: false,
    });
    expect([headers.get("Cache-Control"), headers.get("ETag")]).toEqual(["no-store", null]);
    expect((await api.read("a", "?from=2")).json).not.toHaveProperty("snapshot");
  });

  test.each([1_000, 1_000_000])("in NDJSON has it as the first line, with a limit of %i", async (limit) => {
    await api.send("PUT", "/v1/logs/a/snapshot?before=3", {
      body: "[\n1]",
      headers: { "Content-Type": "application/json" },
    });
    const { text } = await api.read("a", `?from=snapshot&limit=${limit}`, "application/x-ndjson");
    const lines = text.trimEnd().split("\n");
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ before: 3, json: [1] }, { seq: 3 }]);
  });

  test("does not wait", async () => {
    await save("before=4");
    const asked = api.nodes.asked.length;
    expect((await read("a", "&wait=5000")).json).toMatchObject({ snapshot: { before: 4 }, complete: true });
    expect([api.nodes.asked.length - asked, api.nodes.sockets]).toEqual([1, []]);
  });

  test("is refused if trimmed records are in no snapshot", async () => {
    await trim(1);
    expect(await read()).toMatchObject(problem(410, "trimmed", { earliest: 1 }));
    await save("before=2");
    expect((await read()).status).toBe(200);
    await trim(3);
    expect(await read()).toMatchObject(problem(410, "trimmed", { earliest: 3 }));
    expect(await saved()).toMatchObject({ before: 2 });
  });

  test("is refused with `until`, and as bare bytes", async () => {
    const refused = problem(400, "invalid-request");
    expect(await read("a", "&until=3")).toMatchObject(refused);
    for (const type of ["application/octet-stream", "application/vnd.timberline.records"])
      expect(await api.read("a", "?from=snapshot", type)).toMatchObject(refused);
  });

  test("of a fork, also in another shard than its name, needs all records or a snapshot of its own", async () => {
    api = await fourShards();
    const [source, early, late] = [logIn("4"), logIn("8"), logIn("c")];
    const fork = (name: string) => api.sendJson("PUT", `/v1/logs/${name}`, { fork: { source } });
    await api.send("PUT", `/v1/logs/${source}`);
    await fill(source);
    await fork(early);
    await save("before=3&trim=true", "of the source", source);
    await fork(late);
    expect((await read(early)).json).toMatchObject({ snapshot: null, records: seqs(0, 1, 2, 3) });
    expect(await read(late)).toMatchObject(problem(410, "trimmed"));
    api = api.sibling();
    expect((await save("before=3&trim=true", "copied", late)).status).toBe(200);
    expect((await read(late)).json).toMatchObject({ snapshot: { json: "copied" }, records: seqs(3) });
  });
});
