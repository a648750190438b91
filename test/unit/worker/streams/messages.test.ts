import fc from "fast-check";
import { expect, test } from "vitest";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { toRecords } from "../../../../src/worker/streams/messages.ts";

const value = fc.oneof(
  fc.json({ maxDepth: 2 }),
  fc.constantFrom(
    '"\\ud800"',
    '"\\ud83d\\ude00"',
    "01",
    "[1,]",
    '{"a":}',
    "",
    "é",
    `${"[".repeat(129)}${"]".repeat(129)}`,
  ),
);
const bodies = fc.oneof(
  value,
  fc.array(value, { maxLength: 4 }).map((values) => `[${values.join(" ,\n")}]`),
  fc.array(value, { maxLength: 2 }).map((values) => ` [${values.join(",")}] ]`),
);

function outcome(text: string): unknown {
  try {
    return toRecords(new TextEncoder().encode(text), "application/json").map(({ format, headers, value }) => {
      return { format, headers, value: [...value] };
    });
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { kind: error.kind, message: error.message };
  }
}

test("messages that are taken as they lie are those that are parsed, with the same problems", () => {
  fc.assert(
    fc.property(
      bodies.filter((text) => text !== ""),
      (text) => {
        // A byte-order mark is ignored, but makes a body uncommon: it is parsed.
        expect(outcome(text)).toEqual(outcome(`\u{feff}${text}`));
      },
    ),
    { numRuns: 1_000 },
  );
});
