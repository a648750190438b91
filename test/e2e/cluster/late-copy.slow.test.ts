import { expect, test } from "vitest";
import { isProblem } from "../../../src/client/errors.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { reportedShards } from "../../../src/wording/members.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const cluster = useCluster({
  vars: { TIMBERLINE_DISTANT: "on", TIMBERLINE_LEADER_REGIONS: "wnam", TIMBERLINE_FOLLOW_WRITERS: "off" },
});

const clientIn = (region: string) =>
  new Timberline({ url: cluster.url, headers: () => ({ [REGION_HEADER]: region }) });

test("an append is not called refused if its first copy can land late, and the next one is stored", async () => {
  const { distance } = cluster;
  const far = clientIn("weur");
  const near = clientIn("wnam");
  const log = far.log("orders");
  await log.create();
  await expect.poll(async () => reportedShards(await near.cluster().status())[0]?.leader).toBe(1);
  // The Worker in weur learns who leads, so that it sends its next append through the follower beside it.
  for (const data of ["x", "y"]) await far.log("other").append({ data });

  await distance.fault("weur", "hang-out");
  const refusal = await log.append({ data: "A" }, { expectedSeq: 1 }).catch((error: unknown) => error);
  // On a busy machine, the Worker may avoid that follower. Then there is no second copy, and no doubt.
  expect(isProblem(refusal, "outcome-unknown", "sequence-mismatch")).toBe(true);

  // Now the condition of A holds, and the leader forgets that it has refused A.
  await near.log("orders").append({ data: "other" });
  await distance.restart("wnam");
  await near.log("other").append({ data: "z" });
  await distance.heal("weur");
  // The status needs a round trip to weur, so what hung there has arrived by its end.
  await near.cluster().status();

  expect(await log.append({ data: "B" })).toMatchObject({ duplicate: false });
  const { records } = await log.page({ from: 0 });
  const allowed = isProblem(refusal, "outcome-unknown") ? /^other,(A,)?B$/ : /^other,B$/;
  expect(records.map(({ data }) => data).join()).toMatch(allowed);
});
