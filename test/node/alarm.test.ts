import { describe, expect, it } from "vitest";
import { Alarm } from "../../src/protocol/platform/alarm.ts";
import { create, options } from "./leader.ts";
import { once, Trio } from "./trio.ts";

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

  it("is moved earlier, and never later", () => {
    const { alarm, set } = setUp();
    for (const at of [300, 500, 200, 200, 250]) alarm.ensure(at, 100);
    expect(set).toEqual([300, 200]);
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

  function ledByOne(): Trio {
    const trio = new Trio();
    trio.elect(1);
    trio.ask(1, create);
    trio.run();
    return trio;
  }

  function appendAt(trio: Trio, id: number) {
    const answers = trio.ask(id, once);
    trio.run();
    return answers;
  }

  it("a request starts the election that is due, and not sooner", () => {
    const trio = ledByOne();
    trio.kill(1);
    appendAt(trio, 2);
    expect(trio.node(2).status()).toMatchObject({ role: "follower", leader: 1 });
    trio.pass(2 * options.electionTimeoutMs);
    expect(appendAt(trio, 2)).toMatchObject([{ reason: "not-leader" }]);
    expect(trio.leader).toBe(2);
    expect(appendAt(trio, 2)).toMatchObject(appended);
  });

  it("a request ends a transfer that did not succeed", () => {
    const trio = ledByOne();
    trio.kill(2);
    trio.ask(1, { kind: "transfer", to: 2 });
    trio.pass(options.electionTimeoutMs - 1);
    expect(appendAt(trio, 1)).toMatchObject([{ kind: "failure" }]);
    trio.pass(1);
    expect(appendAt(trio, 1)).toMatchObject(appended);
  });

  it("a leader still leads after such a transfer, although it has sent no heartbeat", () => {
    const trio = ledByOne();
    trio.kill(2);
    trio.ask(1, { kind: "transfer", to: 2 });
    trio.pass(60_000);
    expect(appendAt(trio, 1)).toMatchObject(appended);
  });

  it("a leader that has sent no heartbeat still serves", () => {
    const trio = ledByOne();
    trio.pass(60_000);
    expect(appendAt(trio, 1)).toMatchObject(appended);
  });
});
