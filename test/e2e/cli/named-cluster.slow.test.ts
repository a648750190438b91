// A command names a remote cluster in its prompt, and before its first write.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { globalOptions } from "../../../src/tools/cli/command.ts";
import { makeProgram } from "../../../src/tools/cli/program.ts";

const folder = mkdtempSync(join(tmpdir(), "timberline-named-"));
const PROD = "https://prod.test/api";

beforeAll(() => {
  vi.stubEnv("XDG_CONFIG_HOME", folder);
  vi.stubEnv("TIMBERLINE_URL", "");
  vi.spyOn(process, "cwd").mockReturnValue(folder);
});

afterAll(() => {
  process.exitCode = undefined;
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  rmSync(folder, { recursive: true });
});

const members = ["weur", "eeur", "enam"].map((region, at) => ({ id: at + 1, region }));
const configuration = { index: 1, voters: [1, 2, 3], learners: [], outgoing: [], members };
/** One answer for all reads. It has enough to get most commands as far as their write. */
const anything = { shard: "0", leader: 1, members, configuration, verdicts: [], limits: {}, version: 1 };

/** Runs a command against a cluster that refuses all writes. */
async function run(...args: readonly string[]) {
  const stderr = vi.spyOn(process.stderr, "write").mockClear().mockReturnValue(true);
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const urls: string[] = [];
  let saidBeforeWrite: string | undefined;
  vi.stubGlobal("fetch", async (url: string, { method = "GET" }: RequestInit) => {
    if (method !== "GET") saidBeforeWrite ??= stderr.mock.calls.join("");
    if (urls.push(url) < 3 && method === "GET" && !/records|backup/.test(url)) return Response.json(anything);
    return Response.json({ type: "/problems/forbidden", detail: "No." }, { status: 403 });
  });
  const error = await makeProgram()
    .parseAsync(args, { from: "user" })
    .then(() => "", String);
  for (const name of Object.keys(globalOptions)) Reflect.deleteProperty(globalOptions, name);
  return { urls, error, saidBeforeWrite, said: stderr.mock.calls.join("") };
}

/** The arguments of the examples in the help. The files that they name are created. */
function examplesOf(command: Command): readonly (readonly string[])[] {
  if (/^(init|dev|rehearse|context|token|complet)/.test(command.name())) return [];
  if (command.commands.length > 0) return command.commands.flatMap(examplesOf);
  let help = "";
  command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
  const words = /Example:\n {2}timberline ([^<>|\n]*)/.exec(help)?.[1]?.match(/'.*?'|\S+/g) ?? [];
  return [words.map((word) => (/\.[a-z]+$/.test(word) ? fileNamed(word) : word.replaceAll("'", "")))];
}

function fileNamed(name: string): string {
  writeFileSync(join(folder, name), '{"seq":0,"timestamp":1,"data":"x"}\n');
  return join(folder, name);
}

test("adding a context switches nothing", async () => {
  await run("context", "add", "first", "--url", "https://first.test");
  expect((await run("logs", "ls")).urls[0]).toContain("http://127.0.0.1:8787");
  await run("context", "use", "first");
  await run("context", "add", "second", "--url", "https://second.test");
  expect((await run("logs", "ls")).urls[0]).toContain("https://first.test");
});

test("every command names the current context before it asks or writes, and otherwise does not", async () => {
  await run("context", "add", "prod", "--url", PROD);
  await run("context", "use", "prod");
  const name = `prod (${PROD})`;
  const seen = { prompts: 0, writes: 0 };
  for (const args of examplesOf(makeProgram())) {
    const first = await run(...args);
    const consent = /Add (--yes|--confirm \S+)/.exec(first.error)?.[1]?.split(" ");
    if (consent) expect(first.said + first.error, args.join(" ")).toContain(name);
    const { said, saidBeforeWrite } = consent ? await run(...args, ...consent) : first;
    if (saidBeforeWrite === undefined) expect(said, args.join(" ")).not.toContain(name);
    else expect(saidBeforeWrite, args.join(" ")).toContain(name);
    seen.prompts += Number(consent !== undefined);
    seen.writes += Number(saidBeforeWrite !== undefined);
  }
  expect(seen.prompts).toBeGreaterThanOrEqual(11);
  expect(seen.writes).toBeGreaterThanOrEqual(27);
});

test.each([
  [PROD, true],
  ["http://127.0.0.1.test", true],
  ["http://127.0.0.1:8788", false],
  ["http://localhost:5173/api/log", false],
  ["http://[::1]:8787", false],
])("a write to %s names its address: %s", async (url, isNamed) => {
  const { saidBeforeWrite } = await run("logs", "close", "a", "--yes", "--url", url);
  expect(saidBeforeWrite).toBe(isNamed ? `Cluster: ${url}\n` : "");
});
