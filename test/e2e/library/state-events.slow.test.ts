/** A user follows a state by server-sent events, in the real runtime. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";
import { STALL_MS } from "../../support/suite/patience.ts";

const cluster = await startTimberline({ worker: join(import.meta.dirname, "worker/worker-exposing.ts") });
afterAll(() => cluster.stop());

/** Yields the name and the data of each event after `connected`. */
async function* eventsOf(log: string, lastsMs = 600_000) {
  const headers = { Accept: "text/event-stream", "Lasts-Ms": `${lastsMs}` };
  const response = await fetch(`${cluster.url}/v1/handlers/notes/logs/${encodeURIComponent(log)}/state`, {
    headers,
  });
  expect(response.status).toBe(200);

  let rest = "";
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const blocks = (rest + text).split("\n\n");
    rest = blocks.pop() ?? "";
    for (const block of blocks) {
      const [, event, data = ""] = /^(?::.*\n)*event: (.+)\ndata: (.+)$/.exec(block) ?? [];
      if (event !== undefined) yield { event, ...JSON.parse(data) };
    }
  }
}

test("one stream has the exposed fields of each state, far beyond its first credit, until the log ends", async () => {
  const write = (json: string) => cluster.client.handler("notes").call("notes/a", { json });
  await write("first");
  const events = eventsOf("notes/a");
  // The Worker sends the first state, and the node repeats it.
  for (let count = 0; count < 2; count += 1)
    expect((await events.next()).value.state).toEqual({ text: "first" });

  for (const text of ["a", "b", "c", "\u2028"].map((letter) => letter.repeat(40_000))) {
    await write(text);
    expect((await events.next()).value.state).toEqual({ text });
  }
  await cluster.client.log("notes/a").delete();
  expect(await Array.fromAsync(events)).toEqual([{ event: "deleted" }]);
});

test("a stream ends where a session would get a signal", async () => {
  const events = eventsOf("notes/b");
  const initial = { event: "state", state: { text: "" }, position: 0, epoch: 0, index: 0 };
  expect((await events.next()).value).toEqual(initial);
  await cluster.client.log("notes/b").create();
  expect(await Array.fromAsync(events)).toEqual([]);
});

test("a stream ends with its token", async () => {
  expect(await Array.fromAsync(eventsOf("notes/c", STALL_MS))).toMatchObject([{ event: "state" }]);
});
