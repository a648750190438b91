import { beforeEach, describe, expect, test, vi } from "vitest";
import { readSections, type Section } from "../../../../../src/backup/sections.ts";
import { pack } from "../../../../../src/base/packed.ts";
import { encodeRecords } from "../../../../../src/log/records.ts";
import { archiveByDefault, keepAll } from "../../../../../src/log/state.ts";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

let api: Harness;
beforeEach(async () => {
  api = new Harness();
  await api.send("PUT", "/v1/logs/a");
  await api.appendRecords("a", { data: "x" });
});

async function backup(query = ""): Promise<readonly Section[]> {
  const response = await api.request("GET", `/v1/cluster/backup${query}`);
  expect(response.status).toBe(200);
  return sectionsIn(response);
}

async function sectionsIn(response: Response): Promise<readonly Section[]> {
  const sections: Section[] = [];
  async function* body(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(await response.arrayBuffer());
  }
  for await (const section of readSections(body())) sections.push(section);
  return sections;
}

describe("a backup", () => {
  test("has a head, the changes and an end, at the newest index", async () => {
    const [head, changes, end] = await backup();
    expect(head).toEqual({ kind: "head", shard: "main", since: expect.any(Number) });
    expect(changes).toMatchObject({ kind: "changes", from: { key: "" }, to: { index: 3, key: null } });
    expect(end).toEqual({
      kind: "end",
      index: 3,
      at: api.cluster.now,
      isCurrent: true,
      slots: { from: 0, until: 0x1_0000 },
    });
  });

  test("names the time of the cluster's first backup, by which clusters are told apart", async () => {
    const [head] = await backup();
    api.cluster.pass(5_000);
    await api.appendRecords("a", { data: "y" });
    expect((await backup())[0]).toEqual(head);
    const other = new Harness();
    other.cluster.pass(api.elapsedMs);
    await other.send("PUT", "/v1/logs/a");
    const answer = await other.request("GET", "/v1/cluster/backup");
    expect((await sectionsIn(answer))[0]).not.toEqual(head);
  });

  test("can be made of a cluster that is full", async () => {
    const ask = api.nodes.ask.bind(api.nodes);
    vi.spyOn(api.nodes, "ask").mockImplementation(async (address, request, options) => {
      if (request.kind !== "command") return ask(address, request, options);
      return { answer: { kind: "failure", reason: "storage-full", leader: 1 }, members: null };
    });
    expect(await backup()).toMatchObject([{ since: 0 }, { to: { index: 3 } }, { index: 3 }]);
  });

  test("reads parts from other nodes if one fails, but never one that is older", async () => {
    const large = Array.from({ length: 3 }, () => ({ data: "x".repeat(900_000) }));
    for (const record of large) await api.appendRecords("a", record);
    api.nodes.asked.length = 0;
    api.nodes.faults.set("main/1", ["lost-before", "unreadable", "timeout"]);
    expect((await backup()).at(-1)).toMatchObject({ index: 7 });
    const asked = api.nodes.asked.flatMap(({ request }) => (request.kind === "query" ? request : []));
    const [first, ...later] = asked.filter(({ query }) => query.kind === "backup");
    expect(first).toMatchObject({ consistency: "linearizable" });
    expect(later.at(-1)).toMatchObject({ consistency: "local", minIndex: 7 });
  });

  test("does not go on beyond its end", async () => {
    const beyond = await api.send("GET", "/v1/cluster/backup?after=4");
    expect(beyond).toMatchObject(problem(400, "invalid-request", { detail: expect.stringContaining("3") }));
  });

  test("has no shard that the cluster lacks", async () => {
    const answer = await api.send("GET", "/v1/cluster/backup?shard=8");
    expect(answer).toMatchObject(problem(404, "not-found"));
  });

  test.each([
    [["admin"], 403],
    [["read"], 403],
    [["admin", "read"], 200],
  ] as const)("for a caller with %j has the status %i", async (actions, status) => {
    const site = api.within("/log", { authorize: () => ({ subject: null, actions, prefix: "" }) });
    expect((await site.request("GET", "/log/v1/cluster/backup")).status).toBe(status);
  });

  test("is only for administrators of the whole cluster", async () => {
    const guarded = new Harness({ TIMBERLINE_ADMIN_TOKEN: "secret" });
    for (const [method, path] of [
      ["GET", "backup"],
      ["POST", "restore"],
    ] as const)
      expect(await guarded.send(method, `/v1/cluster/${path}`)).toMatchObject(problem(401, "unauthorized"));
  });
});

