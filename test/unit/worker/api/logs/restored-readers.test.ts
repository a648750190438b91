import { expect, test } from "vitest";
import { backedUp, restore, stepsIn } from "../../../../support/backup/files.ts";
import { type Answered, oneRegion, problem } from "../../../../support/worker/api/harness.ts";
import { plain, Streams } from "../../../../support/worker/streams/streams.ts";

const changed = problem(410, "history-changed");
const offsetOf = ({ headers }: Answered): string => headers.get("Stream-Next-Offset") ?? "";

/** Both clusters have the record `a`, and then go their own ways. */
async function histories(lost: readonly string[] = ["x", "y"], later: readonly string[] = ["b", "c", "d"]) {
  const [before, after] = [new Streams(oneRegion), new Streams(oneRegion)];
  const offsets = [offsetOf(await before.put("s", plain, "a"))];
  after.cluster.pass(60_000);
  await restore(after, await backedUp(before));
  for (const data of lost) offsets.push(offsetOf(await before.post("s", data)));
  for (const data of later) await after.post("s", data);
  return { before, after, offsets };
}

test.each(["linearizable", "local", "cached"])("a %s page checks the epoch, if it has one", async (level) => {
  const { before, after } = await histories();
  const epoch = (await before.read("s")).headers.get("Timberline-Epoch");
  const read = (from: string) => after.read("s", `?from=${from}&consistency=${level}`);
  expect(await read(`1@${epoch}`)).toMatchObject({ json: { next: 4 } });
  for (const seq of [2, 4, 5]) expect(await read(`${seq}@${epoch}`)).toMatchObject(changed);
  expect(await read("3")).toMatchObject({ json: { records: [{ data: "d" }] } });
});

test("each event's id is checked, even that of the last event of a closed log", async () => {
  const { before, after } = await histories();
  for (const api of [before, after]) await api.close("s");
  for (const query of ["", "?consistency=cached"]) {
    const { text } = await before.read("s", query, "text/event-stream");
    const statuses: number[] = [];
    for (const [, id = ""] of text.matchAll(/^id: (\d.*)$/gm)) {
      const headers = { Accept: "text/event-stream", "Last-Event-ID": id };
      statuses.push((await after.send("GET", `/v1/logs/s/records${query}`, { headers })).status);
    }
    expect(statuses).toEqual([200, 410, 410, 410]);
  }
});

test("an offset of Durable Streams is checked in each kind of read, and in a fork", async () => {
  const { after, offsets } = await histories();
  const [kept = "", , lost = ""] = offsets;
  const rest = await after.get("s", `?offset=${kept}`);
  expect([rest.text, kept < offsetOf(rest)]).toEqual(["bcd", true]);
  for (const live of ["", "&live=long-poll", "&live=sse"])
    expect(await after.get("s", `?offset=${lost}${live}`)).toMatchObject(changed);
  const fork = { ...plain, "Stream-Forked-From": "/v1/stream/s" };
  expect(await after.put("f", { ...fork, "Stream-Fork-Offset": lost })).toMatchObject(changed);
  expect(offsetOf(await after.put("f", { ...fork, "Stream-Fork-Offset": kept }))).toBe(kept);
});

test("all answers have the same offset for the same position", async () => {
  const { after } = await histories();
  const producer = { ...plain, "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
  const append = () => after.post("s", "e", producer);
  const answers = [await append(), await append(), await after.get("s"), await after.put("s", plain)];
  await after.command({ kind: "trim", name: "s", before: 5 });
  answers.push(await append(), await after.close("s"), await after.post("s", "f"), await after.head("s"));
  expect([...new Set(answers.map(offsetOf))]).toEqual(["0000000000000005_0000000000000000_1"]);
});

test("an offset within a record belongs to that record", async () => {
  const { before, after } = await histories(["x\r"], ["b\r"]);
  const offsetIn = async (api: Streams) =>
    /"streamNextOffset":"(\w+)"/.exec((await api.get("s", "?offset=-1&live=sse")).text)?.[1];
  expect(await after.get("s", `?offset=${await offsetIn(before)}`)).toMatchObject(changed);
  expect(await after.get("s", `?offset=${await offsetIn(after)}`)).toMatchObject({ text: "\r" });
});

test("a browser's cached page is not valid, although the log has the same Raft index", async () => {
  const { before, after } = await histories(["x", "y"], ["b", "c"]);
  for (const path of ["/v1/logs/s/records?from=0&limit=2", "/v1/stream/s"]) {
    const headers = { "If-None-Match": (await before.send("GET", path)).headers.get("ETag") ?? "" };
    expect(await before.send("GET", path, { headers })).toMatchObject({ status: 304 });
    expect(await after.send("GET", path, { headers })).toMatchObject({ status: 200 });
  }
});

test("at no step of a restore is a reader refused for good, or given an overwritten record", async () => {
  const [before, after] = [new Streams(oneRegion), new Streams(oneRegion)];
  await before.appendRecords("s", { data: "secret" }, { data: "kept" });
  await before.command({ kind: "trim", name: "s", before: 1 });
  const epoch = (await before.read("s")).headers.get("Timberline-Epoch");
  const seen: unknown[] = [];
  await after.put("other", plain);
  for await (const command of await stepsIn(await backedUp(before))) {
    await after.command(command);
    const resumed = await after.read("s", `?from=2@${epoch}&allow_missing=true`);
    const waiting = await after.read("s", "?allow_missing=true");
    const other = await after.read("s");
    seen.push([command.step.kind, resumed.status, waiting.json.records, other.json.records]);
  }
  expect(seen).toMatchObject([
    ["begin", 503, [], []],
    ["batch", 200, [], [{ data: "kept" }]],
    ["finish", 200, [{ data: "kept" }], [{ data: "kept" }]],
  ]);
});

test.each(["linearizable", "local", "cached"])("a missing log has no other history (%s)", async (level) => {
  const api = new Streams(oneRegion);
  await api.put("other", plain);
  const resumed = await api.read("s", `?from=2@7&allow_missing=true&consistency=${level}`);
  expect(resumed).toMatchObject(problem(404, "log-not-found"));
});
