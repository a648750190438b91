import { expect, it } from "vitest";
import { define, type HandlerOptions } from "../../../src/runner/definition.ts";
import { Scene } from "./scene.ts";

/** A handler that emits its name and the name of the record's log. */
const naming = (name: string, logs: string) =>
  define(
    name,
    { logs },
    { form: "record", run: (_, { emit, log }) => emit("out", { json: `${name} ${log}` }) },
  );

it("a wider pattern finds the old records of its new logs, and repeats none", async () => {
  const scene = new Scene();
  await scene.deployAll([naming("bill", "in/a")]);
  scene.append("in/a", 0);
  scene.append("in/b", 0);
  await scene.untilIdle();
  scene.reload([naming("bill", "in/*")]);
  scene.cluster.node(scene.leader()).keepAlarm();
  await scene.untilIdle();
  expect(scene.read()).toEqual(["bill in/a", "bill in/b"]);
});

it("an added handler starts, and a removed one stops", async () => {
  const scene = new Scene();
  await scene.deployAll([naming("old", "in/*")]);
  scene.reload([naming("new", "in/*")]);
  scene.append("in/a", 0);
  await scene.untilIdle();
  expect(scene.read()).toEqual(["new in/a"]);
});

it("new options count at once, and a call in flight is not repeated", async () => {
  const scene = new Scene();
  let calls = 0;
  const run = (): Promise<void> => {
    calls += 1;
    return scene.io(1_000);
  };
  const slow = (options: Partial<HandlerOptions>) =>
    define("bill", { logs: "in/*", ...options }, { form: "record", run });
  await scene.deployAll([slow({ maxConcurrency: 1 })]);
  scene.fill([0, 1]);
  await scene.pass(100);
  expect(calls).toBe(1);
  scene.reload([slow({ maxConcurrency: 3 })]);
  scene.fill([2]);
  await scene.pass(100);
  expect(calls).toBe(3);
  await scene.untilIdle();
  expect(calls).toBe(3);
});
