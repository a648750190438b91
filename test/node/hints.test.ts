import { describe, expect, it } from "vitest";
import { SUBSCRIPTIONS_LOG } from "../../src/core/log/limits.ts";
import { noLimits } from "../../src/core/log/metadata.ts";
import { createCommand, keepAll, plainSettings } from "../../src/core/log/state.ts";
import type { Command } from "../../src/core/log/types.ts";
import { Node } from "../../src/node/node.ts";
import type { Answer, RequestHeader } from "../../src/protocol/transport/requests.ts";
import { Leader, options } from "./leader.ts";
import { appendTo, everything } from "./storage/fixture.ts";

const drowsy = { ...options, sleepAfterMs: 500 };
const names = Array.from({ length: 120 }, (_, at) => `log-${at}`);
const limited = { tenant: "log-", limits: { ...noLimits, logs: 2 } };

/** A node that leads alone, and sleeps after these commands. `wake` gives one more to a new instance of its object. */
function asleepAfter(commands: readonly Command[]) {
  const leader = new Leader([1], null, drowsy);
  const { host } = leader;
  const hear = (isHeard = true): void => {
    for (let told = host.told.shift(); told !== undefined; told = host.told.shift()) told.heard(isHeard);
  };
  for (const command of commands) leader.run({ kind: "command", command });
  hear();
  leader.fireAlarm(1_000);
  const wake = (command: Command, header: RequestHeader = {}): Answer | undefined => {
    host.forget();
    host.pass(60_000);
    const node = new Node(host, drowsy);
    expect(node.status()?.asleep).toBe(true);
    const answers: Answer[] = [];
    node.request({ kind: "command", command, ...header }, 1_000, false, (answer) => answers.push(answer));
    host.flush();
    return answers[0];
  };
  return {
    leader,
    host,
    hear,
    wake,
    incarnationOf: (name: string) => host.storage.view(everything).incarnation(name),
  };
}

describe("a leader that loses its memory in each sleep", () => {
  it("sweeps every log in the end", () => {
    const settings = { ...plainSettings, retention: { ...keepAll, ageMs: 30_000 } };
    const logs = names.map((name) => createCommand(name, { settings }));
    const { wake, incarnationOf } = asleepAfter([...logs, appendTo("log-119"), createCommand("a")]);
    for (let wakes = 0; wakes < 16; wakes += 1) wake(appendTo("a"));
    expect(incarnationOf("log-119")?.state.earliest).toBe(1);
  });

  it("reports all logs when new code has a handler, and then only that handler's logs", () => {
    const { host, hear } = asleepAfter([createCommand("a"), createCommand("b")]);
    Object.assign(host, { handlers: [{ name: "h", pattern: "a" }] });
    const told = ["b", "b", "a"].map((log) => {
      host.forget();
      const node = new Node(host, drowsy);
      node.request({ kind: "command", command: appendTo(log) }, 1_000, false, () => {});
      host.flush();
      const names = host.told.map((one) => one.names);
      hear();
      host.pass(60_000);
      node.alarm();
      host.flush();
      return names;
    });
    expect(told).toEqual([[null], [], [["a"]]]);
  });

  it("sweeps the log that woke it at once", () => {
    const settings = { ...plainSettings, retention: { ...keepAll, records: 1 } };
    const { wake, incarnationOf } = asleepAfter(names.map((name) => createCommand(name, { settings })));
    wake(appendTo("log-119", { count: 4 }));
    expect(incarnationOf("log-119")?.state.earliest).toBe(3);
  });

  it("sweeps a log that changed between its last look and its sleep", () => {
    const settings = { ...plainSettings, retention: { ...keepAll, records: 1 } };
    const { leader, wake, incarnationOf } = asleepAfter(
      names.map((name) => createCommand(name, { settings })),
    );
    leader.host.pass(60_000);
    for (const name of ["log-0", "log-60"])
      leader.run({ kind: "command", command: appendTo(name, { count: 4 }) });
    leader.fireAlarm(500);
    expect(incarnationOf("log-60")?.state.earliest).toBe(0);
    wake(appendTo("log-0"));
    expect(incarnationOf("log-60")?.state.earliest).toBe(3);
  });

  it("keeps a tenant within its limits, whoever adds or deletes its logs", () => {
    const { wake } = asleepAfter([]);
    expect(wake(createCommand("log-1"), limited)).toMatchObject({ kind: "outcome" });
    wake(createCommand("log-2"));
    expect(wake(createCommand("log-3"), limited)).toMatchObject({ reason: "logs-limit" });
    wake({ kind: "delete", name: "log-1" });
    expect(wake(createCommand("log-3"), limited)).toMatchObject({ kind: "outcome" });
  });

  it("tells the dispatcher only what is new, and stays awake if that has missed something", () => {
    const subscription = {
      name: SUBSCRIPTIONS_LOG,
      key: "s:a",
      value: new Uint8Array(1),
      expectedVersion: null,
    };
    const logs = ["a", SUBSCRIPTIONS_LOG].map((name) => createCommand(name));
    const { host, hear, wake } = asleepAfter([...logs, { kind: "metadata", ...subscription }]);
    wake(appendTo("a"));
    expect(host.told).toMatchObject([{ names: ["a"] }]);
    hear(false);
    host.forget();
    expect(new Node(host, drowsy).status()?.asleep).toBe(false);
  });
});
