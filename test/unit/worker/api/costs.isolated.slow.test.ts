import { expect, test, vi } from "vitest";
import { parseMessage } from "../../../../src/protocol/sessions/input.ts";
import { searchSize } from "../../../support/suite/nightly.ts";
import { Harness } from "../../../support/worker/api/harness.ts";

/**
 * What a text may be full of: characters that expressions and loops look for, and pieces of what the API
 * takes.
 */
const runs = [
  ...["/", "[", "{", '"', "\\", " ", "%", "0", "a", ".", ",", ";", "=", "-", "*", "\n", "\r"],
  ...["a/", "a,", "a=", "[]", '\\"', " charset=", "%0A"],
];

/** The length of a text in a URL or a header, and in a body, characters. */
const lengths = { url: 16_384, body: 65_536 };

/** Does something with a text that has about this length. */
type Act = (length: number) => unknown;

/** A run with an end that no pattern of the API takes, so that each of them must give up. */
const full = (run: string, length: number): string => `${run.repeat(length / run.length)}!\n`;

/** The time that this thread works, in milliseconds. Other threads and programs do not count. */
async function timeOf(act: Act, length: number): Promise<number> {
  const before = process.threadCpuUsage();
  await act(length);
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1_000;
}

/** The least of several times: the others include the work of the compiler or of the garbage collector. */
async function leastTimeOf(act: Act, length: number): Promise<number> {
  const times: number[] = [];
  for (let nth = 0; nth < 5; nth += 1) times.push(await timeOf(act, length));
  return Math.min(...times);
}

/**
 * Whether a text takes longer than its two halves, and these longer than its eight eighths: two and four
 * times, if each character looks at all others. One comparison is not enough, because the runtime gets slower
 * by a step at some length. Most texts take so little that this needs no closer look.
 */
async function costsTooMuch(act: Act, length: number): Promise<boolean> {
  const noticeableMs = 20;
  if ((await timeOf(act, length)) < noticeableMs) return false;
  // The clock of a thread moves in steps of some ms, so one part alone may seem to take no time.
  const inParts = (parts: number): Promise<number> =>
    leastTimeOf(async () => {
      for (let nth = 0; nth < parts; nth += 1) await act(length / parts);
    }, length);
  const [eighths, halves, whole] = [await inParts(8), await inParts(2), await inParts(1)];
  return whole >= noticeableMs && whole > 1.4 * halves && halves > 2 * eighths;
}

test("an expression that looks at each pair of characters is noticed", async () => {
  const act: Act = (length) => /\/+$/.test(full("/", length));
  await expect.poll(() => costsTooMuch(act, lengths.url)).toBe(true);
});

// biome-ignore lint/suspicious/noExplicitAny: a part of the document, of any shape
type Schema = any;

const harness = new Harness({ TIMBERLINE_ADMIN_TOKEN: "secret", TIMBERLINE_JWT_SECRET: "another secret" });
const admin = { Authorization: "Bearer secret" };

async function send(method: string, path: string, init: RequestInit = {}): Promise<number> {
  const headers = { ...admin, ...init.headers };
  const response = await harness.request(method.toUpperCase(), path, { ...init, headers });
  await response.body?.cancel();
  return response.status;
}

const document: Schema = (await harness.send("GET", "/openapi.json")).json;

const known = (schema: Schema): Schema =>
  schema.$ref === undefined ? schema : known(document.components.schemas[schema.$ref.split("/").at(-1)]);

/** A value that fits a schema. */
function fitting(schema: Schema): unknown {
  const {
    example,
    enum: values,
    oneOf,
    type,
    required = [],
    properties,
    items,
    minItems,
    minimum,
  } = known(schema);
  if (example !== undefined) return example;
  if (values !== undefined) return values[0];
  if (oneOf !== undefined) return fitting(oneOf[0]);
  const [first] = [type].flat();
  if (first === "object")
    return Object.fromEntries(required.map((name: string) => [name, fitting(properties[name])]));
  if (first === "array") return minItems > 0 ? [fitting(items)] : [];
  return first === "string" ? "a" : first === "boolean" ? false : (minimum ?? 1);
}

/** Values that have `text` in one place, once in each place of a schema, and fit it otherwise. */
function* withText(schema: Schema, text: string): Generator<unknown> {
  const { oneOf = [], type, properties = {}, items, required = [], additionalProperties } = known(schema);
  for (const one of oneOf) yield* withText(one, text);
  const types = [type].flat();
  if (types.includes("string") || (type === undefined && oneOf.length === 0)) yield text;
  if (types.includes("array")) for (const item of withText(items, text)) yield [item];
  if (!types.includes("object")) return;
  const whole = fitting(schema) as Record<string, unknown>;
  const least = Object.fromEntries(
    required.map((name: string) => [name, whole[name] ?? fitting(properties[name])]),
  );
  for (const [name, member] of Object.entries(properties))
    for (const value of withText(member, text)) yield { ...least, [name]: value };
  if (additionalProperties !== false) yield { ...whole, [text]: text };
}

