import { expect, it } from "vitest";
import { PendingRequest } from "../../../src/node/requests/waiting.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";

const late: Answer = { kind: "failure", reason: "timeout", leader: null };

it("is answered once, and cleans up then", () => {
  const events: unknown[] = [];
  const pending = new PendingRequest(
    (answer) => events.push(answer),
    () => late,
  );
  pending.atEnd(() => events.push("clean"));
  pending.answer(late);
  pending.answer({ kind: "failure", reason: "busy", leader: 1 });
  expect(events).toEqual(["clean", late]);
});

it("cleans up at once what begins after it was answered", () => {
  const events: unknown[] = [];
  const pending = new PendingRequest(
    () => {},
    () => late,
  );
  pending.answer(late);
  pending.atEnd(() => events.push("clean"));
  expect(events).toEqual(["clean"]);
});
