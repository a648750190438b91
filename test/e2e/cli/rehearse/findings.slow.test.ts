import { describe, expect, onTestFinished, test, vi } from "vitest";
import { CloudflareApi } from "../../../../src/tools/cli/rehearse/account.ts";
import { deploymentFinding } from "../../../../src/tools/cli/rehearse/handlers.ts";
import { assumptionFinding, dataCentreFindings } from "../../../../src/tools/cli/rehearse/platform.ts";
import { measureProcessorTime } from "../../../../src/tools/cli/rehearse/processor.ts";
import { estimateText } from "../../../../src/tools/cli/rehearse/run.ts";
import { firstDifference } from "../../../../src/tools/cli/rehearse/steady-load.ts";
import { suiteFinding } from "../../../../src/tools/cli/rehearse/suite.ts";
import { throughputText } from "../../../../src/tools/cli/rehearse/timings.ts";
import { checkedFinding, judgeAgainstGoal, reportText } from "../../../../src/tools/cli/rehearse/trial.ts";
import { bearerHeaders } from "../../../../src/tools/local/requests.ts";
import { accountId, accountToken, Cloudflare } from "../../../support/cli/rehearse/cloudflare.ts";

vi.mock("../../../../src/client/pause.ts", () => ({ pause: async () => undefined }));

test.each([
  ["1b 0a", "0a 1b", null],
  ["0a 1b", "0a", "record 1 was acknowledged, and is missing or has other data."],
  ["0a 0b", "0a 1b", "record 0 was acknowledged, and is missing or has other data."],
  ["0a 1b", "1b 0a", "record 1 came in the place of record 0."],
  ["0a 1b", "0a 0a 1b", "record 0 came in the place of record 1."],
  ["0a 2b", "0a 1b 2b", "1 record more than acknowledged."],
])("the account of records: acknowledged %s, seen %s", (acknowledged, seen, fault) => {
  const entries = (text: string) => text.split(" ").map(([seq, data = ""]) => ({ seq: Number(seq), data }));
  expect(firstDifference(entries(acknowledged), entries(seen))).toBe(fault);
});

test.each([
  [{}, 2, "passed"],
  [{ handler: 1 }, 2, "failed"],
  [{ writer: 1 }, 2, "failed"],
  [{ seq: 0 }, 2, "failed"],
  [{}, 3, "failed"],
])("a deployment whose second output has %j, with %i records, has %s", (fields, placed, verdict) => {
  const order = (seq: number) => ({ seq, writer: seq + 1, handler: seq + 1, waitMs: 0 });
  expect(deploymentFinding(placed, [order(0), { ...order(1), ...fields }]).verdict).toBe(verdict);
});

test("the suite fails if a test failed, or if none ran", () => {
  const results = (...statuses: string[]) => ({
    testResults: [
      { message: "", assertionResults: statuses.map((status, at) => ({ status, fullName: `test ${at}` })) },
    ],
  });
  expect(suiteFinding(results("passed", "failed", "skipped"), false)).toMatchObject({
    verdict: "failed",
    result: "1 passed, 1 failed, 1 left out; test 1",
  });
  expect(suiteFinding(results("skipped"), true).verdict).toBe("failed");
});

test.each([
  [[100, 200, 390], /^390 by 32 writers.*not saturated yet/],
  [[100, 200, 210], /^210 by 32 writers.*is saturated/],
  [[100, 200, 90], /^200 by 16 writers.*is saturated/],
])("appends a second, after the rates %j", (rates, text) => {
  expect(
    throughputText(rates.map((perSecond, at) => ({ perSecond, writers: 8 << at, medianMs: 1 }))),
  ).toMatch(text);
});

test("as the guide says, the free plan is enough for 128 writers, but not for 512", () => {
  const shareOf = (writers: number) =>
    Number(
      /(\d+) % of the daily quota/.exec(
        estimateText({ regions: ["wnam", "enam", "weur"], time: 600_000, writers }),
      )?.[1],
    );
  expect(shareOf(128)).toBeLessThan(100);
  expect(shareOf(512)).toBeGreaterThan(100);
});

