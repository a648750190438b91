import { beforeEach, expect, it, vi } from "vitest";
import { ScriptedCluster } from "../simulation/scripted/cluster.ts";
import { append, create, options } from "./leader.ts";
import { atIndex, extraByte } from "./storage/stored.ts";

beforeEach(() => void vi.spyOn(console, "error").mockClear().mockReturnValue());

/** A damaged node is soon replaced and emptied, so only the Worker's log still tells what it found. */
function expectDamageAt(index: number): void {
  expect(console.error).toHaveBeenCalledWith(expect.stringContaining(`replaced: entry ${index} is damaged`));
}

/** Node 1 leads, and all have the same rows: a log, and its batches from entry 3 on. */
function filled(batches: number): ScriptedCluster {
  const cluster = new ScriptedCluster({ options });
  for (const request of [create, ...Array.from({ length: batches }, () => append(20))])
    cluster.ask("main/1", request);
  return cluster;
}

it.each([
  ["main/1", 3],
  ["main/2", 20],
  ["main/3", 42],
])("%s finds its damaged row %i, although nobody reads it", (node, index) => {
  const cluster = filled(40);
  cluster.damageEntries(node, atIndex(index), extraByte);
  cluster.pass(20 * options.heartbeatMs);
  expectDamageAt(index);
});

it("a pass keeps up with a log that grows fast", () => {
  const cluster = filled(0);
  const grow = (): void => {
    for (let i = 0; i < 50; i += 1) cluster.ask("main/1", append(20));
    cluster.pass(2 * options.heartbeatMs);
  };
  for (let checks = 0; checks < 16; checks += 1) grow();
  cluster.damageEntries("main/2", atIndex(700), extraByte);
  for (let checks = 0; checks < 4; checks += 1) grow();
  expectDamageAt(700);
});
