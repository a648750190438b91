import { isUtf8 } from "node:buffer";
import { expect, test } from "vitest";
import { dataViewOf } from "../../../src/base/bytes.ts";
import { isUtf8Range } from "../../../src/base/utf8.ts";

/** The bytes on both sides of each boundary in the grammar of RFC 3629. */
const edges = [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];
const tails = edges.flatMap((second) =>
  [0x7f, 0x80, 0xbf, 0xc2].flatMap((third) => [0x7f, 0xbf, 0xc0].map((fourth) => [second, third, fourth])),
);

test("agrees with Node on each first byte, at each alignment, and wherever the range ends", () => {
  const wrong: string[] = [];
  for (let first = 0; first < 256; first += 1)
    for (const [nth, tail] of tails.entries()) {
      const bytes = Buffer.from([0xff, 1, 1, 1, 1, 1, first, ...tail, 1, 1, 1]);
      const start = 1 + (nth % 5);
      for (let end = 6; end <= bytes.length; end += 1)
        if (isUtf8Range(dataViewOf(bytes), start, end) !== isUtf8(bytes.subarray(start, end)))
          wrong.push(bytes.toString("hex", start, end));
    }
  expect(wrong).toEqual([]);
});
