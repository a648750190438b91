import { describe, expect, test } from "vitest";
import { RECORD_BYTES_MAX } from "../../src/core/log/limits.ts";
import { crashLeader } from "../../src/tools/local/requests.ts";
import { useCluster } from "./local-cluster.ts";
import { appendText, createLog, locations, readFrom, send } from "./requests.ts";
import { writeUntil } from "./steady-writer.ts";

const cluster = useCluster();

describe("leadership", () => {
  test("moves ten times under a writer's hands, and nothing is lost, doubled or out of order", async () => {
    await createLog(cluster.url, "moving");
    const writer = new AbortController();
    const written = writeUntil(writer.signal, cluster.url, "moving");
    const moves: unknown[] = [];
    for (let move = 0; move < 10; move += 1) {
      const node = (move % 3) + 1;
      const init = { body: JSON.stringify({ node }), headers: { "Content-Type": "application/json" } };
      moves.push(await send(cluster.url, "POST", "/v1/cluster/leader", init));
    }
    writer.abort();
    const count = await written;
    expect(count).toBeGreaterThan(0);
    const led = Array.from({ length: 10 }, (_, move) => ({ status: 200, body: { leader: (move % 3) + 1 } }));
    expect(moves).toMatchObject(led);
    const { records } = await readFrom(cluster.url, "moving", "from=earliest&limit=10000");
    expect(records.map(({ data }) => data)).toEqual(Array.from({ length: count }, (_, i) => `record ${i}`));
  });
});

describe("an append", () => {
  test("is seen by every read after it, whichever node leads", async () => {
    await createLog(cluster.url, "read-your-writes");
    let crash: Promise<unknown> = Promise.resolve();
    for (let i = 0; i < 60; i += 1) {
      if (i % 20 === 10) crash = crashLeader(cluster.url);
      const { start } = await appendText(cluster.url, "read-your-writes", `record ${i}`, {
        id: "reader",
        seq: i,
      });
      expect(start).toBe(i);
      const { records } = await readFrom(cluster.url, "read-your-writes", `from=${start}`);
      expect(records.map(({ data }) => data)).toEqual([`record ${i}`]);
      await crash;
    }
  });

  test("of exactly the size limit comes back whole, and one of one byte more is refused", async () => {
    await createLog(cluster.url, "large");
    const path = "/v1/logs/large/records";
    const headers = { "Content-Type": "application/json" };
    const appendOf = (bytes: number) =>
      send(cluster.url, "POST", path, {
        headers,
        body: JSON.stringify({ records: [{ data: "x".repeat(bytes) }] }),
      });
    expect(await appendOf(RECORD_BYTES_MAX)).toMatchObject({ status: 200 });
    expect(await appendOf(RECORD_BYTES_MAX + 1)).toMatchObject({
      status: 413,
      body: { type: "/problems/too-large", bytes_max: RECORD_BYTES_MAX },
    });
    const { records } = await readFrom(cluster.url, "large", "from=0");
    expect(records.map(({ data }) => data.length)).toEqual([RECORD_BYTES_MAX]);
  });
});

test.each(locations)(
  "the replica near %j reads its own records, once they reach the index asked for",
  async (location) => {
    const log = `near${location.longitude}`;
    await createLog(cluster.url, log);
    const { index } = await appendText(cluster.url, log, "everywhere", { id: "p", seq: 0 });
    const { records } = await readFrom(
      cluster.url,
      log,
      `from=0&consistency=local&min_index=${index}`,
      location,
    );
    expect(records.map(({ data }) => data)).toEqual(["everywhere"]);
  },
);
