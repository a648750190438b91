/** Each wrong set-up in real workerd, as a Worker of its own. They share one process, which saves time. */
import { join } from "node:path";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { afterAll, beforeAll, expect, test } from "vitest";
import { COMPATIBILITY_DATE } from "../../../src/tools/local/manifest.ts";
import { workerScript } from "../../../src/tools/local/worker-script.ts";

const of = (className: string, useSQLite = true) => ({ className, useSQLite });
const nodesIn = (scriptName: string) => ({ ...of("TimberlineNode"), scriptName });
const nodes = { TIMBERLINE_NODES: of("TimberlineNode") };
const both = { ...nodes, TIMBERLINE_RUNNERS: of("TimberlineRunner") };
const bindNodes = '{ "name": "TIMBERLINE_NODES", "class_name": "TimberlineNode" }';
const bindRunners = '{ "name": "TIMBERLINE_RUNNERS", "class_name": "TimberlineRunner" }';

type Setup = readonly [name: string, objects: Record<string, ReturnType<typeof of>>, fix: string];

const wrong: readonly Setup[] = [
  ["no-nodes", {}, bindNodes],
  ["no-runners", nodes, bindRunners],
  ["runners-as-nodes", { ...both, TIMBERLINE_NODES: of("TimberlineRunner") }, bindNodes],
  ["nodes-as-runners", { ...both, TIMBERLINE_RUNNERS: of("TimberlineNode") }, bindRunners],
  ["foreign-class", { ...both, TIMBERLINE_RUNNERS: of("Counter") }, bindRunners],
  ["no-sqlite", { ...both, TIMBERLINE_NODES: of("TimberlineNode", false) }, "new_sqlite_classes"],
  ["copy", { ...both, OWN: of("TimberlineNode"), TIMBERLINE_NODES: nodesIn("named") }, "leads to others"],
  ["bad-plan", both, 'TIMBERLINE_PLAN must be "free" or "paid"'],
];
const right: readonly Setup[] = [
  ["no-handlers", nodes, ""],
  ["named", { ...both, TIMBERLINE_NODES: nodesIn("named") }, ""],
  ["subclass", { ...both, TIMBERLINE_NODES: of("OwnNode") }, ""],
];

const logged: string[] = [];
let miniflare: Miniflare;

beforeAll(async () => {
  const script = await workerScript(join(import.meta.dirname, "worker/worker-setup.ts"));
  const workers = [...wrong, ...right].map(([name, durableObjects]) => ({
    name,
    script,
    modules: true,
    compatibilityDate: COMPATIBILITY_DATE,
    durableObjects,
    routes: [`${name}/*`],
    bindings: {
      SETUP: name,
      TIMBERLINE_PLAN: name === "bad-plan" ? "pro" : "free",
      // No test would end if a new cluster waited for this.
      TIMBERLINE_ELECTION_TIMEOUT_MS: "600000",
    },
  }));
  miniflare = new Miniflare({
    ...convertV4MiniflareOptions({ host: "127.0.0.1", cf: false, workers }),
    handleStructuredLogs: ({ message }) => void logged.push(message),
  });
  await miniflare.ready;
});
afterAll(() => miniflare.dispose());

const resultsOf = async (name: string) => (await miniflare.dispatchFetch(`http://${name}/`)).json();

test.each(wrong)("%s: each call fails with the fix, which is logged once", async (name, _, fix) => {
  logged.length = 0;
  const failure = { kind: "misconfigured", detail: expect.stringContaining(fix) };
  expect(await resultsOf(name)).toMatchObject(Array(5).fill(failure));
  await expect.poll(() => logged.at(-1)).toBe("done");
  // workerd has a warning of its own for a class without `fetch`.
  expect(logged.filter((line) => !line.includes("FetchEvent"))).toEqual([
    expect.stringContaining(fix),
    "done",
  ]);
});

test.each(right)("%s: each call works", async (name) => {
  expect(await resultsOf(name)).toEqual(Array(5).fill("ok"));
});

test("a handler in a lazily imported module fails locally too", async () => {
  const response = await miniflare.dispatchFetch("http://subclass/lazy");
  expect(await response.text()).toContain('"lazy" is declared after the Worker has started');
});
