import { describe, expect, it } from "vitest";
import { formatOffset } from "../../src/protocol/http/stream-offset.ts";
import type { Subscription, SubscriptionConfiguration } from "../../src/protocol/subscriptions/state.ts";
import {
  delivered,
  expired,
  failed,
  finished,
  scanned,
} from "../../src/protocol/subscriptions/wake-transitions.ts";
import { acked, claimed, released } from "../../src/protocol/subscriptions/worker-transitions.ts";
import { pull, refOf, scanOf, subscriptionOf, TTL, tried, webhook } from "./fixture.ts";

const NOW = 100_000;
const work = scanOf({ "events/a": 5 });
const noWork = scanOf({ "events/a": 2 });
const next = { wakeId: "w8", now: NOW + 500, random: 0.5 };
const stale = { generation: 0, wakeId: "w-of-old" };

const idle = (configuration: SubscriptionConfiguration) => subscriptionOf(configuration, { generation: 6 });
const woken = (configuration: SubscriptionConfiguration) => scanned(idle(configuration), work, "w7", NOW);
const taken = (configuration: SubscriptionConfiguration) =>
  delivered(woken(configuration), refOf(woken(configuration)));
const refused = (configuration: SubscriptionConfiguration) =>
  failed(woken(configuration), refOf(woken(configuration)), NOW, 0.5);
const held = () => claimed(taken(pull), "worker-1", work, "unused", NOW);
/** Ten wakes in a row have ended without progress. The last one reported the records before 5. */
const stopped = () =>
  subscriptionOf(webhook, {
    generation: 10,
    retry: { attempts: 10, idleWakes: 10, since: 0, nextAttemptAt: NOW },
    links: idle(webhook).links.map((link) => ({ ...link, tail: 5 })),
  });
const heldBack = (configuration: SubscriptionConfiguration) =>
  subscriptionOf(configuration, {
    generation: 7,
    retry: { attempts: 3, idleWakes: 0, since: NOW, nextAttemptAt: NOW + 4_000 },
  });

/** Every kind of state that a subscription can have. */
const states = {
  "webhook, idle": idle(webhook),
  "webhook, held back": heldBack(webhook),
  "webhook, stopped": stopped(),
  "webhook, woken": woken(webhook),
  "webhook, failed": refused(webhook),
  "webhook, delivered": taken(webhook),
  "pull, idle": idle(pull),
  "pull, woken": woken(pull),
  "pull, failed": refused(pull),
  "pull, delivered": taken(pull),
  "pull, claimed": held(),
} satisfies Record<string, Subscription>;

type State = keyof typeof states;

const ack = (seq: number) => [{ stream: "events/a", offset: formatOffset(seq) }];
const mine = (state: Subscription) => (state.wake === null ? stale : refOf(state));

/** Everything that can happen to a subscription. */
const events = {
  "a scan, with work": (s) => scanned(s, work, "w8", NOW),
  "a scan, with newer work": (s) => scanned(s, scanOf({ "events/a": 6 }), "w8", NOW),
  "a scan, without work": (s) => scanned(s, noWork, "w8", NOW),
  "some time": (s) => expired(s, NOW + TTL - 1, 0.5),
  "the lease's time": (s) => expired(s, NOW + TTL, 0.5),
  "a delivery": (s) => delivered(s, mine(s)),
  "a late delivery": (s) => delivered(s, stale),
  "done at once": (s) => finished(s, mine(s)),
  "done late": (s) => finished(s, stale),
  "a failure": (s) => failed(s, mine(s), NOW, 0.5),
  "a late failure": (s) => failed(s, stale, NOW, 0.5),
  "a claim": (s) => claimed(s, "worker-2", work, "w8", NOW),
  "a claim, without work": (s) => claimed(s, "worker-2", noWork, "w8", NOW),
  "an ack": (s) => acked(s, mine(s), { acks: ack(3), isDone: false, isAll: false }, work, next),
  "an ack, done": (s) => acked(s, mine(s), { acks: ack(5), isDone: true, isAll: false }, work, next),
  "an ack, done with a part": (s) =>
    acked(s, mine(s), { acks: ack(3), isDone: true, isAll: false }, work, next),
  "an ack, done with all": (s) => acked(s, mine(s), { acks: [], isDone: true, isAll: true }, work, next),
  "a late ack": (s) => acked(s, stale, { acks: ack(5), isDone: true, isAll: false }, work, next),
  "a release": (s) => released(s, mine(s), work, next),
  "a release, without work": (s) => released(s, mine(s), noWork, next),
  "a late release": (s) => released(s, stale, work, next),
} satisfies Record<string, (state: Subscription) => Subscription>;

type Event = keyof typeof events;

