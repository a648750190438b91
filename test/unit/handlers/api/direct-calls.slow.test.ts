/** The same calls go to two equal clusters, over HTTP and directly. Nobody may see a difference. */
import fc from "fast-check";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import * as z from "zod";
import { type CallOptions, directCalls, type OwnOptions, sendCall } from "../../../../src/client/calls.ts";
import type { RecordInput } from "../../../../src/client/codec.ts";
import { Connection } from "../../../../src/client/connection.ts";
import { serveDirectCall } from "../../../../src/handlers/api/direct-calls.ts";
import { handlerApi } from "../../../../src/handlers/api/routes.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { adminGrant } from "../../../../src/protocol/auth/grant.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import type { Vars } from "../../../../src/protocol/platform/vars.ts";
import { createApi } from "../../../../src/routing/context.ts";
import { createApp } from "../../../../src/worker/api/app.ts";
import { ownRequest } from "../../../../src/worker/http/body.ts";
import { type CallFault, ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { Ledger } from "../../../support/handlers/leader/ledger.ts";
import { range } from "../../../support/range.ts";

interface Step {
  readonly handler?: string;
  readonly log?: string;
  readonly record?: RecordInput;
  readonly options?: CallOptions;
  readonly vars?: Vars;
  /** What happens to the next requests to the leader. */
  readonly faults?: readonly CallFault[];
  readonly before?: (app: Ledger, nodes: ScriptedNodes) => unknown;
  /** Runs in the first attempt, whose schema then never answers. */
  readonly interrupt?: (connection: Connection, controller: AbortController) => unknown;
}

const FAILS = 13;
const erase = (app: Ledger) => app.ask({ kind: "command", command: { kind: "delete", name: "in/a" } });
const headers = Object.fromEntries(range(0, 64).map((at) => [at, ""]));

/** What each step's attempts end with, if the steps run in this order. */
const cases: readonly (readonly [outcomes: string, Step])[] = [
  ["log-not-found", { options: { create: false } }],
  ["ok", { options: { id: 'a"\\b' } }],
  ["ok", { options: { id: 'a"\\b' }, vars: { TIMBERLINE_LOG_REQUESTS: "1" } }],
  ["batch-mismatch", { options: { id: 'a"\\b' }, record: { json: 2 } }],
  ["not-found", { handler: "nobody", vars: { TIMBERLINE_LOG_REQUESTS: "1" } }],
  ["not-found", { log: "out" }],
  ["not-found", { log: "out/auth0|ann@example.com", vars: { TIMBERLINE_LOG_REQUESTS: "1" } }],
  ["ok", { options: { id: 'a"\\b', caller: "änna +&%41" }, record: { json: 2 } }],
  ["invalid-request", { options: { caller: "a".repeat(256) } }],
  ["invalid-request", { handler: "a b" }],
  ["invalid-request", { log: "in/%41 ä" }],
  ["invalid-request", { log: "#handlers" }],
  ["invalid-value", { record: { json: "five" } }],
  ["invalid-value", { record: { bytes: Uint8Array.of(1) } }],
  ["invalid-body", { record: { json: 1, headers } }],
  ["too-large", { record: { json: "x".repeat(1_100_000) } }],
  ["too-large", { record: { json: "x".repeat(9_000_000) } }],
  ["misconfigured", { vars: { TIMBERLINE_LOG_REQUESTS: "all" } }],
  ["call-failed", { record: { json: FAILS } }],
  ["too-many-requests ok", { faults: ["busy"] }],
  ["quota-exceeded", { faults: ["bytes-limit"] }],
  ["ok", { faults: ["lost-after"] }],
  ["internal ok", { before: (_, nodes) => vi.spyOn(nodes, "ask").mockRejectedValueOnce(new Error("a bug")) }],
  ["unreachable ok", { interrupt: () => vi.advanceTimersByTime(26_000) }],
  ["unreachable", { interrupt: (_, controller) => controller.abort(new Error("enough")) }],
  ["unreachable", { interrupt: ({ login }) => login.end() }],
  ["log-not-found", { before: erase }],
  ["log-not-found ok ok", { options: { recreate: true } }],
  [
    "call-pending call-pending",
    { before: (app) => Object.assign(app, { ioMs: 12_000 }), options: { timeout: "11s" } },
  ],
];

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance", "Date"] });
  vi.spyOn(console, "error").mockImplementation(() => {});
});

