import { expect, it } from "vitest";
import { BACKUPS_LOG } from "../../../src/log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../../src/log/metadata.ts";
import { createCommand, defaultSettings, keepAll } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { appendTo, snapshotOf } from "../../support/node/database/fixture.ts";
import { Leader, options as leaderOptions } from "../../support/node/leader.ts";

/** A node that keeps a 128th of the usual log. */
const size = { rows: 32, bytes: 65_536 };
const options = { store: { ...leaderOptions.store, replayMax: size, catchUpMax: size, spareRows: 64 } };

/** It has a log of 1,000 records. */
class Restarting extends Leader {
  constructor() {
    super({ options });
    for (const name of ["a", BACKUPS_LOG]) this.command(createCommand(name));
    this.command(appendTo("a", { count: 1_000 }));
  }

  command(command: Command): void {
    const before = this.node.status()?.lastIndex ?? 0;
    this.ask({ kind: "command", command });
    expect(this.node.status()?.lastIndex).toBeGreaterThan(before);
  }

  /** Restarts the node, and returns its size in bytes once it has done its background work. */
  sizeAfterRestart(): number {
    this.restart();
    for (let alarms = 0; alarms < 6; alarms += 1) {
      this.fireAlarm(10_000);
      this.flush();
    }
    return this.machine.storage.size();
  }
}

/** Twice the threshold of a compaction, because SQLite's pages can be half empty. */
const slackBytes = 524_288;

const long = (round: number): string => `${round}`.padStart(255, "0");

const metadata = (name: string, key: string, value: Uint8Array | null): Command => ({
  kind: "metadata",
  name,
  key,
  value,
  expectedVersion: null,
});

const replacements: Readonly<Record<string, (round: number) => Command>> = {
  "a large snapshot": (round) => snapshotOf("a", round, "x".repeat(100_000)),
  "a small snapshot": (round) => snapshotOf("a", round, "x".repeat(1_500)),
  "a consumer": (position) => ({
    kind: "consumer",
    name: "a",
    consumer: long(0),
    position,
    expectedVersion: null,
    holder: long(0),
    leaseMs: 1_000,
  }),
  "the state of a log": (round) => {
    const settings = { ...defaultSettings, retention: { ...keepAll, records: 1_000 + round } };
    const fence = { kind: "fence", name: "a", token: long(round) } as const;
    return round % 2 === 0 ? fence : createCommand("a", { existing: "set", settings });
  },
  "a metadata entry of a system log": () => metadata(BACKUPS_LOG, "key", new Uint8Array(2_000)),
};

it.each(Object.entries(replacements))(
  "%s that is replaced 1,000 times takes about the room of one, also across restarts",
  (_, commandOf) => {
    const node = new Restarting();
    node.command(commandOf(1));
    const first = node.sizeAfterRestart();
    for (let round = 2; round <= 1_000; round += 1) {
      node.command(commandOf(round));
      if (round % 50 === 0) expect(node.sizeAfterRestart() - first).toBeLessThan(slackBytes);
    }
  },
);

it.each([
  ["deleted", metadata("a", APP_SNAPSHOT_KEY, null)],
  ["replaced by a small one", snapshotOf("a", 2, "x")],
])("a large snapshot that is %s gives its room back with the next checkpoint", (_, command) => {
  const node = new Restarting();
  node.command(snapshotOf("a", 1, "x".repeat(900_000)));
  const before = node.sizeAfterRestart();
  node.command(command);
  for (let row = 0; row < size.rows; row += 1) node.command(appendTo("a"));
  expect(before - node.sizeAfterRestart()).toBeGreaterThan(880_000);
});
