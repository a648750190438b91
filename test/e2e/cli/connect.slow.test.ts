import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { OutcomeUnknownError } from "../../../src/client/errors.ts";
import { runDoctorChecks } from "../../../src/tools/cli/commands/status.ts";
import { connect } from "../../../src/tools/cli/connect.ts";
import { exitCodeOf, explainError } from "../../../src/tools/cli/failure.ts";
import { makeProgram } from "../../../src/tools/cli/program.ts";

const settings = mkdtempSync(join(tmpdir(), "timberline-settings-"));
afterAll(() => {
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  rmSync(settings, { recursive: true });
});

beforeEach(() => {
  vi.stubEnv("XDG_CONFIG_HOME", settings);
  vi.stubEnv("TIMBERLINE_URL", "");
  vi.spyOn(process, "cwd").mockReturnValue(settings);
});

/** Requests fail with this code of Node. */
function failing(code: string): ReturnType<typeof connect>["timberline"] {
  const cause = Object.assign(new Error(), { code });
  vi.stubGlobal("fetch", () => Promise.reject(new TypeError("fetch failed", { cause })));
  return connect({}).timberline;
}

test("without an address it is the cluster of this machine, and the error says how to start one", async () => {
  const error = await failing("ECONNREFUSED")
    .logs()
    .next()
    .catch((error: unknown) => error);
  expect(explainError(error)).toBe(
    "http://127.0.0.1:8787 does not answer (ECONNREFUSED). Nothing was sent. Check the address, or start a cluster on this machine with `timberline dev`.",
  );
  expect(exitCodeOf(error)).toBe(1);
});

test("a project of cf and Vite never uses the cluster at the default address", () => {
  const folder = mkdtempSync(join(settings, "cf-"));
  vi.spyOn(process, "cwd").mockReturnValue(folder);
  writeFileSync(join(folder, "cloudflare.config.ts"), 'const exportName = "TimberlineNode";');
  writeFileSync(join(folder, "package.json"), "{}");
  expect(connect({}).target.url).toBe("http://127.0.0.1:8787");
  writeFileSync(join(folder, "package.json"), '{ "devDependencies": { "@cloudflare/vite-plugin": "2" } }');
  expect(() => connect({})).toThrow(/cf dev.*--url/);
  expect(connect({ url: "http://localhost:5173" }).target.url).toBe("http://localhost:5173");
});

test("a first write whose connection breaks may have happened", async () => {
  const error = await failing("ECONNRESET")
    .log("a")
    .deleteSnapshot()
    .catch((error: unknown) => error);
  expect(error).toBeInstanceOf(OutcomeUnknownError);
  expect(exitCodeOf(error)).toBe(4);
});

test("a cluster that answered before is waited for, and the command says so once", async () => {
  const answers = [
    Response.json({ logs: [], cursor: "a" }),
    null,
    null,
    Response.json({ logs: [], cursor: null }),
  ];
  vi.stubGlobal("fetch", async () => answers.shift() ?? Promise.reject(new TypeError("fetch failed")));
  const said = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await connect({}).timberline.logs().next();
  expect(said.mock.calls).toEqual([
    ["http://127.0.0.1:8787 does not answer (fetch failed). Trying again.\n"],
  ]);
  said.mockRestore();
});

test("an answer of another program is shown while the command tries again", async () => {
  const strange = () => new Response("Internal Server Error", { status: 500 });
  const answers = [strange(), strange(), Response.json({ logs: [], cursor: null })];
  vi.stubGlobal("fetch", async () => answers.shift());
  const said = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await connect({}).timberline.logs().next();
  expect(said.mock.calls).toEqual([
    ['The answer 500 did not come from Timberline: "Internal Server Error". Trying again.\n'],
  ]);
  said.mockRestore();
});

test("a write that is not sent again after a lost answer is never said to be", async () => {
  const noLeader = { type: "/problems/no-leader", title: "", status: 503, detail: "No leader." };
  const answers = [Response.json(noLeader, { status: 503, headers: { "Retry-After": "0" } })];
  vi.stubGlobal("fetch", async () => answers.shift() ?? Promise.reject(new TypeError("fetch failed")));
  const said = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await expect(connect({}).timberline.log("a").deleteSnapshot()).rejects.toThrow(OutcomeUnknownError);
  expect(said.mock.calls).toEqual([["No leader. Trying again.\n"]]);
  said.mockRestore();
});