afterEach(() => {
  declarations().length = 0;
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function described(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  return { ...error, message: error.message, cause: described(error.cause) };
}

/** Returns all that the caller, the nodes and the Worker's log have seen of each step. */
async function play(way: "http" | "direct", steps: readonly Step[]) {
  const app = await new Ledger().open();
  app.broken.add(FAILS);
  const nodes = new ScriptedNodes(app.cluster);
  const api = createApi(nodes.world);
  const routes = createApp(api, handlerApi);
  const mount = { prefix: "", isOwn: true, authorize: async () => ({ ...adminGrant, subject: null }) };
  const executionCtx = {} as ExecutionContext;
  const seen = [];

  for (const [at, step] of steps.entries()) {
    const env = { ...step.vars, mount } as unknown as Env;
    const { connection, attempts, outcomes } = watchedConnection({
      url: "https://timberline",
      fetch(url, init) {
        if (way === "direct") expect(url).not.toContain("/calls");
        return routes.fetch(ownRequest(url, init), env, executionCtx);
      },
      ...(way === "direct" && { [directCalls]: (call) => serveDirectCall(api, { env, executionCtx }, call) }),
    });
    const controller = new AbortController();
    const { handler = "bill", log = "in/a", record = { json: 1 }, faults = [], interrupt } = step;
    const schema = z
      .int()
      .refine(
        () => !interrupt || attempts.length > 0 || new Promise(() => interrupt(connection, controller)),
      );
    declarations()[0] = app.definition({ schema });
    nodes.faults.set("main/1", [...faults]);
    step.before?.(app, nodes);
    const logged = vi
      .spyOn(console, "log")
      .mockClear()
      .mockImplementation(() => {});

    const options = { id: `call-${at}`, signal: controller.signal, ...step.options };
    const result = await sendCall(connection, handler, log, record, options).catch(described);
    await new Promise(setImmediate);

    const asked = nodes.asked
      .splice(0)
      .map(({ node, request, options }) => [node, request, options.timeoutMs]);
    const traces = withoutTraceIds([asked, logged.mock.calls]);
    seen.push({ result, outcomes: outcomes.join(" "), attempts, index: connection.index, traces });
  }
  return seen;
}

const withoutTraceIds = (value: unknown): string =>
  JSON.stringify(value).replace(/\b[0-9a-f]{16,32}\b/g, "id");

function watchedConnection(options: OwnOptions) {
  const attempts: unknown[] = [];
  const outcomes: string[] = [];
  const connection = new Connection({
    ...options,
    onAttempt({ error, durationMs: _, ...attempt }) {
      attempts.push({ ...attempt, error: described(error) });
      outcomes.push(Object(error).problem?.kind ?? "ok");
      // This ends the pause before a retry.
      if (error !== undefined) setImmediate(() => vi.advanceTimersByTime(4_000));
    },
  });
  return { connection, attempts, outcomes };
}

test("both ways have the same checks, retries, errors and log lines", async () => {
  const steps = cases.map(([, step]) => step);
  const direct = await play("direct", steps);
  expect(direct.map(({ outcomes }) => outcomes)).toEqual(cases.map(([outcomes]) => outcomes));
  expect(direct).toEqual(await play("http", steps));
});

test("they also agree when several things go wrong with one call", async () => {
  const quick = cases.filter(([outcomes]) => outcomes !== "too-large").map(([, step]) => step);
  const mixed = fc
    .shuffledSubarray(quick, { maxLength: 3 })
    .map((parts): Step => Object.assign({}, ...parts));
  const agree = fc.asyncProperty(fc.array(mixed, { minLength: 8, maxLength: 12 }), async (steps) => {
    expect(await play("direct", steps)).toEqual(await play("http", steps));
  });
  await fc.assert(agree, { numRuns: 5, endOnFailure: true });
});
