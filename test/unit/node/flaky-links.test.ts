import { expect, test } from "vitest";
import { FlakyLinks } from "../../../src/node/flaky-links.ts";

test.each([
  ["a failure that has just passed justifies a retry", 500, 1_000, true],
  ["an outage that has ended does not", 5_000, 1_000, false],
  ["a failure of a minute ago does not", 500, 60_000, false],
])("%s", (_, downMs, laterMs, isRetried) => {
  let now = 0;
  const links = new FlakyLinks(() => now);
  expect(links.takeRetry(2)).toBe(false);
  now += downMs;
  links.answered(2);
  now += laterMs;
  expect(links.takeRetry(3)).toBe(isRetried);
});
