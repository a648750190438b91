import { expect, test } from "vitest";
import { noLayer } from "../../support/node/no-layer.ts";
import { erase, holders, planted } from "./erasing.ts";

test("the log erases without a layer", () => {
  const cluster = planted();
  for (const machine of cluster.machines) {
    machine.layer = noLayer;
    cluster.restart(machine.name);
  }
  cluster.pass(10_000);

  erase(cluster);
  cluster.pass(60_000);
  expect(holders(cluster)).toEqual([]);
});

test("a step from an earlier term of the same leader erases nothing", () => {
  const cluster = planted();
  const step = (nonce: number | null = null) => {
    const position = { pass: "logs", after: "", nonce } as const;
    const answer = cluster.ask(1, { kind: "erase", name: "a", isPrefix: false, position });
    if (answer.kind !== "erase") throw new Error(JSON.stringify(answer));
    return answer;
  };
  const first = step();

  for (const to of [2, 1]) {
    cluster.ask(1, { kind: "transfer", to });
    cluster.pass(10_000);
    expect(cluster.node(to).status()?.role).toBe("leader");
  }

  const late = step(first.next?.nonce);
  expect(late.logs).toBe(0);
  expect(step(late.next?.nonce).logs).toBe(1);
});
