import { expect, it } from "vitest";
import { delaysOf } from "../../src/dispatcher/registry.ts";
import { pull, subscriptionOf } from "./fixture.ts";

const idle = subscriptionOf(pull);

it("of many subscriptions are counted, and the ten longest are named", () => {
  const retry = { attempts: 1, idleWakes: 0, nextAttemptAt: 9 };
  const failing = Array.from({ length: 30 }, (_, at) => ({
    ...idle,
    id: `s${at}`,
    retry: { ...retry, since: 100 - at, idleWakes: at === 7 ? 10 : 0 },
  }));
  const longest = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`s${29 - at}`, 71 + at]));
  expect(delaysOf([idle, ...failing])).toEqual({
    waiting: { count: 0, longest: {} },
    failing: { count: 30, longest },
    stopped: { count: 1, longest: { s7: 93 } },
  });
});
