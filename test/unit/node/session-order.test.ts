import { expect, test } from "vitest";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { filled, low } from "../../support/node/splitting.ts";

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
