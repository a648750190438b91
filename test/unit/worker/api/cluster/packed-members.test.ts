import { ExtData, encode } from "@msgpack/msgpack";
import { expect, test } from "vitest";
import { countPackedMembers } from "../../../../../src/worker/api/backup/restore-values.ts";

/** The lengths at which MessagePack changes the form of a value. */
const lengths = [0, 1, 2, 3, 4, 8, 15, 16, 31, 32, 255, 256, 65_535, 65_536];

/** A byte that would begin an array if it were read as the beginning of a value. */
const lookalike = 0x91;

test("the members of arrays and maps of each form are counted", () => {
  for (const length of lengths) {
    const array = Array.from({ length }, (_, at) => at);
    expect(countPackedMembers(encode([array, { ...array }]))).toBe(2 + 2 * length);
  }
});

test("no byte within another value counts, and no member behind one is missed", () => {
  const sized = lengths.flatMap((length) => {
    const bytes = new Uint8Array(length).fill(lookalike);
    return [bytes, new ExtData(1, bytes), "ё".repeat(length / 2)];
  });
  const numbers = [0x91, 0x9191, 0x91919191, 0x119191919191].flatMap((one) => [one, -one]);
  for (const value of [...sized, ...numbers, -0x6f, 1, -1, Math.PI, null, true])
    expect(countPackedMembers(encode([value, [0, 0, 0]]))).toBe(5);
});
