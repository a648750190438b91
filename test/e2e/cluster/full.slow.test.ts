import { expect, test } from "vitest";
import { isProblem, Timberline } from "../../../src/client/index.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, readFrom, send } from "../../support/cluster/requests.ts";
import { waitFor } from "../../support/wait.ts";

/** Records may take 3 MB of it. */
const cluster = useCluster({ vars: { TIMBERLINE_STORAGE_MAX_BYTES: "4000000" } });

const body = "x".repeat(100_000);
const full = { status: 507, body: { type: expect.stringContaining("/problems/storage-full") } };
const polling = { interval: 100 };

const append = (log: string) => send(cluster.url, "POST", `/v1/logs/${log}/records`, { body });

/** Appends until it is refused. Every append before is acknowledged. Returns their number. */
async function fill(log: string): Promise<number> {
  for (let count = 0; ; count += 1) {
    const { status, body } = await append(log);
    if (status === 507) return count;
    expect({ status, body }).toMatchObject({ status: 200, body: { start: count, duplicate: false } });
  }
}

/** When the object of each node started. */
async function starts(): Promise<readonly string[]> {
  const text = await (await fetch(new URL("/metrics", cluster.url))).text();
  return text.split("\n").filter((line) => line.startsWith("timberline_node_start_time_seconds{"));
}

const json = (value: unknown): RequestInit => ({
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify(value),
});

test("a full cluster refuses records and logs, serves all else, and takes records again once there is room", async () => {
  await createLog(cluster.url, "first");
  await createLog(cluster.url, "second");
  const known = await appendText(cluster.url, "second", "known", { id: "p", seq: 0 });
  const before = await starts();
  const count = await fill("first");
  expect(count).toBeGreaterThan(20);

  // What would grow is refused, in every interface.
  const { url } = cluster;
  expect(await append("second")).toMatchObject(full);
  expect(await send(url, "PUT", "/v1/logs/third")).toMatchObject(full);
  expect(await send(url, "PUT", "/v1/logs/first/consumers/d", json({ position: 1 }))).toMatchObject(full);
  expect((await fetch(new URL("/v1/stream/third", url), { method: "PUT" })).status).toBe(507);
  const refused = await fetch(new URL("/v1/stream/second", url), {
    method: "POST",
    headers: { "Content-Type": "text/plain" },
    body,
  });
  expect([refused.status, refused.headers.get("Retry-After")]).toEqual([507, null]);
  const attempts: number[] = [];
  const client = new Timberline({ url, onAttempt: ({ attempt }) => attempts.push(attempt) });
  const error = await client
    .log("second")
    .append({ data: body })
    .catch((it: unknown) => it);
  expect([isProblem(error, "storage-full"), attempts]).toEqual([true, [1]]);
  const producer = client.log("second").producer();
  await expect(producer.append({ data: body })).rejects.toMatchObject({ problem: { kind: "storage-full" } });
  await expect(producer.close()).rejects.toMatchObject({ problem: { kind: "storage-full" } });

  // All else goes on, and a retry learns what became of its first attempt.
  expect(await appendText(url, "second", "known", { id: "p", seq: 0 })).toEqual({
    ...known,
    duplicate: true,
  });
  const { records } = await readFrom(url, "first", `from=${count - 1}`);
  expect(records).toMatchObject([{ seq: count - 1, data: body }]);
  expect(await send(url, "POST", "/v1/cluster/leader", json({ node: 2 }))).toMatchObject({ status: 200 });

  expect(await send(url, "POST", "/v1/logs/first/trim", json({ before: count }))).toMatchObject({
    status: 200,
  });
  const next = await waitFor(async () => {
    const answer = await append("first");
    expect(answer.status).toBe(200);
    return answer.body;
  }, polling);
  expect(next).toMatchObject({ start: count });
  expect(await starts()).toEqual(before);
});
