import { runInThisContext } from "node:vm";
import { expect, it, onTestFinished, vi } from "vitest";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { registeredHandler } from "../../../../src/handlers/runner/registry.ts";
import { handle } from "./declaring.ts";

const declare = (name: string, logs = "orders") => handle(name, { logs }, () => {});

/** Runs a module as Vite does. */
const load = (filename: string, code: string): Promise<void> =>
  runInThisContext(`async (declare, load) => { ${code} }`, { filename })(declare, load);

const declared = (prefix: string) => declarations().filter(({ name }) => name.startsWith(prefix));
const names = (prefix: string) => declared(prefix).map(({ name }) => name);

it("a module can't declare a name twice, and works once it is fixed", async () => {
  await expect(load("a.ts", 'declare("a1"); declare("a1", "other")')).rejects.toThrow("declared twice");
  expect(declared("a")).toMatchObject([{ pattern: "orders" }]);
  await load("a.ts", 'declare("a1"); declare("a2", "other")');
  expect(names("a")).toEqual(["a1", "a2"]);
});

it("a module that runs again replaces its handler, whether it was edited or not", async () => {
  await load("b.ts", 'declare("b")');
  const first = registeredHandler("b");
  await load("b.ts", 'declare("b")');
  expect(registeredHandler("b")).not.toBe(first);
  await load("b.ts", 'declare("b", "other")');
  expect(declared("b")).toMatchObject([{ pattern: "other" }]);
});

it("a renamed handler loses its old name, and the handlers of other modules stay", async () => {
  await load("c.ts", 'declare("c-old")');
  await load("other.ts", 'declare("c-other")');
  await load("c.ts", 'declare("c-new")');
  expect(names("c")).toEqual(["c-other", "c-new"]);
});

it("a top-level await between two handlers is no reload", async () => {
  await load("d.ts", 'declare("d1"); await null; declare("d2")');
  expect(names("d")).toEqual(["d1", "d2"]);
});

it("an edit of a module keeps the handlers of the modules that it imports", async () => {
  await load("main.ts", `await load("e.ts", 'await null; declare("e-imported")'); declare("e-old")`);
  await load("main.ts", 'declare("e-new")');
  expect(names("e")).toEqual(["e-imported", "e-new"]);
});

it("under Vite, only a handler that the main file does not lead to is reported", async () => {
  const error = vi.spyOn(console, "error").mockImplementation(() => {});
  onTestFinished(() => error.mockRestore());
  async function executeCallback(file: string, code: string, done: () => void): Promise<void> {
    await load(file, `await load("f.ts", 'await null; ${code}')`);
    done();
  }
  const run = (file: string, code: string) =>
    new Promise<void>((done) => void executeCallback(file, code, done));
  await run("virtual:cloudflare/worker-entry", 'declare("f-static")');
  await run("route.ts", 'declare("f-lazy")');
  expect(error.mock.calls).toEqual([[expect.stringContaining('"f-lazy" is imported lazily')]]);
});
