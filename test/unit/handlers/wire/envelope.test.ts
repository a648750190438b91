import { expect, test } from "vitest";
import { CodecError } from "../../../../src/base/packed.ts";
import { unwrapAnswer, wrapAnswer } from "../../../../src/handlers/wire/envelope.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { setUp } from "../../../support/handlers/api/call-fixture.ts";
import { HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { Harness } from "../../../support/worker/api/harness.ts";

test.each([
  { mode: "read" },
  { mode: "write", isRepeatable: false },
  { mode: "watch", waitMs: 1_000 },
] as const)("a $mode that only a later version knows is refused", (terms) => {
  const answer = new HandlerApp().ask({ kind: "layer", ...terms, body: { kind: "later" } });
  expect(answer).toMatchObject({ kind: "failure", reason: "upgrade-in-progress" });
});

test("the answer to another kind of request is not taken for a state", () => {
  const request = { kind: "state", handler: "bill", name: "in/a" } as const;
  expect(() => unwrapAnswer(request, wrapAnswer({ kind: "state-changed" }))).toThrow(CodecError);
  expect(() => unwrapAnswer(request, { kind: "layer", body: null })).toThrow(CodecError);
});

test("a new isolate follows an alias to the state of a fork", async () => {
  const { app, api, bill } = await setUp();
  const source = nameIn("main", "in/source-");
  const fork = nameIn("main~8", "in/fork-");
  const path = `logs/${encodeURIComponent(fork)}`;
  app.split();
  await bill.call(source, { json: 1 });
  await api.sendJson("PUT", `/v1/${path}`, { fork: { source } });
  await bill.call(fork, { json: 2 });

  const isolate = new Harness({}, new ScriptedNodes(app.cluster));
  const reader = isolate.within("", { authorize: () => ({ subject: null, actions: ["read"], prefix: "" }) });
  expect((await reader.send("GET", `/v1/handlers/bill/${path}/state`)).json).toMatchObject({ position: 2 });
});
