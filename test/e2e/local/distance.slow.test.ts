import { once } from "node:events";
import { WebSocket } from "undici";
import { expect, test } from "vitest";
import { roundTripMs } from "../../../src/protocol/platform/round-trips.ts";
import { REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const vars = { TIMBERLINE_DISTANT: "on", TIMBERLINE_REGIONS: "wnam,enam,weur" };
const cluster = useCluster({ vars });

/** No node is in eeur. The nearest one is in weur. */
const headers = { [REGION_HEADER]: "eeur" };

async function unreachable(): Promise<readonly string[]> {
  type Status = { readonly members: readonly { readonly region: string; readonly state: string }[] };
  const { members } = await fetchUntilOk<Status>(new URL("/v1/cluster?timeout_ms=1500", cluster.url));
  return members.filter(({ state }) => state === "unreachable").map(({ region }) => region);
}

test("calls and sockets take the way between their regions, and slow down, hang or fail with a region", async () => {
  const { url, distance } = cluster;
  const askedAt = performance.now();
  await fetchUntilOk(new URL("/v1/logs/far", url), { method: "PUT", headers });
  expect(performance.now() - askedAt).toBeGreaterThan(roundTripMs("eeur", "enam"));

  const socket = new WebSocket(`${url.replace("http", "ws")}/v1/sessions`, { headers });
  await once(socket, "message");
  const ping = async (): Promise<number> => {
    socket.send('{"kind":"ping"}');
    await once(socket, "message");
    return performance.now();
  };
  const sentAt = performance.now();
  // Timers round to whole milliseconds.
  expect((await ping()) - sentAt).toBeGreaterThan(roundTripMs("eeur", "weur") - 4);

  await distance.fault("weur", "slow");
  const slowedAt = performance.now();
  expect((await ping()) - slowedAt).toBeGreaterThan(150);

  await distance.fault("weur", "hang-out");
  const answeredAt = ping();
  await expect.poll(unreachable).toEqual(["weur"]);
  const healedAt = performance.now();
  await distance.heal("weur");
  expect(await answeredAt).toBeGreaterThan(healedAt);

  const [[closed]] = await Promise.all([once(socket, "close"), distance.fault("weur", "fail")]);
  expect(closed.code).toBe(1011);
});

test("the nodes keep their regions if the cluster restarts with another list", async () => {
  await cluster.stop();
  vars.TIMBERLINE_REGIONS = "weur,wnam,enam";
  await cluster.start();
  await cluster.distance.fault("weur", "fail");
  await expect.poll(unreachable).toEqual(["weur"]);
});
