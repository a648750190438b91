import { beforeEach, describe, expect, test } from "vitest";
import { withDispatchers } from "../../../dispatcher/dispatchers.ts";
import { Harness, problem } from "../harness.ts";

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
    expect(lines.at(-2)).toBe('timberline_replacements_total{cluster="main"} 0');
    for (const line of lines.slice(0, -4)) expect(line).toMatch(line.startsWith("#") ? comment : sample);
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

  test("say which subscriptions wait or fail, and nothing of them if their object can't be reached", async () => {
    const { harness, dispatchers } = withDispatchers({ LOCAL: "on" });
    await harness.send("PUT", "/v1/logs/a");
    const since = "timberline_subscription_failing_since_timestamp_seconds";
    dispatchers.delays = JSON.stringify({
      waiting: { count: 0, longest: {} },
      failing: { count: 1, longest: { 'the "new" \\ one': 1_700_000_000_500 } },
      stopped: { count: 2, longest: {} },
    });
    const { text } = await harness.send("GET", "/metrics");
    expect(text).toContain('timberline_subscriptions_waiting{cluster="main"} 0\n');
    expect(text).toContain('timberline_subscriptions_failing{cluster="main"} 1\n');
    expect(text).toContain('timberline_subscriptions_stopped{cluster="main"} 2\n');
    expect(text).toContain(`${since}{cluster="main",subscription="the \\"new\\" \\\\ one"} 1700000000.5\n`);
    dispatchers.isDown = true;
    const without = await harness.send("GET", "/metrics");
    expect(without.text).toContain('timberline_node_up{cluster="main",node="1",region="wnam"} 1');
    expect(without.text).not.toContain("subscription");
  });

  test("place the object of the subscriptions where the cluster begins, not where they are read", async () => {
    const { harness, dispatchers } = withDispatchers({ LOCAL: "on", REGIONS: "weur,eeur,enam" });
    await harness.send("PUT", "/v1/logs/a");
    await harness.send("GET", "/metrics");
    expect(dispatchers.touched).toEqual(new Map([["main", "weur"]]));
  });

  test("name the cluster, once it is bootstrapped", async () => {
    api = api.deployed({ CLUSTER: "one" });
    expect(await api.send("GET", "/metrics")).toMatchObject(problem(404, "cluster-not-found"));
    await api.bootstrap();
    const { text } = await api.send("GET", "/metrics");
    expect(text).toContain('timberline_node_up{cluster="one",node="1",region="wnam"} 1');
    expect(await api.send("GET", "/metrics?x=1")).toMatchObject(problem(400, "invalid-request"));
  });
});
