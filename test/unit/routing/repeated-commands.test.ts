import { beforeEach, expect, test } from "vitest";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { isCommand, newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import { problem } from "../../support/worker/api/harness.ts";

const path = "/v1/logs/a";

let nodes: ScriptedNodes;

const post = (to: string, body: object) => newIsolate(nodes).sendJson("POST", `${path}/${to}`, body);
const append = () => newIsolate(nodes).appendRecords("a", { data: "x" });

/** The next command of this kind takes effect, then others act, and its answer is lost. */
function loseAnswer(kind: string, others: () => Promise<unknown>): void {
  const happen = async () => {
    await others();
    throw new TransportError("lost");
  };
  nodes.events.push({ when: "after", matches: isCommand(kind), happen });
}

beforeEach(async () => {
  nodes = runningNodes();
  await newIsolate(nodes).send("PUT", path);
  await post("fence", { token: "old" });
  await append();
});

test.each(["new", null])("a repeated fence with the token %s says where it took effect", async (token) => {
  loseAnswer("fence", async () => {
    await append();
    await post("trim", { before: 2 });
    await post("close", {});
  });
  const then = { tail: 1, earliest: 0, closed: false, fencing_token: token, duplicate: true };
  expect((await post("fence", { token })).json).toEqual(then);
  // A client's own retry can come after the row of the fence was collected.
  nodes.cluster.pass(12_000);
  expect((await post("fence", { token })).json).toEqual(then);
});

test("the release of a lease is not called refused because the next holder was faster than its answer", async () => {
  const lease = (holder: string, ttl_ms: number) =>
    newIsolate(nodes).sendJson("PUT", `${path}/consumers/c`, { lease: { holder, ttl_ms } });
  await lease("first", 60_000);
  loseAnswer("consumer", async () => expect((await lease("second", 60_000)).status).toBe(200));
  expect((await lease("first", 0)).json.type).toBe("/problems/outcome-unknown");
  expect(await lease("first", 0)).toMatchObject(problem(409, "lease-held"));
});

test.each([
  ["trim", "POST", "trim", { before: 2 }],
  ["snapshot", "PUT", "snapshot?before=2", { count: 2 }],
])(
  "a %s beyond the tail is not called refused while an attempt is in doubt",
  async (kind, method, to, body) => {
    const send = () => newIsolate(nodes).sendJson(method, `${path}/${to}`, body);
    loseAnswer(kind, async () => {});
    expect((await send()).json.type).toBe("/problems/outcome-unknown");
    expect(await send()).toMatchObject(problem(416, "beyond-tail"));
  },
);

test("a close that took effect is not called refused because the log was deleted before its retry", async () => {
  loseAnswer("close", () => newIsolate(nodes).send("DELETE", path));
  expect((await post("close", {})).json.type).toBe("/problems/outcome-unknown");
});