/** The operations of the API. */
const operations = Object.entries<Schema>(document.paths).flatMap(([path, item]) =>
  Object.entries<Schema>(item).map(([method, operation]) => ({ method, path, ...operation })),
);

const valid: Readonly<Record<string, string>> = { id: "1", name: "internal" };

/** The path of an operation, with values for its parameters. */
const pathOf = (path: string, values: Readonly<Record<string, string>> = {}): string =>
  path.replaceAll(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name] ?? valid[name] ?? "a"));

/** The headers that an operation looks at. */
async function headersOf(method: string, path: string, init: RequestInit): Promise<readonly string[]> {
  const get = vi.spyOn(Headers.prototype, "get");
  await send(method, pathOf(path), init);
  const names = get.mock.calls.map(([name]) => name.toLowerCase());
  get.mockRestore();
  return [...new Set(names)];
}

/** All that can be done with a run of this kind at an operation. */
async function* actsOf(operation: Schema, run: string): AsyncGenerator<readonly [string, number, Act]> {
  const { method, path, parameters = [], requestBody } = operation;
  const own = pathOf(path);
  for (const { name, in: part } of parameters) {
    if (part === "path")
      yield [name, lengths.url, (length) => send(method, pathOf(path, { [name]: full(run, length) }))];
    if (part === "query")
      yield [
        name,
        lengths.url,
        (length) => send(method, `${own}?${name}=${encodeURIComponent(full(run, length))}`),
      ];
  }
  const content = Object.entries<Schema>(requestBody?.content ?? {});
  const [type = "", { schema = {} } = {}] = content[0] ?? [];
  const init =
    content.length === 0
      ? { headers: admin }
      : { body: JSON.stringify(fitting(schema)), headers: { ...admin, "Content-Type": type } };
  for (const name of await headersOf(method, path, init)) {
    const value = (length: number): string => full(run, length).replaceAll(/[\r\n]/g, "\t");
    yield [
      name,
      lengths.url,
      (length) => send(method, own, { ...init, headers: { ...init.headers, [name]: value(length) } }),
    ];
  }
  for (const [type, { schema }] of content) {
    const headers = { ...admin, "Content-Type": type === "*/*" ? "text/plain" : type };
    // With the wrong token, a request would be refused before its body is read.
    expect(await send(method, own, { headers, body: "!" }), `${method} ${path}`).not.toBeOneOf([401, 403]);
    yield [type, lengths.body, (length) => send(method, own, { headers, body: full(run, length) })];
    const places = type === "application/json" ? [...withText(schema, "")].keys() : [];
    for (const place of places)
      yield [
        `${type}, text ${place}`,
        lengths.body,
        (length) =>
          send(method, own, {
            headers,
            body: JSON.stringify([...withText(schema, full(run, length))][place]),
          }),
      ];
  }
}

/** Each of these goes into every input of every operation, which takes about a second. */
const requestRuns = searchSize({ usual: ["/", "[", '"', " ", "0", "a,"], nightly: runs });

test.each(requestRuns)("no request costs more than its size if it is full of %j", async (run) => {
  await send("PUT", "/v1/logs/a");
  const costly: string[] = [];
  for (const operation of operations)
    for await (const [where, length, act] of actsOf(operation, run))
      if (await costsTooMuch(act, length)) costly.push(`${operation.method} ${operation.path}: ${where}`);
  expect(costly).toEqual([]);
});

test("no path that has no route costs more than its size", async () => {
  const costly: string[] = [];
  for (const path of new Set(operations.map(({ path }) => pathOf(path)))) {
    for (const run of [path, path.replace("/v1", "")])
      if (await costsTooMuch((length) => send("GET", `${run.repeat(length / run.length)}%0A`), lengths.url))
        costly.push(run);
  }
  expect(costly).toEqual([]);
});

test.each(runs)("no message of a session costs more than its size if it is full of %j", async (run) => {
  const { SessionClientMessage: schema } = document.components.schemas;
  const read = (text: string): void => {
    const message = parseMessage(text);
    try {
      if (message?.kind === "append") message.batch();
    } catch {
      // It is refused.
    }
  };
  const acts: Act[] = [(length) => read(full(run, length))];
  for (const place of [...withText(schema, "")].keys())
    acts.push((length) => read(JSON.stringify([...withText(schema, full(run, length))][place])));
  const costly: number[] = [];
  for (const [at, act] of acts.entries()) if (await costsTooMuch(act, lengths.body)) costly.push(at);
  expect(costly).toEqual([]);
});
