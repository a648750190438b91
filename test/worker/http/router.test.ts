import fc from "fast-check";
import type { Result } from "hono/router";
import { RegExpRouter } from "hono/router/reg-exp-router";
import { TrieRouter } from "hono/router/trie-router";
import { expect, onTestFinished, test, vi } from "vitest";
import { ApiRouter } from "../../../src/worker/http/lazy-app.ts";
import { Harness } from "../api/harness.ts";

const { routes } = new Harness();
const segment = fc.constantFrom("a", "", "logs", "handlers", "members", "stream", "a%2Fb", "__ds", "é");
/** Paths that some route takes, and others that miss one by little. */
const path = fc
  .tuple(fc.constantFrom(...routes.map((route) => route.path)), fc.infiniteStream(segment), fc.boolean())
  .map(([pattern, segments, isLonger]) => {
    const filled = pattern.replaceAll(/:\w+(\{\.\+\})?|\*/g, () => segments.next().value ?? "");
    return isLonger ? `${filled}/${segments.next().value}` : filled;
  });

/** The routes that a request passes, with their parameters. */
function passed([handlers, stash]: Result<string>): unknown {
  return handlers.map(([route, params]) => [
    route,
    Object.fromEntries(
      Object.entries(params).map(([name, value]) => [
        name,
        stash === undefined ? value : stash[Number(value)],
      ]),
    ),
  ]);
}

test("each request passes the routes that a router of all patterns finds for it", () => {
  const router = new ApiRouter<string>();
  const ofAll = new TrieRouter<string>();
  routes.forEach(({ method, path: pattern }, at) => {
    for (const one of [router, ofAll]) one.add(method, pattern, `${at}: ${method} ${pattern}`);
  });
  const method = fc.constantFrom("GET", "POST", "PUT", "DELETE", "OPTIONS");
  fc.assert(
    fc.property(method, path, (asked, at) => {
      expect(passed(router.match(asked, at))).toEqual(passed(ofAll.match(asked, at)));
    }),
    { numRuns: 2_000 },
  );
});

test("appends compile only the routes of their method and section, once", () => {
  const compiled = vi.spyOn(RegExpRouter.prototype, "add");
  onTestFinished(() => compiled.mockRestore());
  const router = new ApiRouter<string>();
  for (const { method, path: pattern } of routes) router.add(method, pattern, pattern);
  for (const log of ["a", "b"]) router.match("POST", `/v1/logs/${log}/records`);
  const endings = compiled.mock.calls.map(([, pattern]) => pattern.split("/").at(-1));
  expect(endings).toEqual(["*", "fence", "trim", "close", "records"]);
});