/** "=": nothing has changed. */
function told(before: Subscription, event: Event): string {
  const { subscription, refusal } = tried(before, events[event]);
  const { wake, generation, links, retry } = subscription;
  const who = wake?.lease ? ` ${wake.lease.holder ?? "webhook"} for ${wake.lease.until - NOW}` : "";
  const flight =
    wake === null ? "idle" : `${wake.isDelivered ? "delivered" : "woken"} ${generation} ${wake.id}${who}`;
  const again = retry === null ? "" : `, attempt ${retry.attempts + 1} in ${retry.nextAttemptAt - NOW}`;
  const state = subscription === before ? "=" : `${flight}, acked ${links[0]?.acked}${again}`;
  return refusal === null ? state : `${refusal.code} ${state}`;
}

const same = "=";
const fenced = "FENCED =";
const lateEvents = {
  ...{ "a late delivery": same, "done late": same, "a late failure": same },
  ...{ "a late ack": fenced, "a late release": fenced },
};
const withoutWake = {
  ...lateEvents,
  ...{ "some time": same, "the lease's time": same, "a delivery": same, "done at once": same },
  ...{ "a failure": same, "an ack": fenced, "an ack, done": fenced, "an ack, done with a part": fenced },
  "an ack, done with all": fenced,
  ...{ "a release": fenced, "a release, without work": fenced },
};
const inFlight = {
  ...lateEvents,
  ...{ "a scan, with work": same, "a scan, with newer work": same, "a scan, without work": same },
};
const wrongType = "INVALID_REQUEST =";
const notForWebhooks = {
  ...{ "a claim": wrongType, "a claim, without work": wrongType },
  ...{ "a release": wrongType, "a release, without work": wrongType, "a late release": wrongType },
};
const webhookWorks = {
  "an ack": "delivered 7 w7 webhook for 10500, acked 3",
  "an ack, done": "idle, acked 5",
  "an ack, done with a part": "woken 8 w8 webhook for 10500, acked 3",
  "an ack, done with all": "idle, acked 5",
  "done at once": "idle, acked 5",
  ...notForWebhooks,
};
const pullWaits = {
  ...{ "some time": same, "the lease's time": same, "done at once": "idle, acked 5" },
  ...{ "an ack": fenced, "an ack, done": fenced, "an ack, done with a part": fenced },
  "an ack, done with all": fenced,
  ...{ "a release": fenced, "a release, without work": fenced },
  "a claim": "delivered 7 w7 worker-2 for 10000, acked 2",
  "a claim, without work": "idle, acked 2",
};

/** The result of each event in each state; the type ensures that it is complete. */
const table: Record<State, Record<Event, string>> = {
  "webhook, idle": {
    ...withoutWake,
    "a scan, with work": "woken 7 w8 webhook for 10000, acked 2",
    "a scan, with newer work": "woken 7 w8 webhook for 10000, acked 2",
    "a scan, without work": same,
    ...notForWebhooks,
  },
  "webhook, held back": {
    ...withoutWake,
    "a scan, with work": same,
    "a scan, with newer work": same,
    "a scan, without work": same,
    ...notForWebhooks,
  },
  "webhook, stopped": {
    ...withoutWake,
    "a scan, with work": same,
    "a scan, with newer work": "woken 11 w8 webhook for 10000, acked 2, attempt 11 in 0",
    "a scan, without work": "idle, acked 2",
    ...notForWebhooks,
  },
  "webhook, woken": {
    ...inFlight,
    ...webhookWorks,
    "some time": same,
    "the lease's time": "idle, acked 2, attempt 2 in 11000",
    "a delivery": "delivered 7 w7 webhook for 10000, acked 2",
    "a failure": "woken 7 w7 webhook for 11000, acked 2, attempt 2 in 1000",
  },
  "webhook, failed": {
    ...inFlight,
    ...webhookWorks,
    "some time": same,
    "the lease's time": same,
    "a delivery": "delivered 7 w7 webhook for 11000, acked 2",
    "a failure": "woken 7 w7 webhook for 12000, acked 2, attempt 3 in 2000",
  },
  "webhook, delivered": {
    ...inFlight,
    ...webhookWorks,
    "some time": same,
    "the lease's time": "idle, acked 2, attempt 2 in 11000",
    "a delivery": same,
    "a failure": same,
  },
  "pull, idle": {
    ...withoutWake,
    "a scan, with work": "woken 7 w8, acked 2",
    "a scan, with newer work": "woken 7 w8, acked 2",
    "a scan, without work": same,
    "a claim": "delivered 7 w8 worker-2 for 10000, acked 2",
    "a claim, without work": same,
  },
  "pull, woken": {
    ...inFlight,
    ...pullWaits,
    "a delivery": "delivered 7 w7, acked 2",
    "a failure": "woken 7 w7, acked 2, attempt 2 in 1000",
  },
  "pull, failed": {
    ...inFlight,
    ...pullWaits,
    "a delivery": "delivered 7 w7, acked 2",
    "a failure": "woken 7 w7, acked 2, attempt 3 in 2000",
  },
  "pull, delivered": { ...inFlight, ...pullWaits, "a delivery": same, "a failure": same },
  "pull, claimed": {
    ...inFlight,
    "some time": same,
    "the lease's time": "idle, acked 2, attempt 2 in 11000",
    "a delivery": same,
    "a failure": same,
    "done at once": "idle, acked 5",
    "a claim": "ALREADY_CLAIMED =",
    "a claim, without work": "ALREADY_CLAIMED =",
    "an ack": "delivered 7 w7 worker-1 for 10500, acked 3",
    "an ack, done": "idle, acked 5",
    "an ack, done with a part": "woken 8 w8, acked 3",
    "an ack, done with all": "idle, acked 5",
    "a release": "idle, acked 2, attempt 2 in 1500",
    "a release, without work": "idle, acked 2",
  },
};

