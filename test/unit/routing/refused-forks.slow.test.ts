import { beforeEach, expect, test } from "vitest";
import { noLimits, type TenantLimits } from "../../../src/log/metadata.ts";
import { aliasedSlot } from "../../../src/log/slot.ts";
import { createCommand, defaultSettings } from "../../../src/log/state.ts";
import { MapReads } from "../../../src/log/state-machine/reads.ts";
import type { CreateCommand } from "../../../src/log/types.ts";
import { ProblemError } from "../../../src/protocol/http/problem.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { createApi } from "../../../src/routing/context.ts";
import { firstShard } from "../../../src/routing/shard.ts";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedMap } from "../../support/node/database/stored.ts";
import { namesIn, newIsolate, runningNodes, splitShard } from "../../support/routing/running-nodes.ts";

const [name = ""] = namesIn(0);
const [sourceName = ""] = namesIn(3);
const { count, records } = appendTo(name, { bytes: 2_000 });

let nodes: ScriptedNodes;

const at = (anchor: number) => ({ fork: { sourceName, anchor, at: null, subOffset: 0 } });
const alias = () => aliasedSlot(name, new MapReads(storedMap(nodes.cluster.machine("main/1").database)));

/** Forks a log of another shard as a tenant, and says in one word what came of it. */
async function fork(parts: Partial<CreateCommand>, limits: Partial<TenantLimits> = {}): Promise<string> {
  const { world } = nodes;
  const env = { TIMBERLINE_LOCAL: "on" } as Env;
  const header = { tenant: "log-", limits: { ...noLimits, ...limits } };
  const call = {
    env,
    nodes: world.nodes(env),
    deadline: world.now() + 10_000,
    beganAt: null,
    location: null,
    header,
  };
  try {
    const outcome = await createApi(world).shards.command(call, firstShard(env), createCommand(name, parts));
    return outcome.kind === "refused" ? outcome.refusal.reason : outcome.kind;
  } catch (error) {
    if (error instanceof ProblemError) return error.kind;
    throw error;
  }
}

beforeEach(async () => {
  nodes = runningNodes();
  const api = newIsolate(nodes);
  await api.send("PUT", `/v1/logs/${sourceName}`);
  await api.appendRecords(sourceName, { data: "first" });
  await api.sendJson("POST", `/v1/logs/${sourceName}/trim`, { before: 1 });
  splitShard(nodes);
});

test.each([
  ["beyond-tail", at(2), {}],
  ["trimmed", at(0), {}],
  ["content-type-mismatch", { ...at(1), settings: { ...defaultSettings, contentType: "text/csv" } }, {}],
  ["quota-exceeded", at(1), { logs: 1 }],
  ["quota-exceeded", { ...at(1), batch: { count, records } }, { bytes: 3_000 }],
])("a fork in another shard that gets %s leaves no alias", async (reason, parts, limits) => {
  expect([await fork(parts, limits), alias()]).toEqual([reason, null]);
});

test("the dry run of a fork uses none of its tenant's limits", async () => {
  const limits = { logs: 2, bytes: 4_500, appendsPerSecond: 1 };
  expect(await fork({ ...at(1), batch: { count, records } }, limits)).toBe("created");
  expect(alias()).not.toBeNull();
});
