import { expect, it } from "vitest";
import { CodecError } from "../../../../src/base/packed.ts";
import { handlerKeys, parseLogKey, sourceKeys } from "../../../../src/handlers/rules/keys.ts";
import { timerId } from "../../../../src/handlers/rules/state.ts";
import { batchOf, encodeValue } from "../../../support/handlers/rules/records.ts";

const output = { ...batchOf([1]), log: "out", isJson: true, seq: 0 };
const timer = { handler: "bill", log: "in/a", createdAt: 1, id: "7.x", at: 7.5, output };
const key = handlerKeys.timers("bill").at(timerId(timer));

it("a value keeps the fields of a later version", () => {
  const newer = { ...timer, priority: 2 };
  expect(key.decode(encodeValue(newer))).toEqual(newer);
});

it.each([
  ["a list", [timer]],
  ["a missing field", { handler: "bill" }],
  ["a null", { ...timer, output: null }],
  ["a wrong type further down", { ...timer, output: { ...output, records: "1" } }],
])("a key refuses %s", (_, value) => {
  expect(() => key.decode(encodeValue(value))).toThrow(CodecError);
});

it("a result needs a value or an error", () => {
  const result = sourceKeys.result("bill", "in/a", 1);
  expect(() => result.decode(encodeValue({ seq: 1, at: 1 }))).toThrow(CodecError);
});

it("a key tells its handler and its log, if it has one", () => {
  expect(parseLogKey(key.key)).toEqual({ kind: "timer", handler: "bill", log: "in/a", id: timerId(timer) });
  expect(parseLogKey(handlerKeys.fences().key)).toBeNull();
});
