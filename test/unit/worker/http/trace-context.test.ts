import { expect, test } from "vitest";
import { isSampled, traceContextOf, traceparentOf } from "../../../../src/worker/http/request-log.ts";

const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
const span = "00f067aa0ba902b7";

test("a request continues the trace of its header, with a number of its own", () => {
  const context = traceContextOf(`00-${traceId}-${span}-01`);
  expect(context).toEqual({ traceId, requestId: expect.stringMatching(/^[0-9a-f]{16}$/) });
  expect(context.requestId).not.toBe(span);
  expect(traceparentOf(context)).toBe(`00-${traceId}-${context.requestId}-01`);
});

test("a later version may say more", () => {
  expect(traceContextOf(`01-${traceId}-${span}-01-more`).traceId).toBe(traceId);
});

test.each([
  undefined,
  "",
  `00-${traceId}-${span}`,
  `00-${traceId}-${span}-01-more`,
  `ff-${traceId}-${span}-01`,
  `00-${"0".repeat(32)}-${span}-01`,
  `00-${traceId}-${"0".repeat(16)}-01`,
  `00-${traceId.toUpperCase()}-${span}-01`,
])("%s begins a new trace", (header) => {
  const context = traceContextOf(header);
  expect(context.traceId).toMatch(/^[0-9a-f]{32}$/);
  expect(context.traceId).not.toBe(traceId);
});

test("a share of the traces is sampled, and always the same ones", () => {
  const contexts = Array.from({ length: 10_000 }, () => traceContextOf(undefined));
  const sampled = contexts.filter((context) => isSampled(context, 0.1));
  // Six standard deviations.
  expect(Math.abs(sampled.length - 1_000)).toBeLessThan(180);
  expect(sampled.every((context) => isSampled({ ...context, requestId: span }, 0.1))).toBe(true);
  expect(contexts.every((context) => isSampled(context, 1) && !isSampled(context, 0))).toBe(true);
});
