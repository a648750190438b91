/** Attempts that have ended take nothing that the isolate's other requests are waiting for. */

import { expect, test } from "vitest";
import { nullIfProblem } from "../../../src/protocol/http/problem.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { Attempts } from "../../../src/routing/attempts.ts";
import { SilentNodes } from "../../../src/routing/hedging.ts";
import { LeaderHints } from "../../../src/routing/leader-hints.ts";
import { MembershipCache } from "../../../src/routing/membership-cache.ts";
import { NearestMember } from "../../../src/routing/nearest-member.ts";
import { NodeRpcs } from "../../../src/routing/node-rpcs.ts";
import { shardInRegions } from "../../../src/routing/shard.ts";
import { Harness } from "../../support/worker/api/harness.ts";

/** The RPCs of a request in an isolate whose requests take turns to search for the leader. */
function amidSearch(): NodeRpcs {
  const { nodes } = new Harness();
  const { world } = nodes;
  const silent = new SilentNodes();
  const state = {
    world,
    membership: new MembershipCache(),
    silent,
    hints: new LeaderHints(silent),
    nearest: new NearestMember(),
    traffic: new Map(),
    usedAt: new Map(),
  };
  const scope = { env: {} as Env, nodes, deadline: world.now() + 10_000, beganAt: null, location: null };
  const rpcs = new NodeRpcs(state, scope, shardInRegions("main", ["wnam", "enam", "weur"]));
  const { search } = rpcs.traffic;
  while (!search.isOn(world.now())) search.failed(world.now());
  return rpcs;
}

/** An RPC that is still in flight can fail after the end, and its loop then asks for another attempt. */
const histories = [
  ["fails"],
  ["ends"],
  ["fails", "ends"],
  ["ends", "fails"],
  ["fails", "ends", "fails"],
] as const;

const cases = histories.flatMap((steps) => (["ordinary", "hedge"] as const).map((kind) => ({ kind, steps })));

test.each(cases)("a request takes a turn only while it lasts: %j", async ({ kind, steps }) => {
  const rpcs = amidSearch();
  const attempts = new Attempts(rpcs, kind);
  for (const step of steps) {
    if (step === "ends") attempts.end();
    else attempts.note("not-leader", undefined);
  }
  await attempts.pause(false).catch(nullIfProblem);
  const isTurnFree = rpcs.traffic.search.takeTurn(rpcs.state.world.now(), 1);
  expect(isTurnFree).toBe(steps.some((step) => step === "ends"));
});
