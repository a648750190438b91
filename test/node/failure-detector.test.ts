import { expect, test } from "vitest";
import { answersOf } from "./fake-host.ts";
import type { Fleet } from "./fleet.ts";
import { batch, filled, low, options } from "./splitting.ts";

/** No election timeout ends during these tests. */
const patient = { ...options, electionTimeoutMs: 20_000, sleepAfterMs: 0 };

const stateOf = (fleet: Fleet) =>
  [1, 2, 3]
    .map((id) => fleet.node(`main/${id}`).status())
    .map((status) => [status?.currentTerm, status?.role]);

test("one waiting request, as that of a session, is enough to replace a silent leader", () => {
  const fleet = filled(patient);
  fleet.passes = (...ends) => !ends.includes("main/1");
  const since = fleet.host("main/2").now();
  expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ reason: "outcome-unknown" });
  expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3, term: 2 } });
  expect(fleet.host("main/2").now() - since).toBeLessThanOrEqual(3 * options.pingMs);
});

test("a follower that alone can't reach the leader deposes nobody, and follows again later", () => {
  const fleet = filled(patient);
  fleet.passes = (...ends) => !(ends.includes("main/1") && ends.includes("main/2"));
  for (let round = 0; round < 5; round += 1) fleet.ask("main/2", batch(low, 3), 1_000);
  fleet.passes = () => true;
  fleet.pass(2_000);
  expect(stateOf(fleet)).toEqual([
    [1, "leader"],
    [1, "follower"],
    [1, "follower"],
  ]);
  fleet.ask("main/2", { kind: "leader" });
  expect(fleet.ask("main/2", batch(low, 3))).toMatchObject({ outcome: { start: 3 } });
});

test("two followers that suspect the leader at the same moment don't split the vote", () => {
  const fleet = filled(patient);
  fleet.passes = (...ends) => !ends.includes("main/1");
  fleet.latencyMs = 30;
  for (const node of ["main/2", "main/3"]) answersOf(fleet.node(node), { kind: "leader", suspects: [1] });
  fleet.pass(options.pingMs + 200);
  expect(stateOf(fleet).slice(1)).toEqual([
    [2, "leader"],
    [2, "follower"],
  ]);
});

test("the question who leads wakes nobody", () => {
  const fleet = filled();
  fleet.pass(2_000);
  for (const node of ["main/1", "main/2"]) {
    expect(fleet.ask(node, { kind: "leader" })).toEqual({ kind: "leader", leader: 1 });
    expect(fleet.node(node).status()?.asleep).toBe(true);
  }
});