describe("a restore", () => {
  const from = "file";
  const begin = { kind: "begin", start: 0, beyond: 0, createdAt: 1, contentType: null, fork: null };
  const records = encodeRecords([{ format: "text", headers: [], value: new Uint8Array([0x61]) }]);
  const batch = { kind: "batch", start: 0, count: 1, timestamp: 1, records, producer: null };
  const wrongJson = encodeRecords([{ format: "json", headers: [], value: new Uint8Array([0x61]) }]);
  const wrongText = encodeRecords([{ format: "text", headers: [], value: new Uint8Array([0xff]) }]);
  const finish = (writerSeq: string) => {
    const settings = { retention: keepAll, ttlS: null, expiresAt: null, fencingToken: null, writerSeq };
    const state = { earliest: 0, closed: false, closedBy: null, archive: archiveByDefault, ...settings };
    return { kind: "finish", tail: 1, state, timestamp: 1, producer: null, deleted: false };
  };
  const step = (one: object, name = "b") => ({ kind: "restore", name, from, step: one });
  const restore = (body: BodyInit) => api.send("POST", "/v1/cluster/restore", { body });
  const send = (...steps: readonly unknown[]) => restore(new Uint8Array(pack(steps)));

  test("does its steps in their order, and twice as once", async () => {
    for (let time = 0; time < 2; time += 1) expect((await send(step(begin), step(batch))).status).toBe(204);
    expect((await api.read("b")).json).toMatchObject({ records: [{ seq: 0, timestamp: 1, data: "a" }] });
    const { json } = await api.send("GET", "/v1/logs/b");
    expect(json.restored).toEqual({ from, whole: false });
    expect(await api.appendRecords("b", { data: "y" })).toMatchObject(problem(409, "log-incomplete"));
    expect(await api.send("PUT", "/v1/logs/b")).toMatchObject(problem(409, "log-incomplete"));
    expect((await send(step(finish("x".repeat(255))))).status).toBe(204);
  });

  test("takes as many records in a batch as a stream does", async () => {
    const count = 50_000;
    const value = new Uint8Array([0x31]);
    const many = encodeRecords(Array(count).fill({ format: "json", headers: [], value }));
    expect((await send(step(begin), step({ ...batch, count, records: many }))).status).toBe(204);
    expect((await api.read("b")).json).toMatchObject({ tail: count });
  });

  test("goes on after a lost answer", async () => {
    api.nodes.faults.set("main/1", ["lost-after", "lost-after"]);
    expect((await send(step(begin), step(batch))).status).toBe(204);
    expect((await api.read("b")).json).toMatchObject({ tail: 1 });
  });

  test("says what is in the way", async () => {
    expect(await send(step(begin, "a"))).toMatchObject(problem(409, "log-exists"));
    expect(await send(step(batch))).toMatchObject(problem(404, "log-not-found"));
  });

  test.each([
    ["text", "steps"],
    ["nothing", ""],
    ["another value", new Uint8Array([1])],
    ["no list of steps", new Uint8Array(pack([1]))],
    ["another command", new Uint8Array(pack([{ kind: "delete", name: "a" }]))],
    ["a reserved name", new Uint8Array(pack([step(begin, "_tenants")]))],
    ["an unknown step", new Uint8Array(pack([step({ kind: "end" })]))],
    ["an unknown member", new Uint8Array(pack([step({ ...begin, earliest: 0 })]))],
    ["a negative position", new Uint8Array(pack([step({ ...begin, start: -1 })]))],
    ["a position that no record can follow", new Uint8Array(pack([step({ ...begin, start: 2 ** 53 - 1 })]))],
    ["a long sequence of a writer", new Uint8Array(pack([step(finish("x".repeat(256)))]))],
    ["too many steps", new Uint8Array(pack(Array.from({ length: 501 }, () => step(begin))))],
    ["cut records", new Uint8Array(pack([step(begin), step({ ...batch, records: records.slice(0, -1) })]))],
    ["another count", new Uint8Array(pack([step(begin), step({ ...batch, count: 2 })]))],
    ["records that are no JSON", new Uint8Array(pack([step(begin), step({ ...batch, records: wrongJson })]))],
    ["records that are no text", new Uint8Array(pack([step(begin), step({ ...batch, records: wrongText })]))],
  ])("refuses %s, and writes nothing", async (_, body) => {
    api.nodes.asked.length = 0;
    expect(await restore(body)).toMatchObject(problem(400, "invalid-body"));
    expect(api.nodes.asked).toEqual([]);
  });
});
