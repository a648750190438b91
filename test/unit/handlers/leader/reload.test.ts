import { expect, it } from "vitest";
import { defineHandler, type HandlerOptions } from "../../../../src/handlers/runner/definition.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";

/** A handler that emits its name and the name of the record's log. */
const naming = (name: string, logs: string) =>
  defineHandler(
    name,
    { logs },
    { form: "record", run: (_, { emit, log }) => emit("out", { json: `${name} ${log}` }) },
  );

it("a wider pattern finds the old records of its new logs, and repeats none", async () => {
  const app = new HandlerApp();
  await app.deployAll([naming("bill", "in/a")]);
  app.append("in/a", 0);
  app.append("in/b", 0);
  await app.untilIdle();
  app.reload([naming("bill", "in/*")]);
  app.cluster.node(app.leader()).keepAlarm();
  await app.untilIdle();
  expect(app.read()).toEqual(["bill in/a", "bill in/b"]);
});

it("an added handler starts, and a removed one stops", async () => {
  const app = new HandlerApp();
  await app.deployAll([naming("old", "other/*")]);
  app.reload([naming("new", "in/*")]);
  app.append("other/a", 0);
  app.append("in/a", 0);
  await app.untilIdle();
  expect(app.read()).toEqual(["new in/a"]);
});

it("new options count at once, and a call in flight is not repeated", async () => {
  const app = new HandlerApp();
  let calls = 0;
  const run = (): Promise<void> => {
    calls += 1;
    return app.io(1_000);
  };
  const slow = (options: Partial<HandlerOptions>) =>
    defineHandler("bill", { logs: "in/*", ...options }, { form: "record", run });
  await app.deployAll([slow({ maxConcurrency: 1 })]);
  app.fill([0, 1]);
  await app.pass(100);
  expect(calls).toBe(1);
  app.reload([slow({ maxConcurrency: 3 })]);
  app.fill([2]);
  await app.pass(100);
  expect(calls).toBe(3);
  await app.untilIdle();
  expect(calls).toBe(3);
});
