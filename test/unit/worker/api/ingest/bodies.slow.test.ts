import { isUtf8 } from "node:buffer";
import { gzipSync } from "node:zlib";
import fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { isCommand } from "../../../../support/routing/running-nodes.ts";
import { searchSize } from "../../../../support/suite/nightly.ts";
import { Harness, oneRegion, problem } from "../../../../support/worker/api/harness.ts";
import { asGzip, asJson, ingest, numbered, tenant, withTokens } from "./requests.ts";

const MIB = 1_048_576;
const runs = { numRuns: searchSize({ usual: 60, nightly: 2_000 }) };
const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);

let api: Harness;
let logs = 0;

beforeEach(() => {
  api = new Harness(oneRegion);
});

/** A line, and the member in which a reader must get it back. */
interface Line {
  readonly sent: Uint8Array;
  readonly read: string;
}

const jsonLine = (text: string): Line => ({ sent: Buffer.from(text), read: `"json":${text.trim()}` });
const textLine = (text: string): Line => ({
  sent: Buffer.from(text),
  read: `"data":${JSON.stringify(text)}`,
});

const values = fc.oneof(
  fc.json({ maxDepth: 2 }),
  fc.constantFrom("12345678901234567890", "1.0", '"é\\u00e9"'),
);
const containers = fc.oneof(
  values.map((value) => `{"a": ${value}}`),
  values.map((value) => ` [${value} ]\t`),
  fc.constantFrom(nested(128), '{"a":1,"a":2}', '{"json":1}'),
);
const notJson = fc.constantFrom("{a}", "[INFO] up", "{}{}", "[1,]", nested(130)).map(textLine);
const halfEmoji = fc
  .constantFrom("a😀".slice(0, 2), "😀b".slice(1))
  .chain((half) => fc.constantFrom<unknown>(half, [half], { [half]: 1 }, { a: { b: half } }))
  .map((value) => textLine(JSON.stringify(value)));
const notUtf8 = fc
  .uint8Array({ min: 0x7e, minLength: 1 })
  .filter((bytes) => !isUtf8(bytes))
  .map((bytes) => Buffer.from([...Buffer.from('["'), ...bytes, ...Buffer.from('"]')]))
  .map((sent): Line => ({ sent, read: `"base64":"${sent.toString("base64")}"` }));
const anyLine = fc.oneof(
  containers.map(jsonLine),
  fc.string({ unit: "grapheme" }).map((text) => textLine(`.${text}`)),
  fc.constantFrom("42", '"a"', "null", " ", "a\rb", "[", "]", nested(129)).map(textLine),
  notJson,
  halfEmoji,
  notUtf8,
);

const framings = fc.record({
  mark: fc.constantFrom("", "\ufeff"),
  ends: fc.array(fc.constantFrom("\n", "\r\n", "\n\n", "\r\n\r\n"), { minLength: 1 }),
  hasLastEnd: fc.boolean(),
  /** Where the second member begins, or null for no gzip. */
  gzipCut: fc.option(fc.nat(100), { freq: 2 }),
});
type Framing = typeof framings extends fc.Arbitrary<infer T> ? T : never;

function bodyOf(lines: readonly Line[], { mark, ends, hasLastEnd }: Framing): Uint8Array {
  const parts = lines.flatMap(({ sent }, at) => [sent, Buffer.from(ends[at % ends.length] ?? "")]);
  return Buffer.concat([Buffer.from(mark), ...(hasLastEnd ? parts : parts.slice(0, -1))]);
}

/** Ingests into a new log, and reads it back without parsing, which would change numbers. */
async function roundTrip(body: Uint8Array, headers: object, gzipCut: number | null = null) {
  const log = `log-${logs++}`;
  const members = gzipCut === null ? null : [body.subarray(0, gzipCut), body.subarray(gzipCut)];
  const sent = members ? Buffer.concat(members.map((member) => gzipSync(member))) : body;
  const answer = await ingest(api, sent, { ...headers, ...(members && asGzip) }, log);
  const { text } = await api.read(log, "?from=0", "application/x-ndjson");
  return { ...answer, read: Array.from(text.matchAll(/"headers":\{\},([^\n]*)\}\n/g), ([, read]) => read) };
}

const stored = (lines: readonly Line[]) => ({
  json: { stored: lines.length, duplicates: 0 },
  read: lines.map(({ read }) => read),
});

