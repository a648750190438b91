import { expect, it } from "vitest";
import { encodeFrame } from "../../../src/backup/frames.ts";
import { BACKUP_VERSION, encodeSection, readSections } from "../../../src/backup/sections.ts";
import { pack } from "../../../src/base/packed.ts";
import { createCommand } from "../../../src/log/state.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { backUp, inPieces } from "../../support/backup/rounds.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { run } from "../../support/log/state-machine/machine.ts";
import { appendTo } from "../../support/node/database/fixture.ts";

const machine = new SmallShard();
run(machine, [createCommand("a"), ...Array.from({ length: 5 }, (_, fill) => appendTo("a", { fill }))]);
const sections = await backUp(machine, { bytesMax: 450 });
const [head, first, second, end] = sections as [Uint8Array, Uint8Array, Uint8Array, Uint8Array];
const whole = Buffer.concat(sections);

/** How many sections can be read, and why no more. */
async function read(
  bytes: Uint8Array,
  size = bytes.length,
): Promise<[sections: number, fault: string | null]> {
  let count = 0;
  try {
    for await (const _ of readSections(inPieces([bytes], size))) count += 1;
    return [count, null];
  } catch (error) {
    return [count, (error as { readonly fault: string }).fault];
  }
}

it("a backup is read whole, in pieces of any size", async () => {
  for (const size of [1, 7, 8, 100, whole.length]) expect(await read(whole, size)).toEqual([4, null]);
});

it("every cut is noticed", async () => {
  for (let length = 0; length < whole.length; length += 1)
    expect(await read(whole.subarray(0, length))).toEqual([expect.any(Number), "truncated"]);
});

it("every changed byte is noticed, before the section that has it is read", async () => {
  const ends = sections.map((_, at) => Buffer.concat(sections.slice(0, at + 1)).length);
  for (let at = 0; at < whole.length; at += 1) {
    for (const bits of [0x01, 0x80, 0xff]) {
      const changed = Buffer.from(whole);
      changed[at] = (changed[at] ?? 0) ^ bits;
      const [count, fault] = await read(changed);
      expect(fault).toMatch(/^(damaged|truncated)$/);
      expect(count).toBe(ends.findIndex((sectionEnd) => at < sectionEnd));
    }
  }
});

it.each([
  ["that misses one", [head, first, end]],
  ["without the first changes", [head, second, end]],
  ["in another order", [head, first, end, second]],
  ["with one twice", [head, first, second, second, end]],
  ["with something after the end", [head, first, second, end, end]],
  ["with another head", [head, first, head, second, end]],
])("sections %s are no backup", async (_, others) => {
  expect((await read(Buffer.concat(others)))[1]).toBe("damaged");
});

const headOf = (shard: string) => encodeFrame(pack(["timberline-backup", BACKUP_VERSION, shard, 1]));
const nothing = encodeFrame(pack(["changes", [0, ""], [0, null], pack([])]));
const endOf = (from: number, until: number, isCurrent = true) =>
  Buffer.concat([nothing, encodeFrame(pack(["end", 0, 5, [from, until], isCurrent]))]);

it("the end of a shard has its moment and its slots", () => {
  const slots = { from: 0, until: 0x1_0000 };
  const encoded = encodeSection({ kind: "end", index: toIndex(0), at: 5, slots, isCurrent: true });
  expect(Buffer.concat([nothing, encoded])).toEqual(endOf(0, 0x1_0000));
});

it("a backup is whole only with all shards of one cluster, in their order", async () => {
  const low = [headOf("main"), endOf(0, 0x4000)];
  const middle = [headOf("main~4"), endOf(0x4000, 0x8000)];
  const high = [headOf("main~8"), endOf(0x8000, 0x1_0000)];
  const faultOf = async (...shards: Uint8Array[][]) => (await read(Buffer.concat(shards.flat())))[1];
  const seal = [encodeSection({ kind: "seal" })];
  expect(await faultOf(low, middle, high, low, middle, high, seal)).toBe(null);
  expect(await faultOf(low, middle, high)).toBe("truncated");
  expect(await faultOf([headOf("main"), endOf(0, 0x1_0000, false)])).toBe("truncated");
  expect(await faultOf(low, middle)).toBe("truncated");
  for (const shards of [
    [middle, high],
    [low, high],
    [low, middle, [headOf("main~8"), endOf(0x8000, 0x1_0000, false)], seal],
    [low, high, middle],
    [low, middle, middle, high],
    [low, middle, high, low, seal],
    [low, middle, high, seal, low],
    [low, middle.slice(1), high],
    [low, middle, [headOf("other~8"), ...high.slice(1)]],
    [low, [headOf("main~4"), ...high.slice(1)]],
    [low, [headOf("main~4"), endOf(0x4000, 0x2_0000)]],
  ])
    expect(await faultOf(...shards)).toBe("damaged");
});

it("other files, and backups of a later version, are told apart", async () => {
  expect((await read(encodeFrame(pack(["something else"]))))[1]).toBe("foreign");
  expect((await read(encodeFrame(pack(["timberline-backup", BACKUP_VERSION + 1, "main", 0]))))[1]).toBe(
    "format",
  );
  expect(await read(encodeSection({ kind: "head", shard: "main", since: 1 }))).toEqual([1, "truncated"]);
});
