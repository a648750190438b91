import { globSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

/** The places without I/O, which run anywhere. */
const pure = [
  "raft",
  "base",
  "store/map",
  "log",
  "backup/format",
  "handlers/rules",
  "handlers/map",
  "handlers/backup",
];
const shared = ["handlers/wire", "handlers/isolate"];
const inWorker = [...pure, "isolate", "protocol", "routing", "client", "wording", "worker"];

/** The places of ARCHITECTURE.md, each with the others that it may import. */
const places: Readonly<Record<string, readonly string[]>> = {
  raft: [],
  base: ["raft", "log"],
  store: ["raft", "base"],
  "store/map": ["raft", "base"],
  log: ["raft", "base", "store/map"],
  isolate: pure,
  protocol: [...pure, "isolate"],
  routing: [...pure, "isolate", "protocol"],
  node: [...pure, "store", "isolate", "protocol", "routing"],
  worker: [...inWorker, "backup/api"],
  "backup/format": ["raft", "base", "store/map", "log"],
  "backup/api": inWorker,
  "handlers/rules": ["base", "log"],
  "handlers/map": ["raft", "base", "store/map", "log", "handlers/rules"],
  "handlers/backup": pure,
  "handlers/leader": [...pure, "store", "isolate", "protocol", "routing", "node", ...shared],
  "handlers/runner": [...pure, "isolate", "protocol", "client", ...shared],
  "handlers/api": [...inWorker, "backup/api", ...shared],
  "handlers/wire": [...pure, "protocol"],
  "handlers/isolate": ["handlers/rules"],
  entry: [...inWorker, "node", "handlers"],
  client: [...pure, "protocol"],
  wording: [...pure, "client"],
  dashboard: [...pure, "protocol", "client", "wording"],
  tools: [...pure, "protocol", "routing", "client", "wording"],
};

/** The packages that a place must not reach, not even through other files. */
const foreignPackages: Readonly<Record<string, RegExp>> = {
  [`{${pure}}`]: /^(cloudflare:|node:|hono)/,
  isolate: /^(cloudflare:|node:|hono)/,
  protocol: /^(cloudflare:|node:)/,
  routing: /^(cloudflare:|node:|hono)/,
  "{store,node,handlers/leader}": /^(node:|hono)/,
  "handlers/runner": /^node:/,
  "{worker,backup/api,handlers/api}": /^node:/,
  client: /^(cloudflare:|node:|hono)/,
  wording: /^(cloudflare:|node:|hono)/,
  dashboard: /^(cloudflare:|node:|hono)/,
};

/** The layers within the places: what a folder must not import. */
const above: Readonly<Record<string, RegExp>> = {
  "handlers/rules": /^log\/state-machine\//,
  "protocol/transport": /^protocol\/(?!transport)/,
  "node/database": /^(isolate|protocol|routing)\//,
  "node/{archive,reading,requests,serving,splits,tasks}": /^(routing|protocol\/http)\//,
  "worker/{auth,http,reading}": /^worker\/(api|streams)\//,
  "worker/api": /^worker\/streams\//,
  "worker/streams": /^worker\/api\//,
  "client/ai": /^(?!client\/)/,
  "client/react": /^(?!client\/|react$)/,
  "tools/local": /^(raft|base|store|log|backup|handlers|routing|protocol\/transport)\//,
};

/** The folders and files of `node/`, from the bottom up. Each imports only from the rows before its own. */
const nodeLayers = [
  ["alarm.ts", "history.ts", "measures.ts"],
  ["database"],
  ["backup.ts", "known-splits.ts", "transactions.ts"],
  ["propose.ts"],
  ["host.ts"],
  ["comparison", "sickness"],
  ["tasks", "cycle-output.ts", "damaged.ts", "failure-detector.ts", "salvage.ts", "redirector.ts"],
  ["archive", "alarm-scheduler.ts", "shared-cycles.ts"],
  ["reading"],
  ["requests"],
  ["layer"],
  ["splits"],
  ["task-list.ts"],
  ["wiring.ts"],
  ["serving", "status.ts"],
  ["member.ts"],
  ["node.ts"],
  ["sessions", "object-host.ts"],
  ["node-object.ts"],
];

const src = join(import.meta.dirname, "../src");
const filesIn = (folder: string): string[] => globSync(`${folder}/**/*.{ts,tsx}`, { cwd: src });
const isFile = (target: string): boolean => /\.tsx?$/.test(target);

/** The imports of a file: a package by its name, a file by its path below `src`. */
function importsOf(file: string) {
  const text = readFileSync(join(src, file), "utf8");
  const found = text.matchAll(/^(?:import|export) (type )?[^;]*?from "(.+)";|import\("(.+?)"\)/gm);
  return Array.from(found, ([, type, named, loaded]) => {
    const name = named ?? loaded ?? "";
    const target = name.startsWith(".") ? join(dirname(file), name) : name;
    return { file, target, isType: type !== undefined };
  });
}

/** The imports of these files, and of all files that they import. */
function reachedFrom(files: readonly string[], { types }: { types: boolean }) {
  const reached = new Set(files);
  const counted = (file: string) => importsOf(file).filter(({ isType }) => types || !isType);
  for (const file of reached) for (const { target } of counted(file)) if (isFile(target)) reached.add(target);
  return [...reached].flatMap(counted);
}

test("each file in a folder of src/ has a place, and test/ has the same folders", () => {
  const folders = readdirSync(src).filter((name) => !isFile(name));
  const placed = new Set(Object.keys(places).flatMap(filesIn));
  expect(
    folders
      .flatMap(filesIn)
      .filter((file) => !placed.has(file))
      .sort(),
  ).toEqual(["handlers/handle.ts", "handlers/index.ts"]);
  expect(readdirSync(import.meta.dirname)).toEqual(expect.arrayContaining(folders));
});

test.each(Object.entries(places))("%s/ imports only from %j", (place, others) => {
  // The trial Worker is an entry point, like those at the top of src/.
  const trialWorker = ["tools/rehearsal/worker.ts", "tools/rehearsal/handlers.ts"];
  const files = filesIn(place).filter((file) => !trialWorker.includes(file));
  const isAllowed = (target: string) => [place, ...others].some((name) => target.startsWith(`${name}/`));
  expect(files.flatMap(importsOf).filter(({ target }) => isFile(target) && !isAllowed(target))).toEqual([]);
});

test.each(Object.entries(foreignPackages))("%s/ reaches no package like %s", (place, foreign) => {
  const imports = reachedFrom(filesIn(place), { types: true });
  expect(imports.filter(({ target }) => foreign.test(target))).toEqual([]);
});

test.each(Object.entries(above))("%s/ imports nothing from above", (folder, refused) => {
  const imports = filesIn(folder).flatMap(importsOf);
  expect(imports).not.toEqual([]);
  expect(imports.filter(({ target }) => refused.test(target))).toEqual([]);
});

test("the rules of logs don't know how the state machine stores them", () => {
  const imports = globSync("log/*.ts", { cwd: src }).flatMap(importsOf);
  expect(imports.filter(({ target }) => target.startsWith("log/state-machine/"))).toEqual([]);
});

test("the parts of node/ import only from lower layers, so they form no cycle", () => {
  expect(readdirSync(join(src, "node")).sort()).toEqual(nodeLayers.flat().sort());
  const partOf = (file: string) => file.split("/")[1] ?? "";
  const layerOf = (file: string) => nodeLayers.findIndex((parts) => parts.includes(partOf(file)));
  const imports = filesIn("node")
    .flatMap(importsOf)
    .filter(({ file, target }) => target.startsWith("node/") && partOf(target) !== partOf(file));
  expect(imports.filter(({ file, target }) => layerOf(target) >= layerOf(file))).toEqual([]);
});

test("only four files take objects from the bindings, so that no call leaves the jurisdiction", () => {
  const files = globSync("**/*.ts", { cwd: src, exclude: ["tools/{rehearsal,cli,local}/**"] });
  const takes =
    /\.(TIMBERLINE_NODES|TIMBERLINE_RUNNERS)\b|\{[^{}]*\b(TIMBERLINE_NODES|TIMBERLINE_RUNNERS)\b[^{}]*\} =/;
  expect(files.filter((file) => takes.test(readFileSync(join(src, file), "utf8"))).sort()).toEqual([
    "handlers/leader/turns/object-calls.ts",
    "node/node-object.ts",
    "routing/jurisdiction.ts",
    "routing/setup.ts",
  ]);
});

test("the client shares two small rules with the server, and a browser loads no other code of it", () => {
  const targets = reachedFrom(["client/index.ts"], { types: false }).map(({ target }) => target);
  const foreign = new Set(targets.filter((target) => !target.startsWith("client/")));
  expect([...foreign].sort()).toEqual(["base/soft-invariant.ts", "protocol/transport/settling.ts"]);
});

test("only timberline/react needs React, which is an optional peer dependency", () => {
  const imports = filesIn(".").flatMap(importsOf);
  const users = imports.filter(({ target }) => target === "react" || target === "client/react/index.ts");
  expect(users.map(({ file }) => file)).toEqual(["client/react/index.ts"]);
});
