import { expect, test } from "vitest";
import { adminGrant } from "../../../src/protocol/auth/grant.ts";
import { locations } from "../../../src/protocol/platform/regions.ts";
import { NearestMember } from "../../../src/routing/nearest-member.ts";
import { Harness } from "../../support/worker/api/harness.ts";

test.each([
  { isOwn: true, nearest: 2, asked: 2 },
  { isOwn: true, nearest: 1, asked: 1 },
  { isOwn: false, nearest: 2, asked: 1 },
])(
  "an append without a location, near node $nearest, goes to node $asked (own client: $isOwn)",
  async (one) => {
    const mount = { prefix: "", isOwn: one.isOwn, authorize: async () => ({ ...adminGrant, subject: null }) };
    const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_DISTANT: "on", mount });
    const { nodes } = api;
    const ask = nodes.ask.bind(nodes);
    nodes.ask = async (to, request, options) => {
      if (to.id !== one.nearest) await nodes.world.sleep(60);
      return ask(to, request, options);
    };
    await api.send("PUT", "/v1/logs/a");
    for (let start = 0; start < 5; start += 1)
      expect(await api.append("a", '{"records":[{"data":"x"}]}')).toMatchObject({ json: { start } });
    expect(nodes.asked.at(-1)?.node).toBe(one.asked);
  },
);

test("a wrong guess is corrected, with a probe of each member in 200 appends", async () => {
  const members = ["enam", "weur"].map((region, at) => ({ shard: "main", id: at + 1, region }));
  const nearest = new NearestMember();
  let probes = 0;
  const found = [];
  while (found.length < 400) found.push(await nearest.locate(members, async () => ++probes > 1));
  expect([found[0], found[1], found[201]]).toEqual([null, locations.weur, locations.enam]);
  expect(probes).toBe(4);
});
