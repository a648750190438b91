import { execFile, spawn } from "node:child_process";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { Run } from "../../support/cli/program.ts";
import { holdUsualPort } from "../../support/cluster/usual-port.ts";

const run = promisify(execFile);
const directory = mkdtempSync(join(tmpdir(), "timberline-init-"));
const cwd = join(directory, "My.Log");
/** Removing a project's packages is slow on a busy disk. */
const removalMs = 60_000;
afterAll(() => rmSync(directory, { recursive: true }), removalMs);

/** In a process group of its own, so that all that it starts ends with the test. */
function start(env: NodeJS.ProcessEnv, command: string, ...args: readonly string[]): Run {
  const run = new Run(spawn(command, args, { cwd, env: { ...process.env, ...env }, detached: true }));
  // When wrangler fails in the middle of a build, its esbuild may stay, and keep the output open.
  run.child.once("exit", () => {
    try {
      process.kill(-Number(run.child.pid), "SIGKILL");
    } catch {
      // No process of the group is left.
    }
  });
  onTestFinished(() => run.stop());
  return run;
}

/** Two Wranglers that start at once may choose the same port for their inspectors, unless they get a 0. */
const startServer = (...options: readonly string[]): Run =>
  start({}, "npm", "start", "--", "--inspector-port", "0", ...options);

/** Its route `/greedy` makes more calls at once than a request may make. */
const greedyWorker = `import { DurableObject } from "cloudflare:workers";
export { TimberlineRunner, TimberlineNode } from "timberline";
export class Own extends DurableObject { greet() { return "hello"; } }
export default { async fetch({ url }, { OWN }) {
  const own = OWN.getByName("one");
  if (url.endsWith("/own")) return new Response(await own.greet());
  return Promise.all(Array.from({ length: 10_001 }, () => own.fetch("no address")));
} };`;

const ownObject = `
[[durable_objects.bindings]]
name = "OWN"
class_name = "Own"

[exports.Own]
type = "durable-object"
storage = "sqlite"
`;

describe("the project that timberline init makes", () => {
  let installation = "";

  beforeAll(async () => {
    const program = join(import.meta.dirname, "../../../dist/tools/cli/cli.js");
    const { stdout } = await run(process.execPath, [program, "init", "My.Log"], { cwd: directory });
    expect(stdout).toContain("npm install\n  npm start\n");
    // `npm run --silent` would otherwise pass its level on, and hide the warnings.
    const options = ["--prefer-offline", "--no-audit", "--no-fund", "--loglevel=warn"];
    installation = (await run("npm", ["install", ...options], { cwd })).stderr;
  }, 300_000);

  test("installs without a warning about install scripts", () => {
    expect(installation).not.toMatch(/install.scripts/);
  });

  test("starts without a token, and takes the first append and a tail", async () => {
    const server = startServer("--port", "0");
    const [, url = ""] = await server.until("stdout", /Ready on (\S+)/);
    const env = { TIMBERLINE_URL: url, XDG_CONFIG_HOME: directory };
    const append = start(env, "npx", "timberline", "append", "hello");
    append.child.stdin.end("first light\n");
    expect(await append.ended).toMatchObject({ code: 0, stdout: expect.stringContaining("1 record at 0") });
    const tail = start(env, "npx", "timberline", "tail", "hello", "-f");
    await tail.until("stdout", /^first light$/m);
  });

  test("prints no error when its leader is crashed under a reader", async () => {
    const server = startServer("--port", "0", "--persist-to", join(directory, "crash"));
    const [, url = ""] = await server.until("stdout", /Ready on (\S+)/);
    const log = new Timberline({ url }).log("hello");
    await log.append({ data: "before" });
    const tail = start(
      { TIMBERLINE_URL: url, XDG_CONFIG_HOME: directory },
      "npx",
      "timberline",
      "tail",
      "hello",
      "-f",
    );
    await tail.until("stdout", /^before$/m);
    // The tail may use a socket, so this adds a reader that uses HTTP.
    const poll = fetch(`${url}/v1/logs/hello/records?from=1&wait=30000`);

    const crash = await fetch(`${url}/v1/local/nodes/leader/abort`, { method: "POST" });
    const { crashed, leader, term } = (await crash.json()) as Record<string, number>;
    await log.append({ data: "after" });
    await tail.until("stdout", /^after$/m);
    expect(await (await poll).text()).toContain("after");
    await server.until("stdout", /POST \/v1\/local\/nodes\/leader\/abort 200.*GET \S+\/records 200/s);
    await server.stop();
    const { stdout, stderr } = await server.ended;
    expect(stdout).toContain(`Crashed node ${crashed}, the leader, as requested.\n`);
    expect(stdout).toContain(`Node ${leader} leads now, in term ${term}.\n`);
    expect(stdout + stderr).not.toMatch(/ERROR|Uncaught|did not answer/);
  });

  test("says at once if its Worker breaks a rule of Cloudflare, and leaves the Worker's own objects their methods", async () => {
    const saved = ["worker.ts", "wrangler.toml"].map(
      (name) => [join(cwd, name), readFileSync(join(cwd, name), "utf8")] as const,
    );
    onTestFinished(() => {
      for (const [path, text] of saved) writeFileSync(path, text);
    });
    writeFileSync(join(cwd, "worker.ts"), greedyWorker);
    appendFileSync(join(cwd, "wrangler.toml"), ownObject);
    const server = startServer("--port", "0");
    const [, url = ""] = await server.until("stdout", /Ready on (\S+)/);
    expect(await (await fetch(`${url}/own`)).text()).toBe("hello");
    await fetch(`${url}/greedy`);
    await server.until("stderr", /Cloudflare would refuse this: Too many/);
  });

  test("does not start beside a cluster that the command line would take for it", async () => {
    const other = await holdUsualPort();
    onTestFinished(() => void other.close());
    const { stdout, stderr } = await startServer().ended;
    expect(stdout + stderr).toMatch(/Address already in use \(127\.0\.0\.1:8787\)/);
  });

  test("can be deployed under the name of its directory", async () => {
    expect(readFileSync(join(cwd, "wrangler.toml"), "utf8")).toContain('name = "my-log"\n');
    const { stdout } = await run("npm", ["run", "deploy", "--", "--dry-run"], { cwd });
    expect(stdout).toContain("env.TIMBERLINE_RUNNERS (TimberlineRunner)");
  });

  test("has a cluster for tests, which lets the program end", async () => {
    const program = `import { startTimberline } from "timberline/testing";
      await using timberline = await startTimberline();
      await timberline.crash();
      console.log(await (await fetch(timberline.url + "/readyz")).text());`;
    const { stdout } = await run(process.execPath, ["--input-type=module", "--eval", program], { cwd });
    expect(JSON.parse(stdout)).toMatchObject({ status: "ready" });
  });

  test("type-checks, also with the routes that its README shows", async () => {
    const [, routes = ""] = /```ts\n(.*?)```/s.exec(readFileSync(join(cwd, "README.md"), "utf8")) ?? [];
    expect(routes).toContain("timberline()");
    writeFileSync(join(cwd, "routes.ts"), routes);
    await run("npx", ["tsc", "--singleThreaded"], { cwd });
  });

  test("overwrites nothing", async () => {
    writeFileSync(join(cwd, "worker.ts"), "// mine");
    const again = run("npx", ["timberline", "init"], { cwd });
    await expect(again).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining("worker.ts") });
    expect(readFileSync(join(cwd, "worker.ts"), "utf8")).toBe("// mine");
  });
});
