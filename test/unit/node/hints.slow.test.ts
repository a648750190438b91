import { describe, expect, it } from "vitest";
import { noLimits } from "../../../src/log/metadata.ts";
import { createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Answer, RequestHeader } from "../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedView } from "../../support/node/database/stored.ts";
import { Leader, options } from "../../support/node/leader.ts";

const drowsy = { ...options, sleepAfterMs: 500 };
const names = Array.from({ length: 120 }, (_, at) => `log-${at}`);
const limited = { tenant: "log-", limits: { ...noLimits, logs: 2 } };

/**
 * A node that leads alone, and sleeps after these commands. `wake` gives one more to a new instance of its
 * object.
 */
function asleepAfter(commands: readonly Command[]) {
  const leader = new Leader({ options: drowsy });
  for (const command of commands) leader.ask({ kind: "command", command });
  leader.fireAlarm(1_000);
  const wake = (command: Command, header: RequestHeader = {}): Answer | undefined => {
    leader.cluster.stop(1);
    leader.pass(60_000);
    leader.restart();
    expect(leader.node.status()?.asleep).toBe(true);
    return leader.ask({ kind: "command", command, ...header });
  };
  return {
    leader,
    wake,
    incarnationOf: (name: string) => storedView(leader.machine.database).incarnation(name),
  };
}

describe("a leader that loses its memory in each sleep", () => {
  it("sweeps a log that came due in its sleep", () => {
    const settings = { ...defaultSettings, retention: { ...keepAll, ageMs: 30_000 } };
    const logs = names.map((name) => createCommand(name, { settings }));
    const { wake, incarnationOf } = asleepAfter([...logs, appendTo("log-119"), createCommand("a")]);
    wake(appendTo("a"));
    expect(incarnationOf("log-119")?.state.earliest).toBe(1);
  });

  it("sweeps the log that woke it at once", () => {
    const settings = { ...defaultSettings, retention: { ...keepAll, records: 1 } };
    const { wake, incarnationOf } = asleepAfter(names.map((name) => createCommand(name, { settings })));
    wake(appendTo("log-119", { count: 4 }));
    expect(incarnationOf("log-119")?.state.earliest).toBe(3);
  });

  it("sweeps a log that changed between its last look and its sleep", () => {
    const settings = { ...defaultSettings, retention: { ...keepAll, records: 1 } };
    const { leader, wake, incarnationOf } = asleepAfter(
      names.map((name) => createCommand(name, { settings })),
    );
    leader.pass(60_000);
    for (const name of ["log-0", "log-60"])
      leader.ask({ kind: "command", command: appendTo(name, { count: 4 }) });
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
});