describe("a generated body", () => {
  test("of a type for text comes back as its lines", async () => {
    const types = fc.constantFrom(
      null,
      "text/plain",
      "application/x-ndjson",
      "application/jsonl",
      "text/csv",
      "application/x-www-form-urlencoded",
    );
    const property = fc.asyncProperty(fc.array(anyLine), framings, types, async (lines, framing, type) => {
      const headers = type ? { "Content-Type": type } : {};
      expect(await roundTrip(bodyOf(lines, framing), headers, framing.gzipCut)).toMatchObject(stored(lines));
    });
    await fc.assert(property, runs);
  });

  test("of JSON comes back as its values, whether they are lines or an array", async () => {
    const lists = fc.array(fc.oneof(values.map(jsonLine), containers.map(jsonLine), halfEmoji), {
      minLength: 2,
    });
    const property = fc.asyncProperty(lists, framings, fc.boolean(), async (list, framing, isArray) => {
      const texts = list.map(({ sent }) => `${sent}`);
      const lines = isArray ? [`[${texts.join(`,${framing.ends[1] ?? ""}`)}]`] : texts;
      const answer = await roundTrip(bodyOf(lines.map(jsonLine), framing), asJson, framing.gzipCut);
      expect(answer).toMatchObject(stored(list));
    });
    await fc.assert(property, runs);
  });

  test("that may be binary is refused, unless it is untyped UTF-8", async () => {
    const binary = fc.constantFrom(
      "application/x-protobuf",
      "application/msgpack",
      "image/png",
      "text/plain; charset=UTF-16",
    );
    const untyped = "application/octet-stream";
    const types = fc.oneof(binary, fc.constant(untyped));
    const property = fc.asyncProperty(fc.array(anyLine), framings, types, async (lines, framing, type) => {
      const body = bodyOf(lines, framing);
      expect(await roundTrip(body, { "Content-Type": type }, framing.gzipCut)).toMatchObject(
        type === untyped && isUtf8(body)
          ? stored(lines)
          : { ...problem(415, "unsupported-media-type"), read: [] },
      );
    });
    await fc.assert(property, runs);
  });

  test("of JSON with a bad line names it, and stores nothing", async () => {
    const good = fc.array(values.map(jsonLine));
    const bad = fc.oneof(notJson, notUtf8);
    const property = fc.asyncProperty(good, bad, good, framings, async (before, one, after, framing) => {
      const line = `${bodyOf(before, { ...framing, hasLastEnd: true })}`.split("\n").length;
      const answer = await roundTrip(bodyOf([...before, one, ...after], framing), asJson, framing.gzipCut);
      expect(answer).toMatchObject({ ...problem(400, "invalid-body", { line }), read: [] });
    });
    await fc.assert(property, runs);
  });

  test("in damaged gzip comes back whole, or stores nothing", async () => {
    const damages = fc.tuple(fc.constantFrom("cut", "flip", "extend"), fc.nat(), fc.nat(7));
    const property = fc.asyncProperty(
      fc.array(anyLine),
      framings,
      damages,
      async (lines, framing, damage) => {
        const [kind, position, bit] = damage;
        const packed = gzipSync(bodyOf(lines, framing));
        const at = position % packed.length;
        const damaged = {
          cut: packed.subarray(0, at),
          flip: packed.with(at, (packed[at] ?? 0) ^ (1 << bit)),
          extend: Buffer.concat([packed, Buffer.of(bit), packed]),
        };
        const answer = await roundTrip(damaged[kind], asGzip);
        // Some bits, such as those of the header's time, don't matter.
        const isIntact = kind === "flip" && answer.status === 200;
        expect(answer).toMatchObject(
          isIntact ? stored(lines) : { ...problem(400, "invalid-body"), read: [] },
        );
      },
    );
    await fc.assert(property, runs);
  });

  test("that is a bomb is not unpacked to its end, and stores nothing", async () => {
    const property = fc.asyncProperty(anyLine, fc.integer({ min: 9, max: 900 }), async (line, mebibytes) => {
      const member = gzipSync(Buffer.alloc(MIB, line.sent));
      const bomb = Buffer.concat([...Array(mebibytes).fill(member), Buffer.from("a broken end")]);
      const refusal = problem(413, "too-large", { bytes_max: 8 * MIB });
      expect(await roundTrip(bomb, asGzip)).toMatchObject({ ...refusal, read: [] });
    });
    await fc.assert(property, { numRuns: 5 });
  });
});

test.each([
  ['{\n  "a": [1, 2]\n}\n', [{ a: [1, 2] }]],
  ["42", [42]],
  ["[[1],[2]]\n\n", [[1], [2]]],
  ["[]", []],
  [" \n", []],
])("the JSON %j has the records %j", async (body, records) => {
  await api.send("PUT", "/v1/logs/a");
  expect((await ingest(api, body, asJson)).json.stored).toBe(records.length);
  expect((await api.read("a")).json.records).toMatchObject(records.map((json) => ({ json })));
});

test.each([
  ["[\n1,\noops\n]", 3],
  ["[\n1,\n2", 3],
  ["{\n}\n{\n}", 3],
  ["1\n[\n]", 2],
])("the JSON %j is refused at line %i", async (body, line) => {
  expect(await ingest(api, body, asJson)).toMatchObject(problem(400, "invalid-body", { line }));
});

