import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import * as z from "zod";
import { Timberline, type TimberlineOptions } from "../../../src/client/index.ts";
import { LogStore } from "../../../src/client/react/store.ts";
import { Fold, List, type View } from "../../../src/client/react/views.ts";
import { FakeServer, problem } from "./fake-server.ts";

// The hook's store through outages and trims. `browser/react/` has the hook itself, in React.

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const counting = () => new Fold({ initial: 0, reduce: (count) => count + 1 });

/** A store whose network can fail. `shown` has what it has notified its subscriber of. */
function watch<Value extends object>(
  view: View<Value>,
  options: Partial<TimberlineOptions> = {},
  schema?: z.ZodType,
) {
  const server = new FakeServer(options);
  const network = { isDown: false };
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    if (network.isDown) throw new TypeError("offline");
    return server.options.fetch?.(url, init) ?? expect.unreachable();
  };
  const client = new Timberline({ ...server.options, fetch });
  const store = new LogStore(client, { name: "orders", schema }, view);
  const shown: unknown[] = [];
  const unsubscribe = store.subscribe(() => shown.push(store.current()));
  onTestFinished(unsubscribe);
  return { client, server, network, store, shown, unsubscribe };
}

it.each([
  ["a WebSocket", {}],
  ["long polls", { WebSocket: null }],
])("over %s, it is connecting during an outage, and keeps its state", async (_, options) => {
  const { server, network, store } = watch(counting(), options);
  server.tail = 2;
  await pass(1_000);
  await server.sockets[0]?.begin();
  expect(store.current()).toEqual({ status: "live", state: 2 });
  network.isDown = true;
  server.sockets[0]?.lose();
  await pass(31_000);
  expect(store.current()).toEqual({ status: "connecting", state: 2 });
  network.isDown = false;
  await pass(6_000);
  await server.sockets.at(-1)?.begin();
  await pass(100);
  expect(store.current()).toEqual({ status: "live", state: 2 });
});

it("becomes live in a browser without AbortSignal.any", async () => {
  using _ = vi.spyOn(AbortSignal, "any" as never, "get").mockReturnValue(undefined as never);
  const { server, store } = watch(counting());
  server.tail = 2;
  await pass(1_000);
  expect(store.current()).toEqual({ status: "live", state: 2 });
});

it("outlasts an outage at its start", async () => {
  const { network, store } = watch(counting());
  network.isDown = true;
  await pass(200_000);
  expect(store.current()).toMatchObject({
    status: "connecting",
    error: { problem: { kind: "unreachable" } },
  });
  network.isDown = false;
  await pass(6_000);
  expect(store.current()).toEqual({ status: "live", state: 0 });
});

it.each<[string, () => Promise<string | Response>]>([
  ["throws", () => Promise.reject(new Error("Not logged in yet"))],
  ["never answers", () => new Promise(() => {})],
  ["returns a page of HTML", async () => "<html>\n<h1>502</h1>\n</html>"],
  ["returns a failed response", async () => new Response("Unavailable", { status: 502 })],
])("reports a token function that %s, and recovers", async (_, broken) => {
  const token = vi.fn(broken);
  const { server, store } = watch(counting(), { token });
  await pass(40_000);
  expect(store.current()).toMatchObject({ status: "connecting", error: { problem: { kind: "no-token" } } });
  expect(server.requests).toEqual([]);
  token.mockImplementation(async () => new Response("token\n"));
  await pass(15_000);
  expect(store.current()).toEqual({ status: "live", state: 0 });
});

it("reports a token function that fails only later", async () => {
  const token = vi.fn(async () => "").mockResolvedValueOnce("token");
  const { server, store } = watch(counting(), { token, WebSocket: null });
  await pass(1_000);
  server.answers.push(problem("unauthorized", 401));
  await pass(70_000);
  expect(store.current()).toMatchObject({ status: "connecting", error: { problem: { kind: "no-token" } } });
});

it("fails with the TypeError of a schema", async () => {
  const bug = new TypeError("a bug");
  const { server, store } = watch(
    counting(),
    {},
    z.number().transform(() => {
      throw bug;
    }),
  );
  server.tail = 1;
  await pass(100);
  expect(store.current()).toEqual({ status: "failed", state: 0, error: bug });
});

