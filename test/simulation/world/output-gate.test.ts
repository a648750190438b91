import { expect, test } from "vitest";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { Oracle } from "../checks/oracle.ts";
import { Disk } from "./disk.ts";
import { drawPlan } from "./draw-plan.ts";
import { OutputGate } from "./output-gate.ts";
import { Surroundings } from "./world.ts";

/** A gate over the disk of a member, and what came out of the gate. */
function setUp() {
  const world = new Surroundings(1, false, drawPlan(1));
  world.healed = true;
  const { plan, coverage, scheduler } = world;
  const oracle = new Oracle(plan.options, coverage);
  const setup = { options: plan.options.store, memory: plan.memory, drawFault: () => "none" as const };
  const disk = new Disk(setup, oracle.observer(1), plan.disk.bytesMax);
  const out: string[] = [];
  const gate = new OutputGate(disk, world, (done) => done());
  disk.storage.prepare(bootstrapIdentity("c", 1, ["weur"]));
  disk.markNextDurable();
  const write = (index: number): void =>
    disk.storage.write({
      hardState: { currentTerm: 1, votedFor: null },
      sleep: null,
      truncateFrom: null,
      append: [createEntry(toIndex(index), 1, "noop", new Uint8Array(0))],
    });
  const flush = (): void => {
    while (scheduler.step());
  };
  return { gate, disk, out, write, flush, leave: (what: string) => gate.leave(() => out.push(what)) };
}

test("what was issued before a write is not held by it, what was issued after is", () => {
  const { gate, out, write, flush, leave } = setUp();
  leave("before");
  write(1);
  leave("after");
  gate.open();
  expect(out).toEqual(["before"]);
  flush();
  expect(out).toEqual(["before", "after"]);
});

test("a crash takes what was held back, and what was not on disk", () => {
  const { gate, disk, out, write, flush, leave } = setUp();
  write(1);
  leave("first");
  write(2);
  leave("second");
  gate.open();
  gate.crash();
  disk.crash(1);
  flush();
  expect(out).toEqual([]);
  expect(disk.onDisk.log.lastIndex).toBe(1);
  expect(disk.storage.load()?.lastIndex).toBe(1);
});

test("a sync is done once all that was written before it is on disk", () => {
  const { gate, disk, out, write, flush } = setUp();
  write(1);
  gate.sync(() => out.push(`synced up to ${disk.onDisk.log.lastIndex}`));
  gate.open();
  expect(out).toEqual([]);
  flush();
  expect(out).toEqual(["synced up to 1"]);
});
