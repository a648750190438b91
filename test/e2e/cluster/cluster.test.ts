import { describe, expect, test } from "vitest";
import { RECORD_BYTES_MAX } from "../../../src/log/limits.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, locations, readFrom, send } from "../../support/cluster/requests.ts";

const cluster = useCluster();

describe("an append", () => {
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
