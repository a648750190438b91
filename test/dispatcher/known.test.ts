import { expect, test } from "vitest";
import { KnownSubscription } from "../../src/dispatcher/known.ts";
import { scanned } from "../../src/protocol/subscriptions/wake-transitions.ts";
import { pull, scanOf, subscriptionOf, TTL, webhook } from "./fixture.ts";

const woken = scanned(subscriptionOf(webhook), scanOf({ "events/a": 5 }), "w", 1_000);

test("an older version that arrives late changes nothing", () => {
  const known = new KnownSubscription({ subscription: subscriptionOf(webhook), version: 7 });
  known.learn({ subscription: woken, version: 6 });
  expect(known.stored.version).toBe(7);
  known.learn({ subscription: woken, version: 8 });
  expect(known.stored).toEqual({ subscription: woken, version: 8 });
});

test("at first all streams count as changed; later those that are reported, until they are taken or are too many", () => {
  const known = new KnownSubscription({ subscription: subscriptionOf(webhook), version: 7 });
  expect(known.takeNotifications()).toBe("all");
  expect(known.hasNotifications).toBe(false);
  known.addNotifications(new Set(["a"]));
  known.addNotifications(new Set(["b"]));
  expect(known.takeNotifications()).toEqual(new Set(["a", "b"]));
  known.addNotifications(new Set(Array.from({ length: 1_001 }, (_, i) => `s${i}`)));
  expect(known.takeNotifications()).toBe("all");
});

test("its streams are those that its pattern matches, and those linked by name", () => {
  const links = [{ path: "x", isExplicit: true, acked: 0, log: null, tail: 0 }];
  const known = new KnownSubscription({ subscription: subscriptionOf(pull, { links }), version: 1 });
  const paths = ["events/z", "x", "wake/pool", "y", "_subscriptions"];
  expect(paths.filter((path) => known.concerns(path))).toEqual(["events/z", "x"]);
});

test("its links are gone through once for each state, however many paths are reported", () => {
  let reads = 0;
  const link = {
    ...{ isExplicit: true, acked: 0, log: null, tail: 0 },
    get path() {
      reads += 1;
      return "x";
    },
  };
  const known = new KnownSubscription({ subscription: subscriptionOf(pull, { links: [link] }), version: 1 });
  expect(["a", "b", "x"].filter((path) => known.concerns(path))).toEqual(["x"]);
  expect(reads).toBe(1);
  known.learn({ subscription: subscriptionOf(pull, { links: [] }), version: 2 });
  expect(known.concerns("x")).toBe(false);
});

test("it is due when there is a notification, a wake to deliver, or a lease that is over", () => {
  const idle = new KnownSubscription({ subscription: subscriptionOf(webhook), version: 1 });
  expect(idle.nextAt()).toBe(0);
  idle.takeNotifications();
  expect(idle.nextAt()).toBeNull();
  const inFlight = new KnownSubscription({ subscription: woken, version: 1 });
  expect(inFlight.nextAt()).toBe(0);
  inFlight.deliveringUntil = 90_000;
  expect(inFlight.nextAt()).toBe(1_000 + TTL);
  inFlight.deliveringUntil = 2_000;
  expect(inFlight.nextAt()).toBe(2_000);
});