test.each([
  ["a line", `a\n\n${"x".repeat(MIB)}`, 2, { line: 3, bytes_max: MIB }],
  ["records", "x\n".repeat(50_000), 50_000, { line: 50_001, records_max: 50_000 }],
  ["a body", `${"x".repeat(MIB - 1)}\n`.repeat(8), 8, { bytes_max: 8 * MIB }],
])("the limit of %s is exact", async (_, body, count, members) => {
  const refusal = problem(413, "too-large", members);
  expect(await ingest(api, `${body}x`)).toMatchObject(refusal);
  expect(await ingest(api, gzipSync(`${body}x`), asGzip)).toMatchObject(refusal);
  expect((await ingest(api, gzipSync(body, { level: 0 }), asGzip)).json.stored).toBe(count);
  expect((await api.send("GET", "/v1/logs/a")).json.tail).toBe(count);
});

test("an encoding other than gzip is refused", async () => {
  const answer = await ingest(api, "a", { "Content-Encoding": "br" });
  expect(answer).toMatchObject(problem(415, "unsupported-media-type"));
});

describe("the log's type", () => {
  const objects = "{}\n".repeat(1_500);
  const described = async () => (await api.send("GET", "/v1/logs/a")).json;

  test("is none if this route creates the log", async () => {
    await ingest(api, objects, asJson);
    expect(await described()).toMatchObject({ content_type: null, tail: 1_500 });
  });

  test.each([
    ["application/json", `${objects}oops`, {}, 1_501],
    ["text/plain", objects, asJson, 1],
  ])("%s refuses a body before its first batch is stored", async (content_type, body, headers, line) => {
    await api.sendJson("PUT", "/v1/logs/a", { content_type });
    const refusal = problem(409, "content-type-mismatch", { line, content_type, stored: 0 });
    expect(await ingest(api, body, headers)).toMatchObject(refusal);
    expect((await ingest(api, objects)).status).toBe(200);
    expect((await described()).tail).toBe(1_500);
  });
});

describe("a tenant", () => {
  beforeEach(() => {
    api = new Harness(withTokens);
  });

  test("needs `append` on the log, and `create` to create it", async () => {
    expect((await ingest(api, "x", await tenant({ actions: ["read", "admin"] }))).status).toBe(403);
    expect((await ingest(api, "x", await tenant(), "b")).status).toBe(403);
    const refusal = problem(404, "log-not-found", { detail: expect.stringContaining('"create"') });
    expect(await ingest(api, "x", await tenant({ actions: ["append"] }))).toMatchObject(refusal);
  });

  test.each(["a", ""])(
    "with the prefix %j has no room for a fourth body that unpacks to 8 MiB",
    async (prefix) => {
      const packed = gzipSync("x".padEnd(8 * MIB, "\n"));
      const headers = { ...(await tenant({ prefix })), ...asGzip };
      const released = Promise.withResolvers<void>();
      const held: Promise<unknown>[] = [];
      while (held.length < 3)
        await new Promise<void>((arrived) => {
          const happen = () => Promise.all([arrived(), released.promise]);
          api.nodes.events.push({ when: "before", matches: isCommand("append"), happen });
          held.push(ingest(api, packed, headers));
        });
      const detail = expect.stringContaining("too many bytes");
      expect(await ingest(api, packed, headers)).toMatchObject(problem(429, "too-many-requests", { detail }));
      released.resolve();
      await Promise.all(held);
      expect((await ingest(api, packed, headers)).status).toBe(200);
    },
  );

  test("pays for unpacking, also for bombs whose requests were all admitted first", async () => {
    const bomb = gzipSync(Buffer.alloc(9 * MIB));
    const headers = { ...(await tenant()), ...asGzip };
    await ingest(api, "x", await tenant({ prefix: "b" }), "b");
    const admitted: ReadableStreamDefaultController[] = [];
    const pull = (controller: ReadableStreamDefaultController): void => {
      if (admitted.push(controller) < 40) return;
      for (const one of admitted) {
        one.enqueue(bomb);
        one.close();
      }
    };
    const sending = Array.from({ length: 40 }, () => {
      const init = { headers, body: new ReadableStream({ pull }, { highWaterMark: 0 }), duplex: "half" };
      return api.send("POST", "/v1/logs/a/ingest", init);
    });
    const statuses = (await Promise.all(sending)).map(({ status }) => status);
    expect(new Set(statuses)).toEqual(new Set([413, 429]));
    expect(statuses.filter((status) => status === 413).length).toBeLessThan(15);
  });
});

test.each([
  ["an object", '{"level":"info"}', asJson, 400],
  ["an array", "[1,2]", asJson, 400],
  ["lines as JSON", "{}\n{}", asJson, 400],
  ["NDJSON", '{"level":"info"}', { "Content-Type": "application/x-ndjson" }, 400],
  ["1,001 lines", '{"json":1}\n'.repeat(1_001), { "Content-Type": "application/x-ndjson" }, 413],
  ["a long text", numbered(2).join(`${".".repeat(MIB - 9)}\n`), { "Content-Type": "text/plain" }, 413],
  ["gzip", new Uint8Array(gzipSync("{}")), asGzip, 415],
])("/records refuses %s, and names this route", async (_, body, headers, status) => {
  const detail = expect.stringContaining("/ingest");
  expect((await api.append("a", body, headers)).json).toMatchObject({ status, detail });
  expect((await ingest(api, body, headers)).status).toBe(200);
});
