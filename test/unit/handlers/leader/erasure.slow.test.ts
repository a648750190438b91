import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { holdCommand } from "../../../../src/backup/hold.ts";
import { runErasure } from "../../../../src/client/erasure.ts";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { BACKUPS_LOG, LOG_NAME_LENGTH_MAX } from "../../../../src/log/limits.ts";
import { createCommand } from "../../../../src/log/state.ts";
import type { EraseRequest, ErasurePosition } from "../../../../src/protocol/transport/erasure.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { backedUp, connectionTo } from "../../../support/backup/files.ts";
import { appending, HandlerApp, minuteMs, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { fileOf } from "../../../support/handlers/leader/restoring.ts";
import { rowsContaining, storedKeys } from "../../../support/node/database/stored.ts";
import { doing, newNodes, stepOf } from "../../../support/node/splitting.ts";
import { range } from "../../../support/range.ts";
import { newIsolate } from "../../../support/routing/running-nodes.ts";

const SECRET = "anna@example.com";
const anna = nameIn("main", "in/anna/");
const farAnna = nameIn("main~8", "in/anna/");
const bob = nameIn("main", "in/bob/");
const farBob = nameIn("main~8", "in/bob/");

/** A record `[target, value, delay?]` emits. `{ keep }` becomes the state, and `{ fail }` an error. */
function deploy(app: HandlerApp, onFailure?: "stop"): Promise<HandlerApp> {
  const options = {
    logs: "in/**",
    maxRetries: 0,
    state: {},
    allowLoops: true,
    ...(onFailure && { onFailure }),
  };
  return app.deploy(
    options as object,
    ({ json }, context) => {
      const { keep, fail } = Object(json);
      if (fail) throw new Error(fail);
      if (keep) Object.assign(context.state as object, { keep });
      if (Array.isArray(json))
        context.emit(json[0], { json: json[1] ?? SECRET }, json[2] && { delay: json[2] });
    },
    null,
  );
}

function erase(app: HandlerApp, name = "in/anna/", between = () => {}) {
  const all = { logs: 0, keptOutputs: 0, requests: [] as EraseRequest[] };
  for (const pass of ["logs", "copies"] as const) {
    let position: ErasurePosition | null = { pass, after: "", nonce: null };
    while (position !== null) {
      const request: EraseRequest = { kind: "erase", name, isPrefix: name.endsWith("/"), position };
      const answer = app.ask(request);
      if (answer.kind !== "erase") throw new Error(JSON.stringify(answer));
      all.logs += answer.logs;
      all.keptOutputs += answer.keptOutputs;
      all.requests.push(request);
      position = answer.next;
      between();
    }
  }
  return all;
}

/** How many rows of all nodes contain the secret. */
function copies(app: HandlerApp): number {
  return app.cluster.machines.reduce((sum, { database }) => sum + rowsContaining(database, SECRET), 0);
}

it.each(["declared", "removed"])(
  "no node keeps a copy of a deleted log, if its handler is %s",
  async (is) => {
    const app = await deploy(new HandlerApp());
    app.append(anna, { keep: SECRET }, { fail: SECRET }, [anna, null, "7d"]);
    app.append(bob, { fail: "bob" }, [anna, null, "7d"], [bob, 1, "7d"]);
    await app.pass(2_000);
    app.do({ kind: "delete", name: anna });
    app.append(bob, [anna]);
    await app.pass(15_000);
    if (is === "removed") await app.deployAll([]);
    expect(copies(app)).toBeGreaterThanOrEqual(3);
    expect(app.status()).toMatchObject({ openLetters: 3, timers: 3 });
    erase(app);
    await app.pass(11_000);
    expect([copies(app), app.status()]).toMatchObject([0, { openLetters: 1, timers: 1 }]);
  },
);

it("erases the state and the error of a stopped log on a full shard, and spares a similar name", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1, options: { storageBytesMax: 1_000_000 } }), "stop");
  app.append(anna, { keep: SECRET }, { fail: SECRET });
  app.append(`${anna}0`, 1);
  await app.untilAsleep();
  const answers = range(0, 40).map(() => app.ask(doing(appending("filler", ["x".repeat(20_000)]))));
  expect([answers.at(-1), app.status()]).toMatchObject([{ reason: "storage-full" }, { stoppedLogs: 1 }]);
  expect(erase(app, anna).logs).toBe(1);
  await app.pass(11_000);
  expect([copies(app), app.status()?.stoppedLogs, app.read(`${anna}0`)]).toEqual([0, 0, [1]]);
});

