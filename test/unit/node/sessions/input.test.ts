import fc from "fast-check";
import { expect, test } from "vitest";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { parseMessage } from "../../../../src/protocol/sessions/input.ts";

const record = fc.constantFrom(
  ...['{"data":"a\\n"}', '{"json":{"a":[1, 2]}}', '{"json":1,"headers":{"a":"b"}}', '{"base64":"AA=="}'],
  ...[
    '{"json":1,"headers":{"a":"b","a":"c"}}',
    "{}",
    '{"data":1}',
    '{"json":1,"data":"a"}',
    '{"json":"\\ud800"}',
    "1",
  ],
);
const member = fc.constantFrom(
  ...['"expected_seq":1', '"close":true', '"producer":{"id":"p","epoch":0,"seq":1}', '"fencing_token":"t"'],
  ...['"producer":{"id":"p,","epoch":0,"seq":1}', '"producer":{"id":"p","epoch":0,"seq":0.5}', '"log":"a b"'],
  ...['"producer":{"id":"p","epoch":0}', '"producer":{"id":"p","epoch":0,"seq":1,"x":1}', '"producer":null'],
  ...[7, -7, null].map((nonce) => `"producer":{"id":"p","epoch":0,"seq":1,"nonce":${nonce}}`),
  ...['"id":-1', '"id":9007199254740992', '"id":-0', '"__proto__":{}', '"kind":"follow"', '"producer":[]'],
  ...['"expected_seq":-1', '"other":1', '"log":""', '"records":[]', '"records":[{"data":"b"}]', '"id":"x"'],
);
const message = fc
  .tuple(
    fc.array(record, { maxLength: 3 }),
    fc.array(member, { maxLength: 2 }),
    fc.array(member, { maxLength: 1 }),
  )
  .map(([records, before, after]) => (name: string) => {
    const start = ['"kind":"append"', '"id":1', '"log":"a"', ...before];
    return `{${[...start, `"${name}":[${records.join(",")}]`, ...after].join(",")}}`;
  });

function outcome(text: string): unknown {
  const parsed = parseMessage(text);
  if (parsed?.kind !== "append") return parsed;
  const { batch, id, log, close, expected_seq, fencing_token, producer } = parsed;
  const conditions = { id, log, close, expected_seq, fencing_token, producer };
  try {
    return { ...conditions, batch: batch() };
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error;
    return { ...conditions, kind: error.kind, message: error.message };
  }
}

test("an append is the same whether its records are taken as they lie or parsed", () => {
  fc.assert(
    fc.property(message, (textWith) => {
      // A name with an escape is uncommon: such a message is parsed.
      expect(outcome(textWith("records"))).toEqual(outcome(textWith("r\\u0065cords")));
    }),
    { numRuns: 1_000 },
  );
});