it.each<[View<object>, object, object]>([
  [new List({}), { records: [] }, { records: [{ seq: 0 }] }],
  [counting(), { state: 0 }, { state: 1 }],
])(
  "drops what it shows at a reset, and starts again even after a failure (%#)",
  async (view, empty, full) => {
    const { client, server, shown } = watch(view);
    server.tail = 1;
    await pass(100);
    server.answers.push(problem("unauthorized", 401));
    client.reset();
    await pass(1_000);
    client.reset();
    await pass(1_000);
    expect(shown).toMatchObject([
      { status: "live", ...full },
      { status: "connecting", ...empty },
      { status: "failed", ...empty },
      { status: "connecting", ...empty },
      { status: "live", ...full },
    ]);
  },
);

it("notifies once when it has caught up, and once for many messages within a frame", async () => {
  const { server, shown } = watch(counting());
  server.tail = 1_001;
  await pass(100);
  await server.sockets[0]?.begin();
  for (let seq = 1_000; seq < 1_010; seq += 1) {
    server.sockets[0]?.sayRecords(seq, seq + 1);
    await pass(seq === 1_000 ? 100 : 1);
  }
  await pass(100);
  expect(shown).toEqual([1_001, 1_010].map((state) => ({ status: "live", state })));
});

it("counts no record twice if React subscribes again", async () => {
  const { server, store, unsubscribe } = watch(counting());
  server.tail = 2;
  await pass(100);
  unsubscribe();
  server.tail = 3;
  onTestFinished(store.subscribe(() => {}));
  await pass(100);
  expect(store.current()).toEqual({ status: "live", state: 3 });
});

it.each<[string, View<object>, object]>([
  ["a list begins again", new List({ limit: 2 }), { status: "live", records: [{ seq: 7 }, { seq: 8 }] }],
  ["a fold fails", counting(), { status: "failed", state: 2, error: { problem: { kind: "trimmed" } } }],
])("%s if a trim passes it", async (_, view, expected) => {
  const { server, store } = watch(view);
  server.tail = 2;
  await pass(100);
  server.tail = 9;
  server.answers.push(problem("trimmed", 410, { earliest: 5 }));
  await server.sockets[0]?.begin();
  server.sockets[0]?.say({ kind: "trimmed", reader: 1 });
  await pass(1_000);
  expect(store.current()).toMatchObject(expected);
});

it.each<[View<object>, object]>([
  [counting(), { state: 0 }],
  [new List({}), { records: [] }],
])("starts again when a restore has removed its records (%#)", async (view, empty) => {
  const { server, store } = watch(view, { WebSocket: null });
  server.tail = 3;
  await pass(1_000);
  expect(store.current()).not.toMatchObject(empty);
  server.answers.push(problem("history-changed", 410));
  while (server.answers.length > 0) await pass(1_000);
  server.tail = 0;
  await pass(40_000);
  expect(store.current()).toEqual({ status: "live", ...empty });
});

it.each([
  ["waits for a log that is not restored yet", 1, { status: "live", state: 2 }],
  ["fails for a deleted log, and keeps its state", 2, { status: "failed", state: 3 }],
])("%s", async (_, refusals, expected) => {
  const { server, store } = watch(counting(), { WebSocket: null });
  server.tail = 3;
  await pass(1_000);
  server.answers.push(...Array.from({ length: refusals }, () => problem("log-not-found", 404)));
  while (server.answers.length === refusals) await pass(10);
  server.tail = 2;
  await pass(40_000);
  expect(store.current()).toMatchObject(expected);
});

it("opened during a bad build, it says why it waits, and is live after the rollback", async () => {
  const { server, store } = watch(counting(), { WebSocket: null });
  server.answers.push(...Array.from({ length: 100 }, () => problem("misconfigured", 500)));
  await pass(20_000);
  expect(store.current()).toMatchObject({
    status: "connecting",
    error: { problem: { kind: "misconfigured" } },
  });
  server.answers.length = 0;
  server.tail = 2;
  await pass(40_000);
  expect(store.current()).toEqual({ status: "live", state: 2 });
});
