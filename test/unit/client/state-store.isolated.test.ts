// The store of `useHandler`. `browser/react/` has the hook itself, in React.

import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { Timberline, type TimberlineOptions } from "../../../src/client/index.ts";
import { stateStore } from "../../../src/client/react/state-store.ts";
import { StateServer, stateOf } from "./state-server.ts";

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const live = (n: number) => ({ status: "live", state: { n } });

/** A component. `shown` has what it was notified of. */
function mount(client: Timberline, log = "lots/vase") {
  const { current, subscribe } = stateStore(client, "auction", log);
  const shown: unknown[] = [];
  const unmount = subscribe(() => shown.push(current()));
  onTestFinished(unmount);
  return { current, shown, unmount };
}

async function started(options: Partial<TimberlineOptions> = {}) {
  const server = new StateServer();
  const client = new Timberline({ ...server.options, ...options });
  const first = mount(client);
  await pass(5_000);
  return { server, client, first };
}

it("components share one reader, also if one replaces another, and the last one ends it", async () => {
  const { server, client, first } = await started();
  first.unmount();
  const others = [mount(client), mount(client)];
  expect(others[0]?.current()).toEqual(live(1));
  server.set(2);
  await pass(100);
  expect([server.reads, ...others.map(({ shown }) => shown)]).toEqual([1, [live(2)], [live(2)]]);
  for (const { unmount } of others) unmount();
  await pass(100);
  expect([server.readers, first.current()]).toEqual([[], { status: "connecting" }]);
});

it("another log or another client shares nothing", async () => {
  const { server, client } = await started();
  for (const { current } of [mount(client, "lots/lamp"), mount(new Timberline(server.options))])
    expect(current()).toEqual({ status: "connecting" });
});

it("a reset drops the state at once, with a push that is on its way", async () => {
  const { server, client, first } = await started();
  server.set(2);
  client.reset();
  await pass(0);
  expect(first.current()).toEqual({ status: "connecting" });
  server.current = stateOf(3);
  await pass(1_000);
  expect(first.shown).toEqual([live(1), { status: "connecting" }, live(3)]);
});

it("it keeps the state during an outage", async () => {
  const { server, first } = await started();
  server.isDown = true;
  server.cut();
  await pass(100_000);
  expect(first.current()).toEqual({ ...live(1), status: "connecting" });
});

it("it waits for a token function that fails at first", async () => {
  let token = "";
  const { first } = await started({ token: () => token });
  expect(first.current()).toMatchObject({ status: "connecting", error: { problem: { kind: "no-token" } } });
  token = "t";
  await pass(10_000);
  expect(first.current()).toEqual(live(1));
});

it("the end of the log drops the state, and a new component tries again", async () => {
  const { server, client, first } = await started();
  server.push("deleted");
  await pass(10_000);
  server.current = stateOf(5, 2);
  mount(client);
  await pass(1_000);
  const failed = { status: "failed", state: undefined, error: { problem: { kind: "log-not-found" } } };
  expect(first.shown).toMatchObject([live(1), failed, { ...live(5), error: undefined }]);
});