test("the help has its commands in groups, and none outside of them", () => {
  const headings = makeProgram()
    .helpInformation()
    .match(/^\S.*:$/gm);
  expect(headings).toEqual(["Options:", "Work with logs:", "Build:", "Operate:", "Help:"]);
});

test("the help of each command explains its arguments, and has an example", () => {
  const leaves = (group: Command): readonly Command[] =>
    group.commands.length === 0 ? [group] : group.commands.flatMap(leaves);
  for (const command of leaves(makeProgram())) {
    if (command.name() === "complete") continue;
    let help = "";
    command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
    expect(help).toMatch(new RegExp(`\\nExample:\\n  timberline .*\\b${command.name()}\\b`));
    expect(command.registeredArguments.filter(({ description }) => description === "")).toEqual([]);
  }
});

test("a command says why it waits", async () => {
  const problem = { type: "/problems/unavailable", title: "", status: 503, detail: "Not now." };
  const silent = () => Response.json(problem, { status: 503, headers: { "Retry-After": "0" } });
  const answers = [silent(), silent(), Response.json({})];
  vi.stubGlobal("fetch", async () => answers.shift());
  const said = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await connect({})
    .timberline.cluster()
    .changeMembers({ remove: [2] });
  expect(said.mock.calls).toEqual([["Not now. Trying again.\n"]]);
  said.mockRestore();
});

test("if Cloudflare does not run the Worker any more today, commands and doctor say so at once", async () => {
  const fetch = vi.fn(async () => new Response("error code: 1027", { status: 429 }));
  vi.stubGlobal("fetch", fetch);
  const client = connect({});
  const problem = { kind: "account-limit", accountLimit: { name: "requests" } };
  await expect(client.timberline.log("a").append({ data: "x" })).rejects.toMatchObject({ problem });
  expect(fetch).toHaveBeenCalledOnce();
  const { value: check } = await runDoctorChecks(client, "0").next();
  expect(check).toMatchObject({ level: "down", text: expect.stringContaining("resets at 00:00 UTC") });
});

/** Runs a command against these answers, and then a refusal. Returns what it has said. */
async function saidBy(
  args: readonly string[],
  answer: (url: string) => Response | undefined,
): Promise<string> {
  vi.stubGlobal("fetch", async (url: URL) => answer(String(url)) ?? problemOf("forbidden", 403));
  const said = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => said.mockRestore());
  await expect(makeProgram().parseAsync(args, { from: "user" })).rejects.toThrow();
  return said.mock.calls.join("");
}

const problemOf = (kind: string, status: number): Response =>
  Response.json({ type: `/problems/${kind}`, title: "", status, detail: "Not now." }, { status });

test.each([
  [true, /^No node answers.* Trying again\.\n$/],
  [false, /^Not now\. Trying again\.\n$/],
])("a backup says why it waits, by the status if there is one: %s", async (hasStatus, why) => {
  const answers = [problemOf("no-leader", 503)];
  const verdicts = [
    { kind: "no-majority", level: "down", nodes: [], text: "No node answers.", advice: "Wait." },
  ];
  const status = hasStatus
    ? Response.json({ configuration: null, members: [], leader: null, verdicts })
    : undefined;
  const answer = (url: string) => (url.includes("/backup") ? answers.shift() : status);
  expect(await saidBy(["backup", join(settings, "file")], answer)).toMatch(why);
});

test("an import says once that it waits for room", async () => {
  const file = join(settings, "records");
  writeFileSync(file, '{"seq":0,"timestamp":1,"headers":{},"data":"x"}\n');
  const answers = [problemOf("storage-full", 507), problemOf("storage-full", 507)];
  const answer = (url: string) =>
    url.includes("/restore") ? answers.shift() : problemOf("log-not-found", 404);
  expect((await saidBy(["import", "a", file], answer)).match(/The cluster is full/g)).toHaveLength(1);
});
