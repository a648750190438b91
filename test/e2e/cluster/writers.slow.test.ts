import { setTimeout } from "node:timers/promises";
import { beforeAll, expect, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, locations, send, statusOf } from "../../support/cluster/requests.ts";
import { STALL_MS } from "../../support/suite/patience.ts";

/** Leadership moves after six windows, and not before twelve. */
const windowMs = 800;

// A busy machine must not cause an election.
const cluster = useCluster({
  vars: { TIMBERLINE_ELECTION_TIMEOUT_MS: String(STALL_MS), TIMBERLINE_WRITERS_WINDOW_MS: String(windowMs) },
});

beforeAll(() => createLog(cluster.url, "log"));

let seq = 0;
const appendFrom = (at: number): Promise<unknown> =>
  appendText(cluster.url, "log", `record ${seq}`, { id: `writer-${seq++}`, seq: 0 }, locations[at]);

test("leadership follows a writer, and says so", async () => {
  const init = { body: '{"node":1}', headers: { "Content-Type": "application/json" } };
  expect(await send(cluster.url, "POST", "/v1/cluster/leader", init)).toMatchObject({ status: 200 });
  const since = Date.now();
  do {
    // One after the other, a busy machine would not make enough appends for a window to count.
    await Promise.all([...Array.from({ length: 20 }, () => appendFrom(2)), setTimeout(windowMs / 3)]);
  } while ((await statusOf(cluster.url)).leader !== 3);
  const { last_transfer: last, follows_writers: follows } = await statusOf(cluster.url);
  expect(follows).toBe(true);
  expect(last?.to).toBe(3);
  expect(last?.at).toBeGreaterThanOrEqual(since);
});
