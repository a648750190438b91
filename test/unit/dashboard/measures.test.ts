import { expect, test } from "vitest";
import { chartMeasures, Scrape } from "../../../src/dashboard/rates/measures.ts";

/** The metrics of a member: a number for each name, which may have more labels. */
const member = (node: number, values: Readonly<Record<string, number>>): string =>
  Object.entries(values)
    .map(([name, value]) => {
      const [, family, labels = ""] = /^(\w+)(.*)$/.exec(name) ?? [];
      return `timberline_node_${family}{cluster="main",node="${node}",region="weur"${labels}} ${value}\n`;
    })
    .join("");

/** The numbers of appends that took up to 10 ms, up to 100 ms, and longer. */
const appends = (short: number, long: number, longest: number) => ({
  'append_duration_seconds_bucket,le="0.01"': short,
  'append_duration_seconds_bucket,le="0.1"': short + long,
  'append_duration_seconds_bucket,le="+Inf"': short + long + longest,
  append_duration_seconds_count: short + long + longest,
});

/** What a chart shows after 2 s. */
function shown(name: string, before: string, now: string) {
  const measure = chartMeasures.find((candidate) => candidate.name.startsWith(name));
  return measure?.of(new Scrape(before), new Scrape(now), 2);
}

test("a rate is how fast a counter grows, and nothing for a member that did not answer both times", () => {
  const before = member(1, { up: 1, ...appends(5, 0, 0) }) + member(2, { up: 0 }) + member(3, { up: 1 });
  const now =
    member(1, { up: 1, ...appends(9, 0, 0) }) +
    member(2, { up: 1, ...appends(9, 0, 0) }) +
    member(3, { up: 0 });
  expect(shown("Appends", before, now)).toEqual({ "node 1": 2, "node 2": null, "node 3": null });
});

test("a counter that begins anew has grown by what it shows", () => {
  const before = member(1, { up: 1, peer_calls_total: 90 });
  const now = member(1, { up: 1, peer_calls_total: 8 });
  expect(shown("Peer calls", before, now)).toEqual({ "node 1": 4 });
});

test("refusals and failures are taken together, whatever their reasons", () => {
  const before = member(1, { up: 1, 'failures_total,reason="busy"': 1 });
  const reasons = { 'failures_total,reason="busy"': 3, 'refusals_total,reason="fenced"': 4 };
  expect(shown("Refusals", before, member(1, { up: 1, ...reasons }))).toEqual({ "node 1": 3 });
});

test.each([
  ["none", appends(4, 0, 0), { p50: null, p99: null }],
  ["short ones", appends(104, 0, 0), { p50: expect.closeTo(5), p99: expect.closeTo(9.9) }],
  ["some long ones", appends(64, 40, 0), { p50: expect.closeTo(8.33), p99: expect.closeTo(97.75) }],
  ["some beyond the last range", appends(4, 50, 50), { p50: expect.closeTo(100), p99: 100 }],
])("the time until a commit is that of the new appends alone: %s", (_, counts, times) => {
  const before = member(1, { up: 1, ...appends(4, 0, 0) });
  expect(shown("Commit latency", before, member(1, { up: 1, ...counts }))).toEqual(times);
});

test("a reading has only the nodes of its shard", () => {
  const inShard = (id: string, requests: number): string =>
    member(1, { up: 1, requests }).replaceAll(",node=", `,shard="${id}",node=`);
  const text = inShard("0", 3) + inShard("8", 5);
  expect(["0", "8"].map((id) => new Scrape(text, id).sum("requests", "1"))).toEqual([3, 5]);
});
