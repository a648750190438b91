import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { pack, unpack } from "../../../src/base/packed.ts";
import { Timberline } from "../../../src/client/index.ts";
import { slotOf } from "../../../src/log/slot.ts";
import type { RestoreCommand } from "../../../src/log/types.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";
import { waitFor } from "../../support/wait.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-backup-handlers-"));
const [first, second] = [join(directory, "first"), join(directory, "second")];
const worker = join(import.meta.dirname, "../../support/workers/library/worker-restored.ts");
const names = Array.from({ length: 20 }, (_, at) => `in/${at}`);
const [low = "", high = ""] = [0, 1].map((half) => names.find((name) => slotOf(name) >> 15 === half));

async function start(vars: Readonly<Record<string, string>>) {
  const cluster = await startTimberline({ worker, nodes: 1, vars: { FROM: String(Date.now()), ...vars } });
  const client = new Timberline({ url: cluster.url });
  const handler = client.handler("copy");
  const program = new Program(directory, { TIMBERLINE_URL: cluster.url });
  return {
    ...cluster,
    client,
    handler,
    program,
    texts: async (log: string) => (await client.log(log).page()).records.map(({ data }) => data).sort(),
    reaches: (state: object) => waitFor(async () => expect(await handler.get()).toMatchObject(state)),
    async run(...args: string[]) {
      const { code, stderr } = await program.run(...args);
      expect(code, stderr).toBe(0);
    },
  };
}

/** The address of a proxy that breaks off a restore by dropping some steps. */
async function interrupting(url: string, passes: (one: Partial<RestoreCommand>) => boolean): Promise<string> {
  const server = createServer(async (request, response) => {
    const { method = "GET" } = request;
    const all = method === "POST" ? (unpack(await buffer(request)) as Partial<RestoreCommand>[]) : [];
    const kept = all.filter(passes);
    const body = method === "POST" ? new Uint8Array(pack(kept)) : null;
    const answer = await fetch(url + request.url, { method, body });
    response.writeHead(kept.length < all.length ? 400 : answer.status).end(await answer.text());
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const original = await start({ TIMBERLINE_SHARDS: "2" });
afterAll(async () => {
  await original.stop();
  rmSync(directory, { recursive: true });
});

// Both files have letters for a record and for outputs. The second adds a pause, and a log without a cursor.
beforeAll(async () => {
  const { client, handler, reaches, run } = original;
  for (const name of ["calls", "closed"]) await client.log(name).create();
  await client.log("closed").close();
  await client.log(low).append([{ data: "out" }, { data: "broken" }]);
  await client.log(high).append({ data: "out" });
  for (const name of ["in/deleted", "in/stuck"]) await client.log(name).append({ data: "closed" });
  await reaches({ lag: 0, deadLetters: 3 });
  await client.log("in/deleted").delete();
  await client.log("in/stuck").append({ data: "out" });
  await reaches({ lag: 0, logs: [] });
  await run("backup", first);
  await handler.pause();
  await client.log("in/new").append({ data: "out" });
  await run("backup", second);
});

test("a handler keeps its start, pause, cursors, letters and ids in fewer shards", async () => {
  await using copy = await start({ TIMBERLINE_SHARDS: "1", FIXED: "yes" });
  await copy.run("restore", second);
  await copy.reaches({ status: "paused", lag: 1, deadLetters: 3 });
  await copy.client.log("closed").delete();
  await copy.client.log("closed").create();
  await copy.handler.resume();
  await copy.handler.retryDeadLetters();
  await copy.reaches({ deadLetters: 0, logs: [] });
  expect(await copy.texts("closed")).toEqual(["in/deleted 0", "in/stuck 0"]);
  expect(await copy.texts("broken")).toEqual([`${low} 1`]);
  expect(await copy.texts("out")).toEqual([`${low} 0`, `${high} 0`, "in/new 0", "in/stuck 1"].sort());

  const calls = await copy.texts("calls");
  const { records } = await copy.handler.replay();
  expect(records).toBe(6);
  await expect.poll(() => copy.texts("calls")).toHaveLength(calls.length + records);
  expect(new Set(await copy.texts("calls"))).toEqual(new Set(calls));
});

test("a handler waits during an interrupted restore, and a repeated one undoes nothing", async () => {
  await using copy = await start({ TIMBERLINE_SHARDS: "4", FIXED: "yes" });
  // Only the handler's own logs become whole.
  const url = await interrupting(
    copy.url,
    ({ name = "", step }) => step?.kind !== "finish" || name.startsWith("in/"),
  );
  const interrupted = await copy.program.run("restore", first, "--url", url);
  expect(interrupted.code).not.toBe(0);
  await copy.reaches({ status: "paused", deadLetters: 3 });
  // This call would fail now, because the log `calls` is incomplete.
  await copy.client.log(high).append({ data: "out" });
  await copy.run("restore", first);
  await copy.handler.retryDeadLetters();
  await copy.reaches({ deadLetters: 2, logs: [] });
  expect(await copy.program.run("restore", first)).toMatchObject({ code: 3 });
  await copy.reaches({ status: "active", lag: 0, deadLetters: 2 });
  expect(await copy.texts("out")).toEqual([`${low} 0`, `${high} 0`, `${high} 1`, "in/stuck 1"].sort());
  expect(await copy.texts("calls")).toHaveLength(7);
});

test("a restore that was interrupted after its last log still resumes the handler", async () => {
  await using copy = await start({ TIMBERLINE_SHARDS: "1", FIXED: "yes" });
  let hasBegun = false;
  const url = await interrupting(copy.url, ({ kind }) => {
    hasBegun ||= kind === "restore";
    return kind === "restore" || !hasBegun;
  });
  expect((await copy.program.run("restore", first, "--url", url)).code).not.toBe(0);
  await copy.reaches({ status: "paused" });
  expect(await copy.program.run("restore", first)).toMatchObject({ code: 3 });
  await copy.reaches({ status: "active" });
});

test("no handler runs during a second restore into the same cluster", async () => {
  await using copy = await start({ TIMBERLINE_SHARDS: "1", FIXED: "yes" });
  await copy.run("restore", first);
  for await (const { name } of copy.client.logs()) await copy.client.log(name).delete();
  const refusal = { code: 3, stderr: expect.stringContaining("Pause the handler copy") };
  expect(await copy.program.run("restore", first)).toMatchObject(refusal);
  await copy.handler.pause();
  await copy.run("restore", first);
  await copy.handler.resume();
  await copy.reaches({ status: "active", lag: 0 });
  expect(await copy.texts("out")).toEqual([`${low} 0`, `${high} 0`, "in/stuck 1"].sort());
});

test("a copy of one log from a salvage gets the position, but not the letter", async () => {
  const file = join(directory, "salvage");
  await original.run("backup", "--salvage", file);
  await original.run("restore", file, "--log", low, "--as", "in/copy");
  await original.client.log("in/copy").append({ data: "out" });
  const copy = expect.objectContaining({ name: "in/copy", position: 2, lag: 1 });
  await original.reaches({ deadLetters: 3, logs: expect.arrayContaining([copy]) });
});

test("emitted records are exported and imported", async () => {
  const file = join(directory, "out.ndjson");
  await original.run("export", "out", "-o", file);
  await original.run("import", "imported", file);
  expect(await original.texts("imported")).toEqual([`${low} 0`, `${high} 0`, "in/stuck 1"].sort());
});
