/** Measures how long a node with many logs takes to list their changes. */

import { integerOption, parseCommandLine, runProgram } from "../../../scripts/options.ts";
import type { Command } from "../../../src/log/types.ts";
import { nodeOptionsFrom } from "../../../src/protocol/platform/node-options.ts";
import type { ChangedLogsQuery } from "../../../src/protocol/transport/changes.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { ScriptedCluster } from "../../simulation/scripted/cluster.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { range } from "../../support/range.ts";

const USAGE = `Usage: npx node test/unit/node/check-changes.ts [options]

Fills one node with logs, in Node's SQLite, and prints the processor time of queries for their changes.

  --logs N       The number of logs (default 100000)
  --help         Shows this help`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({ options: { logs: { type: "string", default: "100000" } } });
  const logs = integerOption("logs", values.logs, 1_000, 1_000_000);
  const cluster = new ScriptedCluster({ regions: ["wnam"], options: nodeOptionsFrom({}) });
  const index = () => toIndex(cluster.node(1).status()?.commitIndex ?? 0);
  const run = (commands: readonly Command[]) => cluster.ask(1, { kind: "commands", commands });
  const append = (at: number, bytes = 100) => appendTo(`a/${at % logs}`, { bytes, creates: "untyped" });
  for (let at = 0; at < logs; at += 500) run(range(0, 500).map((offset) => append(at + offset)));

  let round = 0;
  /** Changes some logs, each in a request of its own, and then lists them. */
  function measure(changed: number, restarts: boolean, overrides: Partial<ChangedLogsQuery> = {}): number {
    const since = index();
    for (let count = 0; count < changed; count += 1) run([append(++round * 7_919)]);
    if (restarts) {
      cluster.restart(1);
      cluster.ask(1, { kind: "read-index" });
    }
    const query = { prefix: "a/", after: null, limit: 1_000, since, bytesMax: 1_048_576, ...overrides };
    const before = process.threadCpuUsage();
    const result = cluster.node(1).replica?.result({ kind: "changed-logs", ...query });
    const { user, system } = process.threadCpuUsage(before);
    if (!result || !("work" in result)) throw new Error("the node has not answered");
    return (user + system) / 1_000;
  }

  const cases = {
    "a recent cursor, ten changed logs": () => measure(10, false),
    "the same after a restart": () => measure(10, true),
    "600 changed logs, after a restart": () => measure(600, true),
    "an old cursor, after a restart": () => measure(0, true, { since: toIndex(logs / 2) }),
    "no cursor, after a restart": () => measure(0, true, { since: toIndex(0) }),
  };
  for (const [name, once] of Object.entries(cases)) {
    const times = range(0, 7)
      .map(once)
      .sort((a, b) => a - b);
    console.log(`${name}: median ${times[3]?.toFixed(1)} ms, slowest ${times[6]?.toFixed(1)} ms`);
  }
});
