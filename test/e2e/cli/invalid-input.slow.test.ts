// A pipe can't be read again, so `append` stores every line before the first invalid one, and says so.
import { Readable } from "node:stream";
import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { RECORD_BYTES_MAX } from "../../../src/log/limits.ts";
import { makeProgram } from "../../../src/tools/cli/program.ts";
import { range } from "../../support/range.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/** Appends to a log that refuses each batch with the word "refused" in it. The command must fail. */
async function append(text: string, chunkBytes: number, options: readonly string[]) {
  const stored: number[] = [];
  const requests: string[] = [];
  vi.stubGlobal("fetch", async (url: string, { body, headers }: { body: string; headers: Headers }) => {
    if (body.includes("refused"))
      return Response.json({ type: "/problems/invalid-body", detail: "No." }, { status: 400 });
    const start = stored.length;
    const expectedSeq = Number(new URL(url).searchParams.get("expected_seq") ?? start);
    if (Number(headers.get("Producer-Seq")) !== requests.length || expectedSeq !== start)
      return new Response("Out of order", { status: 400 });
    requests.push(url);
    for (const { json, data } of JSON.parse(body).records) stored.push(Number(json ?? data));
    return Response.json({ start, end: stored.length, index: 1 });
  });
  const bytes = Buffer.from(text, "latin1");
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  );
  vi.spyOn(process, "stdin", "get").mockReturnValue(Readable.from(chunks) as typeof process.stdin);
  const write = vi.spyOn(process.stderr, "write").mockClear().mockReturnValue(true);
  const args = ["append", "a", "--url", "http://127.0.0.1:1", ...options];
  await expect(makeProgram().parseAsync(args, { from: "user" })).rejects.toThrow();
  return { stored, isClosed: requests.join().includes("close"), said: write.mock.calls.join("") };
}

test.each([
  ["json", "is not JSON", "oops"],
  ["json", "is not UTF-8", '"\xe9"'],
  ["json", "the log refuses", '"refused"'],
  ["records", "is not a record", "{}"],
  ["records", "the log refuses", '{"base64":"refused"}'],
  ["lines", "is too long", "x".repeat(RECORD_BYTES_MAX + 1)],
])("%s: all lines before one that %s are stored, and no others", async (format, _, invalid) => {
  const linesOf = (count: number) => range(0, count).map((n) => (format === "records" ? `{"json":${n}}` : n));
  const count = fc.oneof(fc.constantFrom(0, 1, 999, 1_000, 1_001), fc.nat(2_500));
  const chunkBytes = fc.constantFrom(500, 65_536, 2 * RECORD_BYTES_MAX);
  const options = fc.subarray(["--close", "--expected-seq=0"]);
  const property = fc.asyncProperty(count, count, chunkBytes, options, async (before, after, size, more) => {
    const text = [...linesOf(before), invalid, ...linesOf(after)].join("\n");
    const { stored, isClosed, said } = await append(text, size, ["--format", format, ...more]);
    expect({ stored, isClosed }).toEqual({ stored: range(0, before), isClosed: false });
    expect(said).toMatch(
      before === 0 ? /^Appended nothing/ : RegExp(`^Appended ${before} .*Everything before`),
    );
  });
  await fc.assert(property, { numRuns: 12, endOnFailure: true });
});

test("with --id only whole batches are stored, so that the corrected input can resume", async () => {
  const text = [...range(0, 2_500), "oops\n"].join("\n");
  const { stored, said } = await append(text, 65_536, ["--format", "json", "--id", "p"]);
  expect(stored).toEqual(range(0, 2_000));
  expect(said).toContain("Appended 2000 records at 0 to 1999. This did not finish. To resume:");
});
