/** The Worker's side of decision 86: when it repeats an append without a producer, and what it concludes. */

import { beforeEach, expect, test } from "vitest";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { locations } from "../../../src/protocol/platform/regions.ts";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import {
  isCommand,
  namesIn,
  newIsolate,
  runningNodes,
  splitShard,
} from "../../support/routing/running-nodes.ts";
import { type Harness, problem } from "../../support/worker/api/harness.ts";

const [log = ""] = namesIn(3);
const unknown = problem(503, "outcome-unknown");

let nodes: ScriptedNodes;
let api: Harness;

beforeEach(async () => {
  nodes = runningNodes();
  api = newIsolate(nodes);
  await append();
});

const append = (isolate = api, query = "") => isolate.append(log, '{"records":[{"data":"x"}]}', {}, query);
const tail = async () => (await api.read(log)).json.tail;

/** The next append or its answer is lost, and something happens before the Worker notices. */
function lose(when: "before" | "after", meanwhile: () => unknown): void {
  const happen = async () => {
    await meanwhile();
    throw new TransportError("lost");
  };
  nodes.events.push({ when, matches: isCommand("append"), happen });
}

/** The leader drops its log, and starts again without its memory. */
function forgetIds(): void {
  nodes.cluster.untilAsleep();
  nodes.cluster.compact(1, 2, 3);
  nodes.cluster.restart(1);
}

async function rpcsOfAppend(isolate: Harness): Promise<number> {
  const count = () => nodes.asked.length + nodes.probed.length;
  const before = count();
  expect((await append(isolate)).status).toBe(200);
  return count() - before;
}

test("an append takes one RPC, and one more in an isolate without a usable index", async () => {
  expect(await rpcsOfAppend(api)).toBe(1);
  expect(await rpcsOfAppend(newIsolate(nodes))).toBe(2);
  forgetIds();
  expect([await rpcsOfAppend(api), await rpcsOfAppend(api)]).toEqual([2, 1]);
  nodes.cluster.pass(60_000);
  expect([await rpcsOfAppend(api), await rpcsOfAppend(api)]).toEqual([2, 1]);
  expect(await tail()).toBe(7);
});

test("an isolate that was idle while others wrote gets through the loss of its leader", async () => {
  await append(newIsolate(nodes));
  forgetIds();
  nodes.cluster.pass(60_000);
  nodes.down.add("main/1");
  expect(await append()).toMatchObject({ status: 200, json: { start: 2 } });
});

test.each([
  ["the leader has forgotten its id", forgetIds],
  ["its log has moved to another shard", () => splitShard(nodes)],
])("an append in doubt does not start again if %s", async (_, meanwhile) => {
  lose("after", meanwhile);
  expect(await append()).toMatchObject(unknown);
  expect(await tail()).toBe(2);
});

test("a large upload to another log does not push an append's id out of the log", async () => {
  nodes = runningNodes({ options: { store: defaultStoreOptions, sleepAfterMs: 0 } });
  api = newIsolate(nodes);
  await append();
  lose("after", () => {
    for (let count = 0; count < 10; count += 1)
      nodes.cluster.ask(1, { kind: "command", command: appendTo("big", { bytes: 1e6, creates: "untyped" }) });
    nodes.cluster.pass(500);
    nodes.cluster.makeLeader(2);
  });
  expect(await append()).toMatchObject({ status: 200, json: { start: 1 } });
});

test("a conditional append does not conflict with itself at the next leader", async () => {
  lose("after", () => nodes.cluster.makeLeader(2));
  expect(await append(api, "?expected_seq=1")).toMatchObject({ status: 200, json: { start: 1 } });
});

test.each([
  ["?expected_seq=0", problem(412, "sequence-mismatch")],
  ["?expected_seq=2", unknown],
  ["?fencing_token=t", unknown],
])("a refusal settles a lost copy only if that can never succeed: %s", async (query, expected) => {
  lose("before", () => {});
  expect(await append(api, query)).toMatchObject(expected);
});

test("a conditional append with a producer still goes through the nearest follower", async () => {
  const headers = { "Content-Type": "text/plain", "Idempotency-Key": "k" };
  const init = { headers, body: "x", cf: locations.weur };
  const before = nodes.asked.length;
  expect((await api.send("POST", `/v1/logs/${log}/records?expected_seq=1`, init)).status).toBe(200);
  expect(nodes.asked.slice(before).map(({ node }) => node)).toEqual([3]);
});
