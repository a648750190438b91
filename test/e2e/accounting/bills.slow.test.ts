/**
 * What each route makes a real cluster of three nodes do and keep. The strict runtime counts as Cloudflare
 * bills.
 */
import { once } from "node:events";
import { get } from "node:http";
import { beforeAll, describe, expect, test } from "vitest";
import {
  admin,
  anonymous,
  arrange,
  makeFullLog,
  makeLog,
  operations,
  type Probe,
  probesOf,
  type Send,
  tenant,
  titleOf,
  vars,
} from "../../support/accounting/walk.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";

// Background tasks run by the heartbeat, and would land in the bill of whichever request meets them. A single
// check of the scrubber can read hundreds of rows. So no heartbeat is due while bills are counted.
//
// The shard must not sleep either. Suppose that the machine is busy, and no request reaches the leader for a
// second. The shard would fall asleep during the next one, and each node would begin a checkpoint of what the
// earlier requests have written. `sleeping.slow.test.ts` counts what it costs to wake and to sleep.
const timing = {
  ...vars,
  TIMBERLINE_HEARTBEAT_MS: "600000",
  TIMBERLINE_ELECTION_TIMEOUT_MS: "2400000",
  TIMBERLINE_SLEEP_AFTER_MS: "0",
};
const cluster = useCluster({ vars: timing });
const send: Send = ({ path, ...init }) => fetch(cluster.url + path, init);

/** The most that one request may be billed. docs/guides/browsers.md states those of an anonymous one. */
const bounds = {
  anonymous: { workerRequests: 9, requests: 60, rowsWritten: 40, rowsRead: 1_000 },
  tenant: { workerRequests: 31, requests: 80, rowsWritten: 80, rowsRead: 2_000 },
};

/** The operations whose requests here can't succeed, with the reason. */
const unserved: Readonly<Record<string, string>> = {
  openSession: "a session is a WebSocket, whose limits `sessions/` tests",
};

async function statusOf(probe: Probe): Promise<number> {
  const answer = await send(probe);
  await answer.arrayBuffer();
  return answer.status;
}

beforeAll(() => makeFullLog(send, "acme", 7, "x".repeat(530_000)));

test.each(operations)("$operationId is billed within the bounds", async (operation) => {
  const { operationId, method } = operation;
  const log = method === "GET" ? "acme" : `acme-${operationId}`;
  if (log !== "acme") await makeLog(send, log, ["x"]);
  const statuses: number[] = [];
  for (const [caller, most] of [
    [anonymous, bounds.anonymous],
    [await tenant("acme"), bounds.tenant],
  ] as const)
    for (const probe of probesOf(operation, { log, caller, text: "x" })) {
      await cluster.platform.beginDay();
      const status = await statusOf(probe);
      if (caller !== anonymous) statuses.push(status);
      const usage = await cluster.platform.usage();
      for (const item of Object.keys(most) as (keyof typeof most)[])
        expect.soft(usage[item], `${item} of ${titleOf(probe)}`).toBeLessThanOrEqual(most[item]);
    }
  // An invalid request would prove nothing. A new route may need an example in the document, or a body in
  // `walk.ts`.
  const isReached = statuses.some((status) => status < 300 || status === 401 || status === 403);
  expect(isReached, `answered with ${statuses}`).toBe(!(operationId in unserved));
});

test("a read that declares a body is answered without it", async () => {
  const headers = { ...anonymous, "Content-Length": "16000000" };
  const request = get(`${cluster.url}/v1/logs/acme/records`, {
    headers,
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  const [{ statusCode }] = await once(request, "response");
  request.destroy();
  expect(statusCode).toBe(200);
});

async function nodeBytes(): Promise<number> {
  const answer = await send({ method: "GET", path: "/v1/cluster", headers: admin });
  const { members } = (await answer.json()) as { members: { storage_bytes: number }[] };
  return Math.max(...members.map((member) => member.storage_bytes));
}

const [rounds, quotaBytes] = [20, 2_000_000];
/** Replaced values that a node at rest keeps in its Raft log: 2 MiB before its checkpoint, 256 KiB after. */
const replacedBytes = 2_359_296;
/** The room that it reserves for a checkpoint of such values. See `BallastKeeper`. */
const ballastBytes = 4_194_304;

describe("with heartbeats and sleep, which let the nodes free space,", () => {
  beforeAll(async () => {
    await cluster.stop();
    Object.assign(timing, {
      TIMBERLINE_HEARTBEAT_MS: "2000",
      TIMBERLINE_ELECTION_TIMEOUT_MS: "8000",
      TIMBERLINE_SLEEP_AFTER_MS: "1000",
      TIMBERLINE_CLUSTER: "quotas",
    });
    await cluster.start();
  });

  test.each(operations.filter(({ requestBody }) => requestBody))(
    "$operationId, again and again, leaves no more in a node than the tenant's quota",
    async (operation) => {
      const log = `quota-${operation.operationId}`;
      await makeLog(send, log, ["x"]);
      await arrange(send, "POST", `logs/${log}/records`, { records: Array(rounds).fill({ data: "x" }) });
      const before = await nodeBytes();
      for (const [caller, times] of [
        [anonymous, 1],
        [await tenant(log, { bytes: quotaBytes }), rounds],
      ] as const)
        for (let position = 1; position <= times; position += 1) {
          const probes = probesOf(operation, { log, caller, position, text: "x".repeat(900_000) });
          // The last type of body is the most general one, and so the largest.
          await statusOf(probes.findLast(({ path }) => path === probes[0]?.path) as Probe);
        }
      await expect.poll(nodeBytes).toBeLessThanOrEqual(before + quotaBytes + replacedBytes + ballastBytes);
    },
  );
});
