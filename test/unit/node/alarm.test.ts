import { describe, expect, it } from "vitest";
import { Alarm } from "../../../src/isolate/timers.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { create, once, options } from "../../support/node/leader.ts";

const lostAfterMs = 2_000;

/** An alarm, and all that it was ever set to. */
function setUp(loaded: number | null = null) {
  const set: number[] = [];
  const alarm = new Alarm((at) => set.push(at), lostAfterMs);
  alarm.loaded(loaded);
  return { alarm, set };
}

describe("an alarm", () => {
  it("is set where there is none, to a whole millisecond, and not in the past", () => {
    const { alarm, set } = setUp();
    alarm.ensure(100.2, 50);
    alarm.fired();
    alarm.ensure(100, 150.5);
    expect(set).toEqual([101, 151]);
  });

  it.each([
    { loaded: 300, scheduledAt: null },
    { loaded: null, scheduledAt: 300 },
  ])("is never set to the running alarm's time: %o", ({ loaded, scheduledAt }) => {
    const { alarm, set } = setUp(loaded);
    alarm.fired(scheduledAt);
    alarm.ensure(299.5, 280);
    alarm.ensure(0, 300);
    expect(set).toEqual([301]);
  });

  it("proves nothing about the time, so an earlier one can follow it", () => {
    const { alarm, set } = setUp(9_000);
    alarm.fired(9_000);
    alarm.ensure(300, 100);
    expect(set).toEqual([300]);
  });

  it("is moved earlier, and never later", () => {
    const { alarm, set } = setUp();
    for (const at of [300, 500, 200, 200, 250]) alarm.ensure(at, 100);
    expect(set).toEqual([300, 200]);
  });

  it("is set once for a deadline that has passed, however many requests notice that", () => {
    const { alarm, set } = setUp();
    for (const now of [150, 150, 151]) alarm.ensure(100, now);
    expect(set).toEqual([150]);
  });

  it("that an earlier instance has set is not set again", () => {
    const { alarm, set } = setUp(300);
    alarm.ensure(300, 100);
    expect(set).toEqual([]);
  });

  it("that is late is waited for, and set again once it must be lost", () => {
    const { alarm, set } = setUp(300);
    alarm.ensure(9_000, 300 + lostAfterMs);
    expect(set).toEqual([]);
    alarm.ensure(9_000, 301 + lostAfterMs);
    expect(set).toEqual([9_000]);
  });
});

describe("while no alarm fires", () => {
  const appended = [{ outcome: { kind: "appended" } }];

  function ledByOne(): ScriptedCluster {
    const cluster = new ScriptedCluster({ manual: true });
    cluster.elect(1);
    cluster.ask(1, create);
    return cluster;
  }

  function appendAt(cluster: ScriptedCluster, id: number) {
    const answers = cluster.send(id, once);
    cluster.deliver();
    return answers;
  }

  it("a request starts the election that is due, and not sooner", () => {
    const cluster = ledByOne();
    cluster.isolate(1);
    appendAt(cluster, 2);
    expect(cluster.node(2).status()).toMatchObject({ role: "follower", leader: 1 });
    cluster.pass(2 * options.electionTimeoutMs);
    expect(appendAt(cluster, 2)).toMatchObject([{ reason: "not-leader" }]);
    expect(cluster.leader()).toBe(2);
    expect(appendAt(cluster, 2)).toMatchObject(appended);
  });

  it("a request ends a transfer that did not succeed", () => {
    const cluster = ledByOne();
    cluster.stop(2);
    cluster.send(1, { kind: "transfer", to: 2 });
    cluster.pass(options.electionTimeoutMs - 1);
    expect(appendAt(cluster, 1)).toMatchObject([{ kind: "failure" }]);
    cluster.pass(1);
    expect(appendAt(cluster, 1)).toMatchObject(appended);
  });

  it("a leader still leads after such a transfer, although it has sent no heartbeat", () => {
    const cluster = ledByOne();
    cluster.stop(2);
    cluster.send(1, { kind: "transfer", to: 2 });
    cluster.pass(60_000);
    expect(appendAt(cluster, 1)).toMatchObject(appended);
  });

  it("a leader that has sent no heartbeat still serves", () => {
    const cluster = ledByOne();
    cluster.pass(60_000);
    expect(appendAt(cluster, 1)).toMatchObject(appended);
  });
});
