import { expect, test } from "vitest";
import { servedRequestLogLine } from "../../../src/node/measures.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { append, create, Leader, page } from "../../support/node/leader.ts";

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const ids = { trace_id: "4bf92f3577b34da6a3ce929d0e0e4736", request_id: "00f067aa0ba902b7" };

/** What a cluster of one, with one record in the log "a", says about a request. */
function saidOf(request: Request): unknown {
  const leader = new Leader();
  for (const each of [create, append()]) leader.ask(each);
  const answer = leader.ask(request);
  if (answer === undefined) throw new Error("there is no answer");
  const line = servedRequestLogLine(request, answer, { node: "main/1", durationMs: 7 });
  return line === null ? null : JSON.parse(line);
}

test("a request without a trace has no line", () => {
  expect(saidOf(append())).toBeNull();
});

test("a line says which log and record a request was about, and what came of it", () => {
  const common = { kind: "served", ...ids, node: "main/1", log: "a", duration_ms: 7 };
  expect(saidOf({ ...append(), traceparent })).toEqual({
    ...common,
    request: "append",
    outcome: "appended",
    seq: 1,
  });
  expect(saidOf({ ...page({ at: "earliest" }), traceparent })).toEqual({
    ...common,
    request: "page",
    outcome: "page",
    seq: 0,
  });
  const lost = { kind: "command", command: appendTo("b"), traceparent } as const;
  expect(saidOf(lost)).toEqual({ ...common, log: "b", request: "append", outcome: "log-not-found" });
});

test("what a node asks the leader belongs to the same trace", () => {
  const cluster = new ScriptedCluster({ manual: true });
  cluster.elect(1);
  cluster.heartbeat(1);
  const heard: (string | undefined)[] = [];
  const { request } = cluster.node(1);
  cluster.node(1).request = (asked, ...rest) => {
    heard.push(asked.traceparent);
    return request.call(cluster.node(1), asked, ...rest);
  };
  for (const asked of [create, page({ at: "earliest" })]) cluster.send(2, { ...asked, traceparent });
  cluster.deliver();
  expect(heard).toEqual([traceparent, traceparent]);
});
