import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Timberline, type TimberlineOptions } from "../../src/client/index.ts";
import { LogStore } from "../../src/client/react/store.ts";
import { Fold, List, type View } from "../../src/client/react/views.ts";
import { FakeServer, problem } from "./fake-server.ts";

// The hook's store through outages and trims. `browser/react/` has the hook itself, in React.

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const counting = () => new Fold({ initial: 0, reduce: (count) => count + 1 });

/** A store whose network can fail. `shown` has what it has notified its subscriber of. */
function watch<Value extends object>(view: View<Value>, options: Partial<TimberlineOptions> = {}) {
  const server = new FakeServer(options);
  const network = { isDown: false };
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    if (network.isDown) throw new TypeError("offline");
    return server.options.fetch?.(url, init) ?? expect.unreachable();
  };
  const store = new LogStore(new Timberline({ ...server.options, fetch }).log("orders"), view);
  const shown: unknown[] = [];
  const unsubscribe = store.subscribe(() => shown.push(store.current()));
  onTestFinished(unsubscribe);
  return { server, network, store, shown, unsubscribe };
}

it.each([
  ["a WebSocket", {}],
  ["long polls", { WebSocket: null }],
])("over %s, it is connecting during an outage, and keeps its state", async (_, options) => {
  const { server, network, store } = watch(counting(), options);
  server.tail = 2;
  await pass(1_000);
  server.sockets[0]?.begin();
  expect(store.current()).toEqual({ status: "live", state: 2 });
  network.isDown = true;
  server.sockets[0]?.lose();
  await pass(31_000);
  expect(store.current()).toEqual({ status: "connecting", state: 2 });
  network.isDown = false;
  await pass(6_000);
  expect(store.current()).toEqual({ status: "live", state: 2 });
});

it("outlasts an outage at its start", async () => {
  const { network, shown } = watch(counting());
  network.isDown = true;
  await pass(200_000);
  network.isDown = false;
  await pass(6_000);
  expect(shown).toEqual([{ status: "live", state: 0 }]);
});

it("outlasts a token function that can't fetch at its start", async () => {
  const token = vi.fn(async () => "a token").mockRejectedValueOnce(new TypeError("Failed to fetch"));
  const { shown } = watch(counting(), { token });
  await pass(6_000);
  expect(shown).toEqual([{ status: "live", state: 0 }]);
});

it("notifies once when it has caught up, and once for many messages within a frame", async () => {
  const { server, shown } = watch(counting());
  server.tail = 1_001;
  await pass(100);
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
  server.sockets[0]?.begin();
  server.sockets[0]?.lose();
  await pass(1_000);
  expect(store.current()).toMatchObject(expected);
});
