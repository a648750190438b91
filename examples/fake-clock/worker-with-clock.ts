/**
 * Wraps a Worker so that a test can move its clock, as ../fake-clock.test.ts does. Never deploy this file.
 *
 * `startTimberline` runs the Worker in its own process, where a test runner's fake clock can't reach it.
 * Local nodes share `Date.now` with your code, so timestamps and timers follow this clock too.
 *
 * It doesn't move `new Date()`, or the alarms that drive heartbeats and retries. So use one node, and test
 * failures with the real clock.
 */
import { Hono } from "hono";
import worker from "./worker.ts";

export * from "./worker.ts";

const realNow = Date.now;
let aheadMs = 0;
Date.now = () => realNow() + aheadMs;

export default new Hono()
  .post("/skip-minutes/:count", (c) => {
    aheadMs += Number(c.req.param("count")) * 60_000;
    return c.body(null);
  })
  .all("*", (c) => worker.fetch(c.req.raw, c.env, c.executionCtx));
