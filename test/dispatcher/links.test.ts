import { describe, expect, it } from "vitest";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import { firstLinks, isMatched, linked, relinked, unlinked } from "../../src/protocol/subscriptions/links.ts";
import { currentStreams } from "../../src/protocol/subscriptions/view.ts";
import { scanned } from "../../src/protocol/subscriptions/wake-transitions.ts";
import { endsOf, LOG, pull, scanOf, subscriptionOf, webhook } from "./fixture.ts";

const glob = (path: string, acked: number) => ({ path, isExplicit: false, acked, log: LOG, tail: acked });
const explicit = (path: string, acked: number) => ({ ...glob(path, acked), isExplicit: true });

describe("the first links", () => {
  it("are at the tails of their streams, by name first", () => {
    const configuration = { ...webhook, streams: ["events/b", "other"] };
    const scan = scanOf({ "events/a": 3, "events/b": 4 }, ["events/a", "events/b"]);
    expect(firstLinks(configuration, scan)).toEqual([
      glob("events/a", 3),
      explicit("events/b", 4),
      { ...explicit("other", 0), log: null },
    ]);
  });
});

describe("a stream that the pattern matches", () => {
  it.each([
    ["events/a", true],
    ["events", false],
    ["wake/pool", false],
    ["_tenants", false],
  ])("%s: %s", (path, expected) => {
    expect(isMatched(pull, path)).toBe(expected);
    expect(isMatched({ ...pull, pattern: null }, path)).toBe(false);
  });

  it("is never its own wake stream, nor a log of the system", () => {
    const everything = { ...pull, pattern: "**" };
    expect(isMatched(everything, "wake/other")).toBe(true);
    expect(isMatched(everything, "wake/pool")).toBe(false);
    expect(isMatched(everything, "_subscriptions")).toBe(false);
  });
});

describe("a link by name", () => {
  it("is at the tail of its stream, and keeps its cursor if it exists already", () => {
    const before = subscriptionOf(webhook);
    const { links } = linked(before, ["events/a", "x"], endsOf({ "events/a": 9, x: 7 }));
    expect(links).toEqual([explicit("events/a", 2), explicit("x", 7)]);
  });

  it("given twice is one link", () => {
    const once = linked(subscriptionOf(webhook), ["x", "x"], endsOf({ x: 7 }));
    expect(once.links).toEqual([glob("events/a", 2), explicit("x", 7)]);
    expect(linked(once, ["x"], endsOf({ x: 8 }))).toBe(once);
  });

  it("that is removed stays if the pattern matches, with its cursor", () => {
    const links = [explicit("events/a", 2), explicit("x", 1)];
    const before = subscriptionOf(webhook, { links });
    const without = unlinked(unlinked(before, "x"), "events/a");
    expect(without.links).toEqual([glob("events/a", 2)]);
    expect(unlinked(without, "events/a")).toBe(without);
    expect(unlinked(without, "nowhere")).toBe(without);
  });
});

describe("a stream that is found", () => {
  it("is linked from its beginning once it has records", () => {
    const before = subscriptionOf(webhook);
    const scan = scanOf({ "events/a": 2, "events/b": 1, "events/c": 0 }, ["events/b", "events/c"]);
    expect(relinked(before, scan).links).toEqual([glob("events/a", 2), glob("events/b", 0)]);
    expect(scanned(before, scan, "w", 1).wake).toMatchObject({ stream: "events/b" });
  });

  it("is linked where it begins, if it continues after a deleted one or is a fork", () => {
    const ends = new Map([["events/b", { log: LOG, start: 4, fresh: 4, earliest: 0, tail: 6 }]]);
    const scan = { ends, found: ["events/b"], isWhole: false, linksMax: 3 };
    expect(relinked(subscriptionOf(webhook, { links: [] }), scan).links).toEqual([glob("events/b", 4)]);
  });
});

it("a stream that was restored is linked once it has records that the file had not", () => {
  const scan = (tail: number, found: readonly string[]) => {
    const ends = new Map([["events/b", { log: LOG, start: 0, fresh: 5, earliest: 0, tail }]]);
    return { ends, found, isWhole: false, linksMax: 3 };
  };
  const before = subscriptionOf(webhook, { links: [] });
  expect(relinked(before, scan(5, ["events/b"])).links).toEqual([]);
  expect(relinked(before, scan(6, ["events/b"])).links).toEqual([glob("events/b", 5)]);
  const ofEarlierIncarnation = subscriptionOf(webhook, { links: [{ ...glob("events/b", 2), log: LOG - 1 }] });
  expect(relinked(ofEarlierIncarnation, scan(6, [])).links).toMatchObject([{ acked: 5, log: LOG }]);
});

describe("a stream that no longer exists", () => {
  it("has no work, and keeps its link only if it was linked by name", () => {
    const links = [glob("events/a", 2), explicit("x", 1)];
    const before = subscriptionOf(webhook, { links });
    const scan = scanOf({ "events/b": 1 }, ["events/b"]);
    expect(relinked(before, scan).links).toEqual([glob("events/b", 0), explicit("x", 1)]);
    expect(scanned(before, scanOf({}), "w", 1)).toBe(before);
  });
});

describe("pending work", () => {
  it("is only what can still be read, not trimmed records", () => {
    const ends = new Map([
      ["events/a", { log: LOG, start: 0, fresh: 0, earliest: 9, tail: 9 }],
      ["x", { log: LOG, start: 0, fresh: 0, earliest: 0, tail: 9 }],
    ]);
    const subscription = subscriptionOf(webhook, { links: [glob("events/a", 2), explicit("x", 3)] });
    const tail_offset = formatOffset(9);
    expect(currentStreams(subscription, ends)).toEqual([
      { path: "events/a", link_type: "glob", acked_offset: formatOffset(2), tail_offset, has_pending: false },
      { path: "x", link_type: "explicit", acked_offset: formatOffset(3), tail_offset, has_pending: true },
    ]);
  });

  it("begins at the first record that can still be read", () => {
    const before = subscriptionOf(webhook, { links: [glob("events/a", 2)] });
    const ends = new Map([["events/a", { log: LOG, start: 0, fresh: 0, earliest: 5, tail: 9 }]]);
    const { links } = scanned(before, { ends, found: [], isWhole: true, linksMax: 3 }, "w", 1);
    expect(links).toMatchObject([{ acked: 5, tail: 9 }]);
  });
});
