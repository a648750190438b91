import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { InvocationResult } from "../../../src/core/handlers/invocation.ts";
import { encodeValue } from "../../../src/core/handlers/state.ts";
import { declarations } from "../../../src/isolate/declarations.ts";
import { ObjectCalls } from "../../../src/node/handlers/object-calls.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { handler } from "../../core/handlers/context.ts";
import { invocationOf } from "../../runner/invoking.ts";

const callsOf = (shard: string, env: object) =>
  new ObjectCalls({
    id: {} as DurableObjectId,
    env: env as Env,
    address: () => ({ shard, id: 1, region: "weur" }),
    until: (work) => work,
    guard: (run) => run(),
  });

it("the nodes of an earlier TIMBERLINE_CLUSTER run no handlers", () => {
  declarations.push(handler);
  onTestFinished(() => void declarations.pop());
  const runs = (shard: string) =>
    callsOf(shard, { TIMBERLINE_CLUSTER: "new" }).declarations.includes(handler);
  expect(["main", "main~8", "new", "new~8"].filter(runs)).toEqual(["new", "new~8"]);
});

describe("a call to a runner", () => {
  function resultOf(fetch: () => Promise<Response>): Promise<InvocationResult> {
    const calls = callsOf("main", { TIMBERLINE_RUNNERS: { idFromName: String, get: () => ({ fetch }) } });
    return new Promise((resolve) => calls.invoke(invocationOf([0]), 60_000, resolve));
  }

  it("that breaks after its headers is lost, so a record may be to blame", async () => {
    const body = new ReadableStream({ pull: (controller) => controller.error(new Error("reset")) });
    expect(await resultOf(async () => new Response(body))).toEqual({ kind: "lost" });
  });

  it("that breaks before them is made once more, and then blames no record", async () => {
    const handled = { kind: "handled", next: 11, outputs: [], skipped: [], failure: null };
    const broken = Object.assign(new Error("Network connection lost."), { retryable: true });
    const fetch = vi
      .fn()
      .mockRejectedValueOnce(broken)
      .mockResolvedValue(new Response(encodeValue(handled)));
    expect(await resultOf(fetch)).toEqual(handled);
    expect(await resultOf(() => Promise.reject(broken))).toMatchObject({ kind: "unavailable" });
  });
});