it.each([100, minuteMs])(
  "after %d ms, drops outputs to erased logs and keeps those to others",
  async (ms) => {
    const app = await deploy(new HandlerApp());
    app.split();
    app.do(createCommand(bob, { closed: true }));
    await app.untilIdle();
    for (const node of newNodes) app.down.add(node);
    app.append(anna, [farBob, 1], [farBob, 2, "2m"], [bob, 3], [farAnna]);
    app.append(nameIn("main", "in/carl/"), [farAnna], [farBob, 4]);
    await app.pass(ms);
    expect(erase(app)).toMatchObject({ logs: 1, keptOutputs: 3 });
    await app.pass(11_000);
    expect(copies(app)).toBe(0);
    app.down.clear();
    await app.untilIdle(5 * minuteMs);
    expect([app.read(farBob).toSorted(), app.read(farAnna)]).toEqual([[1, 2, 4], []]);
    expect(app.letters()).toMatchObject([{ output: { log: bob } }]);
  },
);

it("takes bounded steps, and continues after a restart", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1 }));
  const commands = range(0, 210).map((at) => appending(`in/anna/${at}`, [{ fail: SECRET }]));
  app.ask({ kind: "commands", commands });
  await app.untilIdle();
  expect(app.status()?.openLetters).toBe(210);
  const ends = [app.entries];
  const { logs } = erase(app, "in/anna/", () => ends.push(app.entries) % 2 === 1 && app.restart());
  expect(Math.max(...ends.map((end, at) => end - (ends[at - 1] ?? end)))).toBeLessThan(210);
  await app.untilIdle();
  expect([logs, copies(app)]).toEqual([210, 0]);
});

it("takes no more steps for one log if many others have timers and dead letters", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1 }));
  const { length: steps } = erase(app, anna).requests;
  const others = range(0, 250).map((at) => `${anna}${at}`);
  const commands = others.map((log) => appending(log, [[`${log}0`, 1, "7d"], { fail: "other" }]));
  app.ask({ kind: "commands", commands });
  for (const log of [anna, bob]) app.append(log, [anna, null, "7d"]);
  await app.until(() => app.status()?.timers === 252 && app.status()?.openLetters === 250);
  expect(erase(app, anna).requests).toHaveLength(steps);
  expect(app.status()).toMatchObject({ timers: 250, openLetters: 250 });
});

it("finds a timer between two logs whose names make the longest keys", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1 }));
  const longest = (name: string): string => name.padEnd(LOG_NAME_LENGTH_MAX, "~");
  app.append(longest(bob), [longest(anna), null, "7d"]);
  await app.pass(2_000);
  expect(app.status()?.timers).toBe(1);
  erase(app);
  expect(app.status()?.timers).toBe(0);
});

it("finds more outputs to a log than fit in a step, and leaves none in the index", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1 }));
  const indexed = () => storedKeys(app.cluster.machine(1).database, mapKeys.waitingOutputs().all.from);
  app.append(bob, ["out", 1, "1m"], ...range(0, 450).map((at) => [anna, null, 5 * minuteMs + at]));
  await app.until(() => app.status()?.timers === 451);
  expect(indexed()).toHaveLength(451);
  erase(app, anna);
  await app.untilIdle(2 * minuteMs);
  expect([copies(app), app.read(), indexed()]).toEqual([0, [1], []]);
});

