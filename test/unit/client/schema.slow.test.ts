import { expect, test, vi } from "vitest";
import * as z from "zod";
import { decodeWireRecords, encodeBatch, encodeRecord, parseRecord } from "../../../src/client/codec.ts";

const cents = z.number().transform((price) => price * 100);
const random = z.number().default(Math.random);
const renaming = z.object({ a: z.int() }).transform(({ a }) => ({ b: a }));
const read = (schema: z.ZodType, text: string) =>
  decodeWireRecords(schema, [parseRecord(`{"seq":7,"json":${text}}`)]);

class Box {
  readonly #content: unknown;
  constructor(content: unknown) {
    this.#content = content;
  }
  open(): unknown {
    return this.#content;
  }
}

test.each<[string, z.ZodType, unknown, unknown]>([
  ["no stripped key", z.array(z.object({ a: cents })), [{ a: 1, passwordHash: "x" }], [{ a: 1 }]],
  ["a random default", z.object({ a: cents, id: random }), { a: 1 }, { a: 1, id: expect.any(Number) }],
  [
    "a default date",
    z.object({ at: z.coerce.date().default(() => new Date(0)), n: z.string().transform(BigInt) }),
    { n: "1", secret: 1 },
    { n: "1", at: "1970-01-01T00:00:00.000Z" },
  ],
  [
    "no default that readers would transform",
    z.object({ a: cents.default(5), b: cents.default(Math.random), id: random }),
    { secret: 1 },
    { id: expect.any(Number) },
  ],
  [
    "a renamed key, even if it equals its default",
    z.object({ a: z.int().default(1) }).transform(({ a }) => ({ b: a })),
    { a: 1, secret: 1 },
    { a: 1 },
  ],
  [
    "no key that a transform computes, such as a decrypted text",
    z.object({ cipher: z.string(), id: z.any().default(7) }).transform((all) => ({ ...all, plain: "x" })),
    { cipher: "y" },
    { cipher: "y", id: 7 },
  ],
  [
    "no stripped key whose namesake is renamed",
    z.object({ x: renaming, y: z.object({}) }),
    { x: { a: 1 }, y: { a: 1 } },
    { x: { a: 1 }, y: {} },
  ],
  [
    "no computed key that readers would refuse",
    z.strictObject({ a: z.int() }).transform(({ a }) => ({ a, b: a })),
    { a: 1 },
    { a: 1 },
  ],
  [
    "what a transform mixes with a random value",
    z.looseObject({}).transform((all) => ({ sealed: JSON.stringify(all) + Math.random() })),
    { a: 1 },
    { a: 1 },
  ],
  ["what a transform hides", z.unknown().transform((all) => ({ box: new Box(all) })), { a: 1 }, { a: 1 }],
  [
    "what a transform can't do without",
    z.any().transform(({ a }) => ({ n: a.b.c })),
    { a: { b: {} } },
    { a: { b: {} } },
  ],
])("a typed log stores %s", async (_, schema, json, stored) => {
  const slow = schema.refine(async () => true);
  const texts = [encodeRecord(schema, { json }), ...(await encodeBatch(slow, [{ json }]))];
  expect(texts.map((text) => JSON.parse(text).json)).toEqual([stored, stored]);
});

test.each<[string, z.ZodType]>([
  ['{"price": 30}', z.object({ price: cents })],
  ['{"id": 674342688083283970}', z.looseObject({ tag: random })],
  ['"12"', z.string().transform(BigInt)],
])("the record %s keeps its bytes when it is passed on", async (text, schema) => {
  expect(await encodeBatch(schema, await read(schema, text))).toEqual([`{"json":${text}}`]);
});

test("a record that is passed on loses a key that was deleted, or that its target strips", async () => {
  const records = await read(z.looseObject({}), '{"id": 1.0, "password": "x"}');
  expect(await encodeBatch<unknown>(z.object({ id: cents }), records)).toEqual(['{"json":{"id":1.0}}']);
  Reflect.deleteProperty(Object(records[0]?.json), "password");
  expect(await encodeBatch(undefined, records)).toEqual(['{"json":{"id":1}}']);
});

test("a record that is passed on does not bring back a key that its reader never saw", async () => {
  const schema = z.object({ price: cents });
  for (const reader of [schema, schema.refine(async () => true)]) {
    const records = await read(reader, '{"price":30.0,"password":"x"}');
    expect(await encodeBatch(undefined, records)).toEqual(['{"json":{"price":30.0}}']);
  }
});

const entries = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, { a: 1 }]));

test("many renamed keys neither hide a stripped key nor cause many runs of the schema", () => {
  const run = vi.fn((value: unknown) => value);
  const schema = z.preprocess(run, z.object({ all: z.record(z.string(), renaming) }));
  const all = entries(300);
  expect(JSON.parse(encodeRecord(schema, { json: { all, secret: 1 } })).json).toEqual({ all });
  expect(run.mock.calls.length).toBeLessThan(10);
});

test("a megabyte of unknown keys beside a renamed one causes a few runs of the schema", () => {
  const run = vi.fn((value: unknown) => value);
  const unknown = Array.from({ length: 1_000 }, (_, at) => [`k${at}`, "x".repeat(1_000)]);
  const text = encodeRecord(z.preprocess(run, renaming), { json: { a: 1, ...Object.fromEntries(unknown) } });
  expect(JSON.parse(text).json.a).toBe(1);
  expect(run.mock.calls.length).toBeLessThanOrEqual(10);
});

test("a large value with many defaults still loses a stripped key", () => {
  const defaults = Object.keys(entries(20)).map((key) => [key, z.int().default(1)]);
  const schema = z.object({ text: z.string(), ...Object.fromEntries(defaults) });
  const json = { text: "x".repeat(1_000_000), secret: 1 };
  expect(Object.keys(JSON.parse(encodeRecord(schema, { json })).json)).not.toContain("secret");
});

test("a deep value is not serialized again at each level", () => {
  const jsonText = `${"[".repeat(120)} "${"x".repeat(10_000)}"${"]".repeat(120)}`;
  const stringify = vi.spyOn(JSON, "stringify");
  const text = encodeRecord(z.unknown(), { jsonText });
  const written = stringify.mock.results.map(({ value }) => value).join("");
  stringify.mockRestore();
  expect(text).toBe(`{"json":${jsonText}}`);
  expect(written.length).toBeLessThan(5 * jsonText.length);
});

test("an error names the record and the field", async () => {
  const schema = z.object({ prices: z.array(z.int()) });
  const batch = encodeBatch(schema, [{ json: { prices: [] } }, { json: { prices: [0.5] } }]);
  await expect(batch).rejects.toThrow("Record 1 of the batch does not fit the schema: prices.0: ");
  await expect(read(schema, "{}")).rejects.toThrow("Record 7 does not fit the schema: prices: ");
});
