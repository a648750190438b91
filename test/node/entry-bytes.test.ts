import { expect, it } from "vitest";
import { createEntry } from "../../src/core/raft/messages.ts";
import { toIndex } from "../../src/core/raft/types.ts";
import { TrailingEntries } from "../../src/node/tasks/compaction.ts";
import { persist } from "./storage/fixture.ts";

function write(trailing: TrailingEntries, index: number, bytes: number): void {
  trailing.written(persist({ append: [createEntry(toIndex(index), 1, "command", new Uint8Array(bytes))] }));
}

it("the trailing entries are measured in bytes, whatever their number", () => {
  const trailing = new TrailingEntries(80);
  for (let index = 1; index <= 20; index++) write(trailing, index, 10);
  expect(trailing.bytes).toBe(200);
  expect(trailing.before(80)).toBe(12);
  expect(trailing.before(200)).toBe(0);
});

it("small entries are counted together, and what is compacted no more", () => {
  const trailing = new TrailingEntries(80);
  for (let index = 1; index <= 40; index++) write(trailing, index, 5);
  expect(trailing.bytes).toBe(200);
  expect(trailing.before(100)).toBe(20);
  trailing.forget(toIndex(20));
  expect(trailing.bytes).toBe(100);
  expect(trailing.before(100)).toBe(0);
});