it("a backup that begins right after an erasure has no copy", async () => {
  const app = await deploy(new HandlerApp());
  const hasCopy = async () => Buffer.concat(await fileOf(app)).includes(SECRET);
  app.append(anna, { keep: SECRET }, { fail: SECRET }, [anna, null, "7d"]);
  app.append(bob, [anna, null, "7d"]);
  await app.pass(2_000);
  expect(await hasCopy()).toBe(true);
  erase(app);
  // The first backup's pin still keeps the entries in the log.
  expect([await hasCopy(), copies(app) > 0]).toEqual([false, true]);
});

it("a late step erases nothing of a customer who has come back", async () => {
  const app = await deploy(new HandlerApp({ nodes: 1 }));
  const { requests } = erase(app);
  app.append(anna, { fail: "new" });
  await app.untilIdle();
  for (const request of requests) app.ask(request);
  expect([app.read(anna).length, app.letters().length]).toEqual([1, 1]);
});

describe("with several shards", () => {
  const eraseAll = (nodes: ScriptedNodes) =>
    runErasure(connectionTo(newIsolate(nodes)), { prefix: "in/anna/" });

  /** The outputs of `main` stay in flight until the test calls their entry in `sends`. */
  async function withSlowLink() {
    const app = await deploy(new HandlerApp());
    app.split();
    await app.untilIdle();
    const { handlers } = app.cluster.machine("main/1");
    const { append } = handlers;
    const sends: (() => void)[] = [];
    handlers.append = (...args) => void sends.push(() => append(...args));
    const deliver = async (): Promise<void> => {
      handlers.append = append;
      for (const send of sends) send();
      await app.pass(15_000);
    };
    return { app, nodes: new ScriptedNodes(app.cluster), sends, deliver };
  }

  it.each([
    ["an output", []],
    ["a timer", [100]],
  ])("%s in flight creates no erased log, and still reaches any other", async (_, delay) => {
    const { app, nodes, sends, deliver } = await withSlowLink();
    app.append(bob, [farAnna, null, ...delay], [farBob, 1, ...delay]);
    await app.until(() => sends.length === 2);
    await eraseAll(nodes);
    await deliver();
    expect([copies(app), app.read(farBob)]).toEqual([0, [1]]);
    app.append(bob, [farAnna, 2, ...delay]);
    await app.pass(2_000);
    expect(app.read(farAnna)).toEqual([2]);
  });

  it("an erased output in flight does not follow a newer one, even if its source has begun again", async () => {
    const { app, sends } = await withSlowLink();
    app.append(bob, [farAnna, 1]);
    await app.until(() => sends.length === 1);
    app.do({ kind: "delete", name: bob });
    app.do(createCommand(bob));
    // The erasure has cleared this shard, but the other one has no fence yet.
    erase(app);
    app.append(bob, [farAnna, 2]);
    await app.until(() => sends.length === 2);
    for (const send of sends.toReversed()) {
      send();
      await app.pass(1_000);
    }
    expect(app.read(farAnna)).toEqual([2]);
  });

  it("an output that waits for the relay is not sent", async () => {
    const { app, nodes, sends, deliver } = await withSlowLink();
    for (const at of range(0, 33)) app.append(nameIn("main", `in/${at}/`), [farAnna]);
    await app.until(() => sends.length === 32);
    await app.pass(200);
    await eraseAll(nodes);
    await deliver();
    expect(copies(app)).toBe(0);
  });

  it.each(range(1, 7))("an output that arrives before step %d leaves no dead letter", async (step) => {
    const { app, nodes, sends } = await withSlowLink();
    app.append(nameIn("main", "in/anna/source"), [farAnna, { fail: SECRET }]);
    await app.until(() => sends.length === 1);
    let steps = 0;
    nodes.events.push({
      when: "before",
      matches: ({ kind }, shard) => kind === "erase" && shard === "main~8" && ++steps === step,
      happen: () => {
        sends[0]?.();
        return app.pass(200);
      },
    });
    await eraseAll(nodes);
    await app.pass(15_000);
    expect([nodes.events, copies(app)]).toEqual([[], 0]);
  });

  it("a timer stays while a backup holds its shard", async () => {
    const { app, nodes } = await withSlowLink();
    app.append(bob, [farAnna, null, "7d"]);
    await app.pass(1_000);
    for (const command of [createCommand(BACKUPS_LOG), holdCommand(app.now, 20_000)]) app.ask(doing(command));
    const timers: unknown[] = [];
    app.cluster.world.after(19_000, () => timers.push(app.status()?.timers));
    await eraseAll(nodes);
    expect([...timers, app.status()?.timers]).toEqual([1, 0]);
    expect(nodes.asked.length).toBeLessThan(60);
  });

  it("neither a new backup nor any row has a copy", async () => {
    const app = await deploy(new HandlerApp());
    app.split();
    for (const log of [anna, farAnna]) app.append(log, { keep: SECRET }, { fail: SECRET });
    for (const log of [bob, farBob]) app.append(log, [anna, null, "7d"], [farAnna, null, "7d"]);
    await app.pass(2_000);
    const nodes = new ScriptedNodes(app.cluster);
    const isInBackup = async () => readFileSync(await backedUp(newIsolate(nodes))).includes(SECRET);
    expect(await isInBackup()).toBe(true);
    await eraseAll(nodes);
    expect(await isInBackup()).toBe(false);
    await app.pass(minuteMs + 11_000);
    expect(copies(app)).toBe(0);
  });

  it("a backup lacks an erased log that a split has yet to clear from its old shard", async () => {
    const app = await deploy(new HandlerApp());
    app.append(farAnna, { keep: SECRET }, { fail: SECRET });
    await app.pass(2_000);
    app.ask({ kind: "split" });
    app.cluster.until(() => stepOf(app.cluster) === "bootstrapping");
    app.down.add("main~8/3");
    await app.pass(2_000);
    const nodes = new ScriptedNodes(app.cluster);
    await eraseAll(nodes);
    const file = readFileSync(await backedUp(newIsolate(nodes)));
    expect([stepOf(app.cluster), file.includes(SECRET)]).toEqual(["bootstrapping", false]);
  });

  it.each(range(1, 6))("a split before step %d leaves no copy in either shard", async (step) => {
    const app = await deploy(new HandlerApp());
    for (const log of [anna, farAnna]) app.append(log, { keep: SECRET }, { fail: SECRET });
    for (const log of [bob, farBob])
      app.append(log, [anna, null, "7d"], [farAnna, null, "7d"], [log, 1, "7d"]);
    await app.pass(2_000);
    const nodes = new ScriptedNodes(app.cluster);
    let steps = 0;
    nodes.events.push({
      when: "before",
      matches: ({ kind }) => kind === "erase" && ++steps === step,
      happen: () => {
        app.ask({ kind: "split" });
        app.cluster.until(() => stepOf(app.cluster) === "bootstrapping");
      },
    });
    await eraseAll(nodes);
    await app.pass(30_000);
    expect([copies(app), app.status()?.timers, app.status("main~8")?.timers]).toEqual([0, 1, 1]);
  });
});

it("an erasure that stops halfway leaves a new log of that name its repeating timer", async () => {
  const app = new HandlerApp({ nodes: 1 });
  const ticks: unknown[] = [];
  await app.deploy({ state: {} }, ({ scheduledAt }, { setTimer }) => {
    if (scheduledAt) ticks.push(scheduledAt);
    else setTimer("renew", { json: "tick" }, { every: "1h" });
  });
  app.append("in/a", "start");
  await app.untilAsleep();

  const step = (pass: ErasurePosition["pass"], nonce: number | null) => {
    const answer = app.ask({
      kind: "erase",
      name: "in/",
      isPrefix: true,
      position: { pass, after: "", nonce },
    });
    return (answer.kind === "erase" && answer.next?.nonce) || null;
  };
  step("logs", step("logs", null));
  app.ask({ kind: "command", command: createCommand("in/a") });
  app.append("in/a", "start");
  await app.untilAsleep();
  expect(app.status()?.timers).toBe(2);

  step("copies", step("copies", null));
  expect(app.status()?.timers).toBe(1);
  await app.pass(2.5 * 3_600_000);
  expect(ticks).toHaveLength(2);
});
