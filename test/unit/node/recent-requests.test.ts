import { expect, test } from "vitest";
import { RecentRequests } from "../../../src/node/requests/recent-requests.ts";
import { PendingRequest } from "../../../src/node/requests/waiting.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { filled, low } from "../../support/node/splitting.ts";

test("two copies of an append get one answer, whether the first is in flight or answered", () => {
  const cluster = filled();
  const copy: Request = { kind: "command", command: appendTo(low), id: "x" };
  const first = cluster.send("main/1", copy);
  const later = [cluster.ask("main/1", copy), cluster.ask("main/2", copy)];
  expect([...first, ...later]).toMatchObject(Array(3).fill({ outcome: { start: 3, duplicate: false } }));
});

test("a later copy learns the outcome of one that has timed out before its commit", () => {
  const cluster = filled();
  const copy: Request = { kind: "command", command: appendTo(low), id: "x" };
  cluster.network.latencyMs = 50;
  expect(cluster.ask("main/1", copy, 20)).toMatchObject({ reason: "outcome-unknown" });
  expect(cluster.ask("main/1", copy)).toMatchObject({ outcome: { start: 3 } });
});

test("an id is remembered for as long as its window is accepted, which is not for ever", () => {
  const recent = new RecentRequests();
  const { window } = recent;
  const ignore = (): void => {};
  const isFirst = (id: string) =>
    recent.isFirstCopy(id, new PendingRequest(ignore, () => ({ kind: "transferring" })), ignore);
  isFirst("x");
  for (let other = 0; recent.accepts(window); other += 1) {
    expect([isFirst("x"), other < 5_000]).toEqual([false, true]);
    isFirst(String(other));
  }
});

const call = (id: string, after?: string, log = low): Request => ({
  kind: "commands",
  commands: [appendTo(log)],
  id,
  ...(after && { after }),
});

test("a session's call runs only after the one that it names, and need not wait for its commit", () => {
  const cluster = filled();
  expect(cluster.ask("main/1", call("b", "a"))).toMatchObject({ reason: "out-of-order" });
  cluster.send("main/1", call("a"));
  expect(cluster.ask("main/1", call("b", "a"))).toMatchObject({ answers: [{ outcome: { start: 4 } }] });
  expect(cluster.ask("main/2", call("c", "b"))).toMatchObject({ answers: [{ outcome: { start: 5 } }] });
});

test("a session's call does not run after one that was refused", () => {
  const cluster = filled();
  cluster.ask("main/1", call("a", undefined, "none"));
  expect(cluster.ask("main/1", call("b", "a"))).toMatchObject({ reason: "out-of-order" });
});
