import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { pack, unpack } from "../../../../src/base/packed.ts";
import { ObjectRpcs } from "../../../../src/handlers/leader/turns/object-rpcs.ts";
import type { Invocation, RunnerReport } from "../../../../src/handlers/rules/invocation.ts";
import { encodeReportFrame } from "../../../../src/handlers/wire/reports.ts";
import { startPlainTimer } from "../../../../src/isolate/timers.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { unpackWire } from "../../../../src/protocol/transport/wire-format.ts";
import { eachRecord, jobOf, runner } from "./invoking.ts";

setFlagsFromString("--expose-gc");
const gc: () => void = runInNewContext("gc");

it("a job that hangs keeps nothing of its invocation in memory, at the leader or in the runner", async () => {
  const watched = new Map<string, WeakRef<object>>();
  const watch = (what: string, value: unknown): void => void watched.set(what, new WeakRef(Object(value)));
  const [hang, reported] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const handler = eachRecord(({ json }) => json === "hang" && hang.promise);
  const { readable, writable } = new TransformStream();
  const writer = writable.getWriter();
  const send = (report: RunnerReport): void => {
    watch("the runner's result", report[0]?.[1]);
    void writer.write(encodeReportFrame(report));
  };
  const close = () => writer.close();
  const fetch = async (_: string, { body }: { readonly body: Uint8Array }) => {
    const { jobs } = unpackWire(body)[0] as Invocation;
    watch("the request", body.buffer);
    watch("the runner's job", jobs[1]);
    void runner().invoke(handler, jobs, send).then(close);
    return new Response(readable);
  };
  const leader = new ObjectRpcs({
    id: {} as DurableObjectId,
    env: { TIMBERLINE_RUNNERS: { idFromName: String, get: () => ({ fetch }) } } as unknown as Env,
    address: () => ({ shard: "main", id: 1, region: "" }),
    until: (work) => work,
    guard: (run) => run(),
    after: startPlainTimer,
  });
  const invocation = (): Invocation => {
    const jobs = [jobOf(["hang"]), jobOf(["x".repeat(100_000)])];
    watch("the leader's job", jobs[1]);
    const expected = { pattern: "in/*", hasState: false, version: 0, knownForMs: 0 };
    return { handler: "bill", runner: 0, expected, jobs };
  };
  leader.invoke(invocation(), 60_000, (report) => {
    watch("the leader's result", report[0]?.[1]);
    reported.resolve();
  });
  await reported.promise;
  await setImmediate();
  // The shared decoder remembers its last input.
  unpack(pack([]));
  gc();
  expect(watched.size).toBe(5);
  expect([...watched].filter(([, value]) => value.deref()).map(([what]) => what)).toEqual([]);
  hang.resolve();
});
