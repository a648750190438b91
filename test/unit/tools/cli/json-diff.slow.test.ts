import { expect, test } from "vitest";
import { jsonDiff } from "../../../../src/tools/cli/json-diff.ts";

test.each([
  ['{"a":1,"b":[{}]}', '{"b":[{}],"a":1}', []],
  ['{"a":{"b":[1,2]}}', '{"a":{"b":[1,"2",3]}}', ["- .a.b[1]: 2", '+ .a.b[1]: "2"', "+ .a.b[2]: 3"]],
  ['{"a":null}', '{"b":{"c":0}}', ["- .a: null", '+ .b: {"c":0}']],
  ['{"a":[]}', '{"a":{}}', ["- .a: []", "+ .a: {}"]],
  ["{}", '{"__proto__":{},"a\\n+ b":1}', ["+ .__proto__: {}", '+ ."a\\n+ b": 1']],
])("the difference from %s to %s is %j", (before, after, lines) => {
  expect(jsonDiff(JSON.parse(before), JSON.parse(after))).toEqual(lines);
});
