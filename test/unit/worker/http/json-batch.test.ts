import fc from "fast-check";
import { expect, test } from "vitest";
import { dataViewOf } from "../../../../src/base/bytes.ts";
import { decodeRecords } from "../../../../src/log/records.ts";
import { longPlainEnd, SCAN_FAILED, valueEnd } from "../../../../src/protocol/http/json-scanner.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { readBatch } from "../../../../src/protocol/records/append-body.ts";
import { parseNdjsonBatch } from "../../../../src/protocol/records/json-batch.ts";

const ndjson = "application/x-ndjson";
const json = "application/json";

/** The last two are white space elsewhere, but not in JSON. */
const blanks = fc.constantFrom("", "", "", " ", "\t", "\r", "\n", " \n ", "\u00a0", "\v");
const value = fc.oneof(
  fc.json({ maxDepth: 3 }),
  fc.constantFrom(
    "-0",
    "1e9",
    "0.5E-7",
    "01",
    "1.",
    "+1",
    ".5",
    "-",
    "1e",
    "nul",
    "truefalse",
    '"\t"',
    "\u00a01",
  ),
  fc.constantFrom(
    '"\\ud83d\\ude00"',
    '"\\ud800"',
    '"\\u00e9\\/"',
    '"\\x"',
    '"\\u12"',
    '"é😀"',
    '"a',
    "[1,]",
    "{}",
  ),
  fc.constantFrom(
    '{"a":"b"}',
    '{"a":1}',
    '{"a":"b","\\u0061":"c"}',
    '{"__proto__":"x"}',
    '{"1":"b","0":"a"}',
    '{"a":"\\ud800"}',
    '{"a":"b",}',
  ),
  fc.constantFrom(127, 128, 129).map((depth) => "[".repeat(depth) + "]".repeat(depth)),
);
const name = fc.constantFrom("data", "json", "json", "json", "headers", "base64", "d\\u0061ta", "other");
const member = fc
  .tuple(blanks, name, blanks, value, blanks)
  .map(([a, b, c, d, e]) => `${a}"${b}"${c}:${d}${e}`);
const simple = fc.oneof(
  fc.string({ unit: "grapheme" }).map((text) => `{"data":${JSON.stringify(text)}}`),
  fc.json({ maxDepth: 2 }).map((text) => `{"json":${text}}`),
  fc.json({ maxDepth: 2 }).map((text) => `{"headers":{"a":"b"}, "json" : ${text} }`),
);
const record = fc.oneof(
  { weight: 5, arbitrary: simple },
  { weight: 1, arbitrary: fc.array(member, { maxLength: 3 }).map((members) => `{${members.join(",")}}`) },
);
const records = fc.array(record, { maxLength: 4 });
const bodies = fc
  .oneof(
    fc.tuple(records, blanks).map(([lines, end]) => ({ type: ndjson, text: lines.join("\n") + end })),
    fc
      .tuple(records, blanks, fc.constantFrom("", "", "", ',"x":1', ',"records":[]'), blanks)
      .map(([list, blank, more, end]) => ({
        type: json,
        text: `${blank}{"records"${blank}:[${list.join(`${blank},`)}]${more}}${end}`,
      })),
  )
  .filter(({ text }) => text !== "");

/** The records, or the problem. */
async function outcome(type: string, text: string): Promise<unknown> {
  try {
    const body = new TextEncoder().encode(text);
    const { count, records: bytes, contentType } = await readBatch(type, async () => body);
    return { count, records: decodeRecords(bytes), contentType };
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { kind: error.kind, message: error.message, members: error.options.members };
  }
}

test("records that are taken as they lie are those that are parsed, with the same problems", async () => {
  await fc.assert(
    fc.asyncProperty(bodies, async ({ type, text }) => {
      // A byte-order mark is ignored, but makes a body uncommon: it is parsed.
      expect(await outcome(type, text)).toEqual(await outcome(type, `\u{feff}${text}`));
    }),
    { numRuns: 2_000 },
  );
});

test("the scanner accepts the escapes of exactly the well-formed strings", () => {
  const parts = ["\\ud800", "\\uDBFF", "\\udc00", "\\uDFFF", "\\ud7ff", "\\uE000", "\\\\", "\\n", "udc00"];
  fc.assert(
    fc.property(fc.array(fc.constantFrom(...parts), { maxLength: 4 }), (chosen) => {
      const text = `"${chosen.join("")}"`;
      const isWellFormed = (JSON.parse(text) as string).isWellFormed();
      expect(valueEnd(new TextEncoder().encode(text), 0, 0)).toBe(isWellFormed ? text.length : SCAN_FAILED);
    }),
    { numRuns: 2_000 },
  );
});

test("the scanner accepts what the parser accepts", () => {
  const isJson = (text: string): boolean => {
    try {
      return JSON.parse(text) !== undefined;
    } catch {
      return false;
    }
  };
  fc.assert(
    fc.property(value, (text) => {
      fc.pre(!text.includes("\\ud800"));
      const bytes = new TextEncoder().encode(text);
      expect(valueEnd(bytes, 0, 200) === bytes.length).toBe(isJson(text));
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  ["a number", "1"],
  ["none", "[]"],
  ["one", '[{"json":1}]'],
  ["too many", `[${"{},".repeat(1_000)}{}]`],
])("records that a later member would replace are refused: %s", async (_, first) => {
  expect(await outcome(json, `{"records":${first},"records":[{"json":2}]}`)).toMatchObject({
    message: expect.stringContaining("twice"),
  });
});

test("common records are taken as they lie", () => {
  const lines =
    '{"data":"a\\n\\u00e9"}\n\n{"json":{"a":[1,-2.5e3,null,true]}}\r\n {"headers":{"a":"b"},"json":"é"} ';
  expect(parseNdjsonBatch(new TextEncoder().encode(lines))).toMatchObject({ count: 3, contentType: null });
});

test("a run of plain bytes ends exactly at a quote, a backslash or a control character, at any place in a word", () => {
  const wrong: number[][] = [];
  for (const plain of [0x20, 0x21, 0x23, 0x5b, 0x5d, 0x7f, 0x80, 0xa2, 0xdc, 0xff])
    for (let byte = 0; byte < 256; byte += 1)
      for (let at = 1; at < 12; at += 1) {
        const bytes = new Uint8Array(12).fill(plain).with(at, byte);
        const end = byte < 0x20 || byte === 0x22 || byte === 0x5c ? at : 11;
        if (longPlainEnd(bytes, dataViewOf(bytes), 1, 11) !== end) wrong.push([plain, byte, at]);
      }
  expect(wrong).toEqual([]);
});
