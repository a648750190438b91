import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

test("a Worker's client lets go of stopped requests, and a reset still reaches all others", async () => {
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal("navigator", { userAgent: "Cloudflare-Workers" });
  // The runtime holds a request by its timers and calls, and drops them when it stops the request.
  const timers: unknown[] = [];
  vi.stubGlobal("setTimeout", (run: unknown) => void timers.push(run));
  const client = new Timberline({ url: "http://localhost", fetch: () => new Promise(() => {}) });
  const append = () =>
    client
      .log("a")
      .append({ json: 1 })
      .catch(() => "ended");
  const onReset = vi.fn();
  client.onNextReset(() => onReset());

  const stopped = new WeakRef(append());
  await setImmediate();
  timers.length = 0;
  const running = Array.from({ length: 100 }, append);
  await setImmediate();
  collectGarbage();
  expect(stopped.deref()).toBeUndefined();

  client.reset();
  expect(await Promise.all(running)).toEqual(Array(100).fill("ended"));
  expect(onReset).toHaveBeenCalledOnce();
});
