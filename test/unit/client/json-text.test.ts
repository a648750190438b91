import fc from "fast-check";
import { expect, test } from "vitest";
import { z } from "zod";
import { decodeWireRecords, encodeBatch, encodeRecord, parseWithRecords } from "../../../src/client/codec.ts";
import type { WirePage } from "../../../src/client/reading.ts";
import { Timberline } from "../../../src/client/timberline.ts";

function read(...texts: readonly string[]) {
  const records = texts.map((text) => `{"seq":0,"timestamp":1,"headers":{"json":"json"},"json":${text}}`);
  const page = `{"kind":"records","snapshot":{"json":{"records":[{"json":0}]}},"records":[${records}]}`;
  return decodeWireRecords(undefined, parseWithRecords<WirePage>(page).records);
}

test("each record of a page has its own text", async () => {
  const text = fc.tuple(fc.jsonValue(), fc.nat(2)).map(([json, gap]) => JSON.stringify(json, null, gap));
  const tricky = fc.constantFrom('"\\\\"', '"\\"},{"', '{"json":1e400}', "[ ]", "674342688083283970");
  await fc.assert(
    fc.asyncProperty(fc.array(fc.oneof(text, tricky)), async (texts) => {
      expect((await read(...texts)).map(({ jsonText }) => jsonText)).toEqual(texts);
    }),
  );
});

test("a record is a plain object that does not show its text", async () => {
  expect(await read("1.0")).toStrictEqual([{ seq: 0, timestamp: 1, headers: { json: "json" }, json: 1 }]);
});

test("a record whose value was changed is appended with the new value", async () => {
  const records = await read('{"a": 1.0, "password": "x"}');
  expect(String(await encodeBatch(undefined, records))).toContain('{"a": 1.0, "password": "x"}');
  Reflect.deleteProperty(Object(records[0]?.json), "password");
  expect(await encodeBatch(undefined, records)).toEqual(['{"json":{"a":1},"headers":{"json":"json"}}']);
});

test.each(['1},{"json":2', '1,"headers":{"a":"b"}', "", '"\ud800"'])("the text %j is refused", (jsonText) => {
  expect(() => encodeRecord(undefined, { jsonText })).toThrow(TypeError);
});

test("a schema checks a text", async () => {
  expect(encodeRecord(z.number(), { jsonText: "1.0" })).toBe('{"json":1.0}');
  await expect(encodeBatch(z.number(), [{ jsonText: "[]" }])).rejects.toThrow("does not fit the schema");
});

test("the record of a dead letter has its text", async () => {
  const body = '{"dead_letters":[{"record":null},{"record":{"seq":0,"json":1.0}}],"cursor":null}';
  const client = new Timberline({ url: "http://127.0.0.1", fetch: async () => new Response(body) });
  const texts: unknown[] = [];
  for await (const { record } of client.handler("h").deadLetters()) texts.push(record?.jsonText);
  expect(texts).toEqual([undefined, "1.0"]);
});
