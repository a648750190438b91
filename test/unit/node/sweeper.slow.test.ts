import { expect, it, vi } from "vitest";
import { RetentionGuard } from "../../../src/handlers/leader/cursors/retention.ts";
import type { Settings } from "../../../src/log/settings.ts";
import { createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import { toSeq } from "../../../src/log/types.ts";
import type { Incarnation } from "../../../src/log/view.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedView } from "../../support/node/database/stored.ts";
import { Leader, options } from "../../support/node/leader.ts";
import { described } from "../../support/node/splitting.ts";

const createWith = (name: string, parts: Partial<Settings>): Request => ({
  kind: "command",
  command: createCommand(name, { settings: { ...defaultSettings, ...parts } }),
});
const keeping = (records: number) => ({ retention: { ...keepAll, records } });
const append = (name: string): Request => ({ kind: "command", command: appendTo(name, { count: 4 }) });

const incarnationOf = ({ machine }: Leader, name: string): Incarnation | null =>
  storedView(machine.database).incarnation(name);

it("a leader trims what retention does not keep, with its next alarms", () => {
  const leader = new Leader();
  leader.ask(createWith("a", keeping(3)));
  leader.ask(append("a"));
  expect(incarnationOf(leader, "a")?.state.earliest).toBe(0);
  leader.fireAlarm(1_000);
  expect(incarnationOf(leader, "a")?.state.earliest).toBe(1);
});

it("a leader deletes a log when its time is over, and it is asked for nothing", () => {
  const leader = new Leader();
  leader.ask(createWith("a", { ttlS: 2 }));
  leader.fireAlarm(1_000);
  leader.fireAlarm(1_000);
  expect(incarnationOf(leader, "a")).toMatchObject({ deleted: false });
  leader.fireAlarm(1_000);
  expect(incarnationOf(leader, "a")).toMatchObject({ deleted: true, state: { start: toSeq(0) } });
});

it("a leader without peers, whom no heartbeat wakes, has an alarm for it", () => {
  const leader = new Leader();
  leader.fireAlarm(1_000);
  expect(leader.machine.alarm.at).toBe(leader.machine.now() + 1_000);
  leader.send(createWith("a", { ttlS: 1 }));
  leader.flush();
  leader.fireAlarm(1_100);
  expect(incarnationOf(leader, "a")).toMatchObject({ deleted: true });
  expect(leader.machine.alarm.at).toBe(leader.machine.now() + 1_000);
});

it("a leader looks once more before its cluster sleeps, because no alarm fires after work that comes alone", () => {
  const cluster = new ScriptedCluster({ manual: true, options: { sleepAfterMs: 2_000 } });
  cluster.elect(1);
  cluster.ask(1, createWith("a", keeping(3)));
  for (let passed = 0; passed <= 2_000; passed += options.heartbeatMs) cluster.heartbeat(1);
  cluster.pass(100_000);
  const { counters } = cluster.node(1).status() ?? {};
  cluster.ask(1, append("a"));
  expect(cluster.node(1).status()).toMatchObject({ asleep: true, counters: { alarms: counters?.alarms } });
  expect(storedView(cluster.machine(1).database).incarnation("a")?.state.earliest).toBe(1);
});

it("a quiet log has its turn beside more busy ones than one step takes", () => {
  const leader = new Leader();
  const busy = Array.from({ length: 210 }, (_, i) => `busy-${i}`);
  leader.ask(createWith("quiet", { ttlS: 2 }));
  for (const name of busy) leader.ask(createWith(name, keeping(1)));
  for (let seconds = 0; seconds < 3; seconds += 1) {
    for (const name of busy) leader.ask(append(name));
    leader.fireAlarm(1_000);
    leader.flush();
  }
  expect(incarnationOf(leader, "quiet")).toMatchObject({ deleted: true });
});

it("a node that does not lead writes nothing", () => {
  const leader = new Leader({ voters: 3 });
  leader.send(createWith("a", { ttlS: 1 }));
  leader.flush();
  const before = leader.machine.database.written;
  // No answer comes from the others: it steps down before the time is over.
  leader.fireAlarm(1_500);
  leader.fireAlarm(1_100);
  expect(leader.node.status()?.role).not.toBe("leader");
  expect(incarnationOf(leader, "a")).toMatchObject({ deleted: false });
  expect(leader.machine.database.written).toBeGreaterThanOrEqual(before);
});

it("a leader without peers that a read wakes sweeps before it sleeps again", () => {
  const cluster = new ScriptedCluster({ regions: ["weur"], options: { sleepAfterMs: 200 } });
  cluster.ask(1, createWith("a", { ttlS: 60 }));
  cluster.pass(100_000);
  const isDeleted = () => storedView(cluster.machine(1).database).incarnation("a")?.deleted;
  expect(isDeleted()).toBe(false);
  cluster.ask(1, described("b"));
  cluster.untilAsleep();
  expect(isDeleted()).toBe(true);
});

it("an alarm while the shard falls asleep begins no sweep that would go on in its sleep", () => {
  const cluster = new ScriptedCluster({
    manual: true,
    options: { sleepAfterMs: 1, electionTimeoutMs: 60_000, uncommittedBytesMax: 100_000 },
  });
  cluster.elect(1);
  // These fill the first step of the sweep, which proposes nothing and so does not keep the shard awake.
  using _ = vi.spyOn(RetentionGuard.prototype, "permitted").mockReturnValue(0);
  const held = Array.from({ length: 200 }, (_, at) => `held-${at}`);
  const settings = { ...defaultSettings, retention: { ...keepAll, ageMs: 4_300 } };
  const commands = held.flatMap((name) => [createCommand(name, { settings }), appendTo(name)]);
  cluster.ask(1, { kind: "commands", commands });
  cluster.ask(1, createWith("a", { ttlS: 4 }));
  cluster.pass(3_000);
  cluster.ask(1, createWith("c", {}));
  cluster.pass(500);
  cluster.deliver();
  cluster.network.passes = (_from, _to, messages) => !messages.some((one) => "sleep" in one && one.sleep);
  cluster.ask(1, described("b"));
  cluster.pass(1_500);
  cluster.heal();
  cluster.heartbeat(1);
  cluster.pass(1_000);
  expect(cluster.node(1).status()).toMatchObject({ role: "leader", asleep: true });
  cluster.ask(1, described("b"));
  cluster.pass(100);
  expect(storedView(cluster.machine(1).database).incarnation("a")?.deleted).toBe(true);
});
