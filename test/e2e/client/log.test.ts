import { describe, expect, it } from "vitest";
import { z } from "zod";
import type { LogRecord } from "../../../src/client/codec.ts";
import { isProblem } from "../../../src/client/errors.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster();
const connect = (): Timberline => new Timberline({ url: cluster.url });

describe("a log", () => {
  it("returns records in the form in which they were appended", async () => {
    const log = connect().log("forms");
    await log.create();
    const bytes = Uint8Array.of(0, 255, 128);
    const { start, end } = await log.append([
      { json: { id: 1 }, headers: { from: "a test" } },
      { data: "Grüße" },
      { bytes },
    ]);
    expect([start, end]).toEqual([0, 3]);
    const { records, tail, complete } = await log.page();
    expect({ tail, complete }).toEqual({ tail: 3, complete: true });
    expect(records).toMatchObject([
      { seq: 0, json: { id: 1 }, headers: { from: "a test" } },
      { seq: 1, data: "Grüße" },
      { seq: 2, bytes },
    ]);
    await log.append(records);
    expect((await log.page({ from: 3 })).records.map(({ data }) => data)).toEqual([
      undefined,
      "Grüße",
      undefined,
    ]);
  });

  it("stores a batch with a name of its own once, whichever client sends it", async () => {
    await connect().log("named").create();
    const append = () => connect().log("named").append({ json: "a bill" }, { id: "billing-7" });
    const first = await append();
    expect(first.duplicate).toBe(false);
    expect(await append()).toEqual({ ...first, duplicate: true });
  });

  it("is read to the tail that it had when the reading began", async () => {
    const log = connect().log("long");
    await log.create();
    const batch = Array.from({ length: 900 }, (_, i) => ({ json: i }));
    for (let i = 0; i < 3; i++) await log.append(batch);
    const seen: number[] = [];
    for await (const { seq } of log.read({ from: 1 })) {
      if (seq === 1) await log.append({ data: "later" });
      seen.push(seq);
    }
    expect(seen).toEqual(Array.from({ length: 2_699 }, (_, i) => i + 1));
    const last = Array.fromAsync(log.read({ from: { last: 2 } }).stream());
    expect((await last).map(({ data, json }) => data ?? json)).toEqual([899, "later"]);
  });

  it("has values of the type of its schema", async () => {
    const schema = z.object({ id: z.int(), at: z.string().transform((text) => new Date(text)) });
    const log = connect().log("typed", { schema });
    await log.create({ contentType: "application/json" });
    await log.append({ json: { id: 1, at: "2026-01-02T03:04:05Z" } });
    // @ts-expect-error A text is no value of the schema.
    await expect(log.append({ data: "text" })).rejects.toMatchObject({
      problem: { kind: "invalid-value", seq: null },
    });
    const [record] = (await log.page()).records as [LogRecord<{ id: number; at: Date }>];
    expect(record.json.at.getUTCFullYear()).toBe(2026);
    await connect().log("typed").append({ json: "of another writer" });
    await expect(log.page({ from: 1 })).rejects.toMatchObject({ problem: { kind: "invalid-value", seq: 1 } });
  });

  it("says in its own names what a record needs", async () => {
    const log = connect().log("unformed");
    for (const record of [{}, { json: undefined }, { json: 1, data: "1" }])
      await expect(log.append(record as { json: unknown })).rejects.toThrow(
        "exactly one of json, data and bytes",
      );
  });

  it("is created by its first append, but never brought back by a later one", async () => {
    const append = (options = {}) =>
      new Timberline({ url: cluster.url, ...options }).log("first").append({ json: 1 }, { id: "order-1" });
    await expect(append({ createsLogs: false })).rejects.toMatchObject({
      problem: { kind: "log-not-found" },
    });
    expect(await append()).toMatchObject({ start: 0, duplicate: false });
    await using producer = connect().log("produced").producer();
    expect(await producer.append({ json: 1 })).toMatchObject({ seq: 0 });
    await connect().log("first").delete();
    await expect(append()).rejects.toMatchObject({ problem: { kind: "log-not-found", deleted: true } });
    await connect().log("first").create();
    expect(await append()).toMatchObject({ start: 1, duplicate: false });
  });

  it("takes the type of the append that creates it", async () => {
    const client = connect();
    await client.log("of-json").append([{ json: { id: 1 } }, { json: null }]);
    await using producer = client.log("of-producer").producer();
    await Promise.all([producer.append({ json: { id: 1 } }), producer.append({ json: null })]);
    for (const name of ["of-json", "of-producer"]) {
      const stream = await fetch(`${cluster.url}/v1/stream/${name}?offset=-1`);
      expect(stream.headers.get("Content-Type")).toBe("application/json");
      expect(await stream.json()).toEqual([{ id: 1 }, null]);
    }
    await client.log("of-both").append([{ json: 1 }, { data: "text" }]);
    expect(await client.log("of-both").describe()).toMatchObject({ contentType: null });
  });

  it("tells its readers its time to live", async () => {
    const log = connect().log("timed");
    await log.create({ ttlS: 600 });
    expect((await fetch(`${cluster.url}/v1/logs/timed/records`)).headers.get("Timberline-TTL")).toBe("600");
    expect(await log.page()).toEqual({ records: [], next: 0, tail: 0, complete: true, closed: false });
  });

  it("reports refusals with their facts", async () => {
    const log = connect().log("refusals");
    await log.create({ retention: { records: 10 } });
    await log.append([{ json: 1 }, { json: 2 }]);
    await log.fence("writer-2");
    await log.trim(1);
    const conflict = await log.append({ json: 3 }, { expectedSeq: 1 }).catch((error: unknown) => error);
    expect(isProblem(conflict, "sequence-mismatch") && conflict.problem.tail).toBe(2);
    const fenced = log.append({ json: 3 }, { fencingToken: "writer-1" });
    await expect(fenced).rejects.toMatchObject({ problem: { kind: "fenced", fencingToken: "writer-2" } });
    await expect(log.page({ from: 0 })).rejects.toMatchObject({ problem: { kind: "trimmed", earliest: 1 } });
    expect(await log.close()).toMatchObject({ closed: true, tail: 2 });
    expect(await log.describe()).toMatchObject({ closed: true, retention: { records: 10, ageMs: null } });
    await log.delete();
    await expect(log.describe()).rejects.toMatchObject({ problem: { kind: "log-not-found" } });
  });
});