describe("the bill", () => {
  /** Each question to the analytics gets the next of these numbers of rows. */
  async function billedAfter(...rows: number[]) {
    const cloudflare = new Cloudflare();
    cloudflare.workers.add("trial");
    cloudflare.analytics = (query) => {
      expect(query).toMatch(/scriptName: "trial".*namespaceId: "trial\/TimberlineNode"/s);
      const periodic = [{ sum: { rowsWritten: rows.shift() ?? 0, activeTime: 2e6 } }];
      const invocations = [{ sum: { requests: 30 } }, { sum: { requests: 20 } }];
      return { data: { viewer: { accounts: [{ invocations, periodic }] } }, errors: null };
    };
    vi.stubEnv("CLOUDFLARE_API_BASE_URL", (await cloudflare.listen()).CLOUDFLARE_API_BASE_URL);
    onTestFinished(() => void vi.unstubAllEnvs());
    return new CloudflareApi(accountId, bearerHeaders(accountToken)).billed(
      "trial",
      10,
      new AbortController().signal,
    );
  }

  test("waits until the analytics have come and stay the same", async () => {
    expect(await billedAfter(0, 0, 40, 90, 90)).toEqual({ requests: 50, rows: 90, activeS: 2 });
  });

  test("is unknown, not zero, if they never come", async () => {
    await expect(billedAfter()).rejects.toThrow("not complete");
  });
});

test.each([
  [true, 700, "passed", null],
  [true, 1_326, "missed", ["Missed its goal: failover."]],
  [false, 1, "failed", ["Failed: failover."]],
  [false, 1_326, "failed", ["Failed: failover."]],
])("a check that is %s after %i of 700 ms has %s", (holds, tookMs, verdict, summary) => {
  const report = reportText("Here", [
    judgeAgainstGoal(checkedFinding("failover", holds, "done"), tookMs, 700),
  ]);
  expect(report).toContain(`| failover | ${verdict} | done; the goal is 700 ms |`);
  expect(report.match(/^(Missed|Failed).*/gm)).toEqual(summary);
});

test.each([
  [{ success: 90, clientDisconnected: 10 }, 9_000, ["passed", "passed"], "0 of 100 requests"],
  [{ success: 100 }, 25_000, ["passed", "missed"], "0 of 100 requests"],
  [{ success: 97, exceededResources: 3 }, 25_000, ["failed", "missed"], "3 of 100 requests"],
  [{}, 0, ["not run"], "no requests yet"],
])("the processor time of %j, with a p99.9 of %i µs", async (counts, cpuTimeP999, verdicts, text) => {
  const cloudflare = new Cloudflare();
  cloudflare.analytics = (query) => {
    expect(query).toMatch(/workersInvocationsAdaptive.*scriptName: "trial"/);
    const statuses = Object.entries(counts).map(([status, requests]) => ({
      dimensions: { status },
      sum: { requests },
    }));
    const times = [{ quantiles: { cpuTimeP50: 1_000, cpuTimeP99: 2_000, cpuTimeP999 } }];
    return { data: { viewer: { accounts: [{ statuses, times }] } } };
  };
  vi.stubEnv("CLOUDFLARE_API_BASE_URL", (await cloudflare.listen()).CLOUDFLARE_API_BASE_URL);
  onTestFinished(() => void vi.unstubAllEnvs());
  const account = new CloudflareApi(accountId, bearerHeaders(accountToken));
  const findings = await measureProcessorTime({ processorUse: () => account.processorUse("trial") });
  expect(findings.map(({ verdict }) => verdict)).toEqual(verdicts);
  expect(findings[0]?.result).toContain(text);
});

test("the report says where the strict runtime was wrong", () => {
  const report = reportText("A trial", [
    assumptionFinding("clock: in timers of 0 ms", [0, 0, 0, 0]),
    assumptionFinding("clock: in timers of 0.4 ms", [20, 41, 60, 82]),
    assumptionFinding("slow calls that one object has open", 6),
  ]);
  expect(report).toContain(
    "The strict runtime is wrong about: clock: in timers of 0.4 ms; slow calls that one object has open.",
  );
  expect(report).toContain("| differs | 6; in the strict runtime: 12 |");
});

test("the report names each probe's data centre, and two regions that share one", () => {
  const trace = (code: string) => `h=acme.workers.dev\ncolo=${code}\nhttp=http/1.1\n`;
  const traces = { enam: trace("IAD"), sam: trace("IAD"), weur: trace("AMS"), oc: "Not Found" };
  expect(dataCentreFindings(new Map(Object.entries(traces)))).toMatchObject([
    { verdict: "differs", result: "IAD, which sam has too" },
    { verdict: "differs", result: "IAD, which enam has too" },
    { what: "data centre of weur", verdict: "measured", result: "AMS" },
    { verdict: "not run" },
  ]);
});
