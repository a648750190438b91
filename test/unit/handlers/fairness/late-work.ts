/** Work that has missed its time: timers in the past, and runs that have outlived their leader. */
import { expect } from "vitest";
import type { Random } from "../../../simulation/world/random.ts";
import { appending, HandlerApp, minuteMs } from "../../../support/handlers/leader/handler-app.ts";
import { doing } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";

/** Each record lists deadlines. The handler is so far behind that most of them have passed. */
export async function checkLateTimers(random: Random): Promise<void> {
  const app = new HandlerApp({ nodes: 1 });
  await app.deploy(
    {},
    ({ json }, { log, emit }) => {
      for (const at of Array.isArray(json) ? json : [])
        emit(log, { json: at }, random.chance(0.5) ? { at } : { delay: at - app.now });
    },
    null,
  );
  const deadline = () => app.now + 1_000 * random.between(1, 70);
  // One job takes all of these records.
  const records = range(0, random.between(2, 8)).map(() => range(0, random.between(1, 4)).map(deadline));
  app.operate({ kind: "pause", at: app.now });
  app.append("in/a", ...records);
  await app.pass(minuteMs);
  app.operate({ kind: "resume", at: app.now });
  await app.untilIdle();
  expect(app.read("in/a").slice(records.length)).toEqual(records.flat().sort((a, b) => a - b));
}

export async function checkLeaderMove(random: Random): Promise<void> {
  const app = new HandlerApp();
  const signals: AbortSignal[] = [];
  const logs = range(0, random.between(1, 8));
  await app.deploy({ timeout: "2m", maxRetries: 0 }, (_, { signal }) => {
    signals.push(signal);
    return app.io(signals.length <= logs.length ? minuteMs : 100);
  });
  for (const nth of logs) app.append(`in/${nth}`, nth);
  // After a few seconds, the shard waits in its sleep.
  await app.pass(random.pick([500, 5_000, 33_000]));
  const areAborted = () => signals.slice(0, logs.length).map(({ aborted }) => aborted);
  expect(areAborted()).toEqual(logs.map(() => false));

  if (random.chance(0.5)) app.cluster.makeLeader(2);
  else {
    app.down.add("main/1");
    app.cluster.send(2, doing(appending("other", [0])));
    await app.until(() => app.cluster.leader() !== 1);
    app.down.clear();
  }
  await app.until(() => app.cluster.node(1).status()?.role !== "leader");
  await app.pass(100);
  expect(areAborted()).toEqual(logs.map(() => true));
  await app.untilIdle(2 * minuteMs);
  expect([app.read().toSorted(), app.letters()]).toEqual([logs, []]);
}
