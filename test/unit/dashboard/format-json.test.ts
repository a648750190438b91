import fc from "fast-check";
import { expect, test } from "vitest";
import { formatJson } from "../../../src/dashboard/logs/format-json.ts";

test("JSON is laid out as usual, and no number is rounded", () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom("", "  "), (json, indent) => {
      expect(formatJson(JSON.stringify(json, null, 3), indent)).toBe(JSON.stringify(json, null, indent));
    }),
  );
  expect(formatJson('{ "id": 674342688083283970 }')).toBe('{"id":674342688083283970}');
});
