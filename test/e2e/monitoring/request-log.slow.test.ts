import { expect, test } from "vitest";
import { LocalCluster } from "../../support/cluster/local-cluster.ts";
import { Socket } from "../../support/cluster/sockets.ts";
import { waitFor } from "../../support/wait.ts";

const lines: string[] = [];
const cluster = new LocalCluster({
  vars: { TIMBERLINE_LOG_REQUESTS: "1" },
  onLog: ({ message }) => void lines.push(message),
});

test("one trace shows what the Worker did, and each node on the way", async () => {
  await using _stopped = { [Symbol.asyncDispose]: () => cluster.stop().finally(() => cluster.remove()) };
  await cluster.start();
  const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
  const headers = { traceparent: `00-${traceId}-00f067aa0ba902b7-01`, "Content-Type": "text/plain" };
  const url = new URL("/v1/logs/a", cluster.url);
  await fetch(url, { method: "PUT" });
  const answer = await fetch(`${url}/records`, { method: "POST", headers, body: "x" });
  expect(answer.status).toBe(200);
  const traced = () => lines.flatMap((line) => (line.includes(traceId) ? JSON.parse(line) : []));
  await waitFor(() => expect(traced().some(({ kind }) => kind === "request")).toBe(true));
  const ids = { trace_id: traceId, request_id: expect.stringMatching(/^[0-9a-f]{16}$/) };
  expect(traced()).toContainEqual({
    kind: "served",
    ...ids,
    node: expect.stringMatching(/^main\/[123]$/),
    request: "append",
    log: "a",
    outcome: "appended",
    seq: 0,
    duration_ms: expect.any(Number),
  });
  expect(traced()).toContainEqual(
    expect.objectContaining({ kind: "request", ...ids, status: 200, outcome: "ok" }),
  );
  expect(new Set(traced().map(({ request_id }) => request_id)).size).toBe(1);

  const socket = new Socket(cluster.url, "/v1/sessions", { traceparent: headers.traceparent });
  await socket.until("welcome");
  socket.say({ kind: "append", id: 5, log: "a", records: [{ data: "y" }] });
  await socket.until("appended");
  socket.close();
  await waitFor(() => expect(traced()).toContainEqual(expect.objectContaining({ id: 5, seq: 1 })));
});
