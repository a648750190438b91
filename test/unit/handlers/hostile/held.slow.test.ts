/** A hostile user who takes what is limited and keeps it, beside 100 others (decision 75). */
import { expect, test } from "vitest";
import { range } from "../../../support/range.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { visitAll } from "./neighbours.ts";
import { followState, getting, HOSTILE, lots, openSite, pathOf, User } from "./site.ts";

const timeout = 300_000;

/** These take long. `unread.test.ts` and `permit-pool.test.ts` show the same with smaller limits. */
const atNight = test.runIf(searchSize({ usual: false, nightly: true }));

atNight("only the user who opens 10,000 sockets is refused", { timeout }, async () => {
  const site = await openSite();
  site.narrow();
  const isolate = site.newIsolate();
  let sockets = 0;
  for (; await new User(isolate, HOSTILE).connect(); sockets += 1) await site.sleep(10);
  await visitAll(site, isolate);
  expect(sockets).toBe(5_000);
  expect(await site.refusedUsers()).toEqual([HOSTILE]);
});

atNight("only the user who asks for 20,000 readers is refused", { timeout }, async () => {
  const site = await openSite();
  site.narrow();
  const isolate = site.newIsolate();
  let readers = 0;
  for (let sockets = 0; sockets < 182; sockets += 1) {
    const socket = await new User(isolate, HOSTILE).connect();
    socket?.pipeTo((frame) => {
      if (String(frame).includes("following-state")) readers += 1;
    });
    for (const reader of range(0, 110)) socket?.send(JSON.stringify(followState(reader, "lots/none")));
    // At this pace, the quota of time does not stop the user first.
    await site.sleep(600);
  }
  await visitAll(site, isolate);
  expect(readers).toBe(10_000);
  expect(await site.refusedUsers()).toEqual([HOSTILE]);
});

test("only the user who leaves 500 event streams of a large state unread is refused", {
  timeout,
}, async () => {
  const site = await openSite();
  const isolate = site.newIsolate();
  for (let streams = 0; streams < 500; streams += 1) {
    await new User(isolate, HOSTILE).send(getting(`${pathOf(lots.large)}/state`, "text/event-stream"));
    await site.sleep(20);
  }
  await visitAll(site, isolate);
  expect(await site.refusedUsers()).toEqual([HOSTILE]);
});
