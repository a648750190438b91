import { afterEach, expect, test, vi } from "vitest";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
afterEach(() => log.mockClear());

const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
const headers = { traceparent: `00-${traceId}-00f067aa0ba902b7-01` };
const lines = () => log.mock.calls.map(([line]) => JSON.parse(String(line)));

test("no request is logged unless the operator wants it, and the nodes hear of no trace", async () => {
  const api = new Harness();
  await api.send("PUT", "/v1/logs/a", { headers });
  expect(log).not.toHaveBeenCalled();
  expect(api.nodes.asked.some(({ request }) => "traceparent" in request)).toBe(false);
});

test("a logged request has a line with its trace and outcome, without its query, and its nodes get the trace", async () => {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_LOG_REQUESTS: "1" });
  await api.send("PUT", "/v1/logs/a", { headers });
  await api.send("GET", "/v1/logs/b?access_token=secret", { headers });
  const common = { kind: "request", trace_id: traceId, duration_ms: expect.any(Number) };
  expect(lines()).toMatchObject([
    { ...common, method: "PUT", path: "/v1/logs/a", status: 201, outcome: "ok" },
    { ...common, method: "GET", path: "/v1/logs/b", outcome: expect.stringMatching(/^[a-z-]+$/) },
  ]);
  expect(JSON.stringify(lines())).not.toContain("secret");
  const [{ request_id: requestId }] = lines();
  expect(api.nodes.asked[0]?.request.traceparent).toBe(`00-${traceId}-${requestId}-01`);
});

test("a share of the requests is logged", async () => {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_LOG_REQUESTS: "0.3" });
  // The last digits decide.
  const ending = (digits: string) => ({ traceparent: headers.traceparent.replace("0e0e4736", digits) });
  for (const digits of ["00000000", "ffffffff"]) {
    const traceparent = ending(digits).traceparent.replace("a3ce929d", digits);
    await api.send("GET", "/v1/logs", { headers: { traceparent } });
  }
  expect(lines().map(({ trace_id }) => trace_id.slice(-1))).toEqual(["0"]);
});

test.each(["x", "", "2", "-1"])("TIMBERLINE_LOG_REQUESTS=%s is refused", async (TIMBERLINE_LOG_REQUESTS) => {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_LOG_REQUESTS });
  expect(await api.send("GET", "/v1/logs")).toMatchObject(problem(500, "misconfigured"));
});