describe.each(Object.keys(states) as State[])("%s", (name) => {
  it.each(Object.keys(events) as Event[])("%s", (event) => {
    const before = states[name];
    expect(told(before, event)).toBe(table[name][event]);
  });
});

it("a clock that was ahead for a moment holds back no wake, and an ordinary pause does", () => {
  for (const state of Object.values(states)) expect(expired(state, NOW, 0.5)).toBe(state);
  const later = NOW + 8 * 3_600_000;
  const ahead = claimed(idle(pull), "worker-1", work, "w8", later);
  expect(expired(ahead, later, 0.5)).toBe(ahead);
  expect(expired(ahead, NOW, 0.5).wake).toBeNull();
  const paused = failed(woken(webhook), refOf(woken(webhook)), later, 0.5);
  expect(expired(paused, later, 0.5)).toBe(paused);
  expect(expired(paused, NOW, 0.5).wake).toBeNull();
});

describe("a refusal", () => {
  it("of a claim names the holder of the lease and the generation", () => {
    const { refusal } = tried(held(), events["a claim"]);
    expect(refusal).toMatchObject({ members: { current_holder: "worker-1", generation: 7 } });
  });

  it.each([
    ["of a stream that is not linked", "events/z", formatOffset(3)],
    ["beyond the tail", "events/a", formatOffset(6)],
    ["that is the beginning", "events/a", "-1"],
    ["that is the present", "events/a", "now"],
    ["that never came from this server", "events/a", "3"],
  ])("of an ack %s moves no cursor, not even those of its valid offsets", (_, stream, offset) => {
    const acks = [...ack(4), { stream, offset }];
    const progress = { acks, isDone: true, isAll: false };
    const { refusal } = tried(held(), (state) => acked(state, refOf(state), progress, work, next));
    expect(refusal?.code).toBe("INVALID_OFFSET");
  });
});

describe("an ack", () => {
  it("that is older than another moves no cursor back, and counts for the other streams", () => {
    const state = held();
    const acks = [...ack(4), ...ack(3)];
    const subscription = acked(state, refOf(state), { acks, isDone: false, isAll: false }, work, next);
    expect(subscription.links[0]?.acked).toBe(4);
    const older = { acks: ack(1), isDone: false, isAll: false };
    expect(acked(subscription, refOf(subscription), older, work, next)).toMatchObject({
      links: [{ acked: 4 }],
    });
  });

  it("of the same offset again is accepted", () => {
    const state = acked(held(), refOf(held()), { acks: ack(4), isDone: false, isAll: false }, work, next);
    const again = acked(state, refOf(state), { acks: ack(4), isDone: true, isAll: false }, work, next);
    expect(again.links[0]?.acked).toBe(4);
  });

  it("within a record, where events of text have ended, acknowledges all records before it", () => {
    const acks = [{ stream: "events/a", offset: formatOffset(3, 1) }];
    const subscription = acked(held(), refOf(held()), { acks, isDone: false, isAll: false }, work, next);
    expect(subscription.links[0]?.acked).toBe(3);
  });

  it("of a stream that no longer exists changes nothing", () => {
    const state = held();
    const subscription = acked(
      state,
      refOf(state),
      { acks: ack(5), isDone: true, isAll: false },
      scanOf({}),
      next,
    );
    expect(subscription).toMatchObject({ wake: null, links: [{ acked: 2 }] });
  });

  it("without offsets is a heartbeat", () => {
    const state = held();
    const subscription = acked(state, refOf(state), { acks: [], isDone: false, isAll: false }, scanOf({}), {
      ...next,
      now: NOW + 700,
    });
    expect(subscription.wake?.lease).toEqual({ holder: "worker-1", until: NOW + 700 + TTL });
    expect(subscription.links).toEqual(state.links);
  });
});
