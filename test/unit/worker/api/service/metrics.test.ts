import { beforeEach, describe, expect, test } from "vitest";
import { formatMetrics, gauge } from "../../../../../src/worker/api/service/member-metrics.ts";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

let api: Harness;
beforeEach(() => {
  api = new Harness();
});

const metrics = async (path = "/metrics") => {
  const response = await api.request("GET", path);
  return { response, lines: (await response.text()).split("\n") };
};

describe("metrics", () => {
  test("say of each member how it is, as text that Prometheus reads", async () => {
    await api.send("PUT", "/v1/logs/a");
    const { response, lines } = await metrics();
    expect(response.status).toBe(200);
    expect(response.headers.get("Content-Type")).toBe("text/plain; version=0.0.4; charset=utf-8");
    expect(lines).toContain("# HELP timberline_node_up Whether the member answers and takes part.");
    expect(lines).toContain("# TYPE timberline_node_rows_written_total counter");
    expect(lines).toContain('timberline_node_up{cluster="main",node="1",region="wnam"} 1');
    expect(lines.filter((line) => /^timberline_node_leader\{.*\} 1$/.test(line))).toHaveLength(1);
    expect(lines.at(-1)).toBe("");
    const sample = /^timberline_node_[a-z_]+\{cluster="main",node="[123]",region="[a-z]+".*\} [0-9.]+$/;
    const comment =
      /^# (HELP timberline_node_[a-z_]+ .+|TYPE timberline_node_[a-z_]+ (gauge|counter|histogram))$/;
    expect(lines.at(-10)).toBe('timberline_replacements_total{cluster="main"} 0');
    expect(lines.slice(-9, -1).filter((line) => !line.startsWith("#"))).toEqual([
      'timberline_must_act{cluster="main"} 0',
      'timberline_spare_nodes{cluster="main"} 1',
    ]);
    for (const line of lines.slice(0, -12)) expect(line).toMatch(line.startsWith("#") ? comment : sample);
  });

  test("have of a member that does not answer that it is down, and what the leader knows", async () => {
    await api.send("PUT", "/v1/logs/a");
    api.nodes.down.add("main/2");
    const { lines } = await metrics();
    const whose = '{cluster="main",node="2",region="enam"}';
    expect(lines.filter((line) => line.includes('node="2"'))).toEqual([
      `timberline_node_up${whose} 0`,
      `timberline_node_lag_entries${whose} 0`,
      `timberline_node_needs_snapshot${whose} 0`,
      'timberline_verdict{cluster="main",kind="node-down",level="warning",must_act="false",' +
        'runbook="a-member-is-down",node="2"} 1',
    ]);
  });

  test("say of the consumers of the logs that are asked for how far they are", async () => {
    await api.send("PUT", "/v1/logs/a");
    await api.send("PUT", "/v1/logs/idle");
    await api.appendRecords("a", { json: 1 }, { json: 2 }, { json: 3 });
    await api.sendJson("PUT", "/v1/logs/a/consumers/mail:1", { position: 1 });
    expect((await metrics()).lines.join()).not.toContain("consumer");
    const { lines } = await metrics("/metrics?consumers=a,idle,absent");
    expect(lines.filter((line) => line.startsWith("timberline_consumer"))).toEqual([
      'timberline_consumer_position{cluster="main",log="a",consumer="mail:1"} 1',
      'timberline_consumer_lag_records{cluster="main",log="a",consumer="mail:1"} 2',
    ]);
  });

  test("name the cluster, once it is bootstrapped", async () => {
    api = api.deployed({ TIMBERLINE_CLUSTER: "one" });
    expect(await api.send("GET", "/metrics")).toMatchObject(problem(404, "cluster-not-found"));
    await api.bootstrap();
    const { text } = await api.send("GET", "/metrics");
    expect(text).toContain('timberline_node_up{cluster="one",node="1",region="wnam"} 1');
    expect(await api.send("GET", "/metrics?x=1")).toMatchObject(problem(400, "invalid-request"));
  });
});

test("quotes and backslashes in a label are escaped", () => {
  const metrics = [gauge<number>("logs", "Its logs.", (count) => count)];
  const text = formatMetrics("", metrics, [1], () => ({ tenant: 'the "new" \\ one' }));
  expect(text).toContain('logs{tenant="the \\"new\\" \\\\ one"} 1\n');
});
