import { type ChildProcess, spawn } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, describe, expect, test } from "vitest";
import { lockDataDirectory } from "../../../src/tools/local/data-lock.ts";
import { type Ended, entry, Program, Run } from "../../support/cli/program.ts";
import { holdUsualPort } from "../../support/cluster/usual-port.ts";
import { holdsEntries } from "../../support/node/database/files.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-start-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** A shell in which another cluster was used before. */
const env: NodeJS.ProcessEnv = {
  ...process.env,
  TIMBERLINE_TOKEN: "that of another cluster",
  XDG_CONFIG_HOME: directory,
  TIMBERLINE_JWT_SECRET: "a secret that others of this machine do not see",
};

/** In a process group of its own, with all that it starts to run the cluster. */
const run = (cwd: string, ...args: string[]): Run =>
  new Run(spawn(process.execPath, [entry, ...args], { detached: true, env, cwd }));

/** On a port that no other program can take meanwhile. */
const start = (...options: string[]) => run(process.cwd(), "dev", "--port", "0", ...options);

/** What the first group of the pattern found in its output, or all of it. */
async function untilSaid(server: Run, pattern: RegExp): Promise<string> {
  const [all, first = all] = await server.until("stdout", pattern);
  return first;
}

function terminate({ child, ended }: Run): Promise<Ended> {
  child.kill("SIGTERM");
  return ended;
}

/** Signal 0 has no effect, but shows whether the process exists. */
function hasProcesses({ pid = 0 }: ChildProcess): boolean {
  try {
    return process.kill(-pid, 0);
  } catch {
    return false;
  }
}

const program = new Program(directory, { TIMBERLINE_JWT_SECRET: String(env.TIMBERLINE_JWT_SECRET) });

const failure = (...options: string[]): Promise<Ended> => start(...options).ended;

describe("npm start", () => {
  test("serves, keeps its data to itself, and leaves no process behind when it is told to end", async () => {
    const data = join(directory, "data");
    const server = start("--data", data);
    const url = await untilSaid(server, /^Ready at (\S+),/m);
    expect((await fetch(`${url}/readyz`)).status).toBe(200);
    expect(await failure("--data", data)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("in use"),
    });
    const port = new URL(url).port;
    const refused = join(directory, "refused");
    expect(await failure("--port", port, "--data", refused)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("in use"),
    });
    // It created no cluster there, so another may have another number of nodes.
    lockDataDirectory(refused, 5).unlock();

    expect(await terminate(server)).toMatchObject({ code: 0 });
    await expect.poll(() => hasProcesses(server.child)).toBe(false);

    const other = await failure("--data", data, "--nodes", "5");
    expect(other).toMatchObject({ code: 1, stderr: expect.stringContaining("3 nodes, not 5") });
  });

  test("prints how many nodes a new cluster has, and which process uses the data before it takes a port", async () => {
    const data = join(directory, "other");
    const server = start("--data", data, "--nodes", "5");
    await untilSaid(server, /^Starting a new cluster of 5 nodes in /m);
    const other = await failure("--data", data, "--nodes", "5");
    expect(other).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`(process ${server.child.pid})`),
    });
    expect(other.stdout).toBe("");
    await terminate(server);
  });

  test("remembers how many nodes a cluster has", () => {
    const data = join(directory, "five");
    mkdirSync(data);
    writeFileSync(join(data, "cluster.json"), JSON.stringify({ nodes: 5, shards: 1, pid: 1, url: null }));
    const locked = lockDataDirectory(data, null);
    locked.unlock();
    expect(locked.nodes).toBe(5);
  });

  /** Starts a cluster again after its three nodes have lost their storage. */
  async function startAfterLoss() {
    const data = join(directory, "lost");
    const first = start("--data", data);
    await untilSaid(first, /^Ready at /m);
    await terminate(first);
    const objects = join(data, "do", "timberline-TimberlineNode");
    const databases = globSync(join(objects, `${"?".repeat(64)}.sqlite`)).filter((path) => {
      using database = new DatabaseSync(path);
      // The bootstrap record is an object too, but has no entries.
      return holdsEntries(database);
    });
    expect(databases).toHaveLength(3);
    for (const path of databases)
      for (const ending of ["", "-wal", "-shm"]) rmSync(path + ending, { force: true });
    const server = start("--data", data);
    return { server, url: await untilSaid(server, /^There is no leader yet\..* --url (\S+)` says why/m) };
  }

  test("does not begin again empty if all nodes are lost", async () => {
    const { server, url } = await startAfterLoss();
    const refused = await fetch(`${url}/v1/logs/a`, { method: "PUT" });
    expect(await refused.json()).toMatchObject({
      status: 503,
      detail: expect.stringContaining("lost their storage"),
    });
    expect((await run(directory, "status", "--url", url).ended).stdout).toContain(
      "All nodes have lost their storage",
    );
    await terminate(server);
  });

  test("takes another port if the usual one is in use, where commands in its project find it", async () => {
    const below = join(directory, "project", "below");
    mkdirSync(below, { recursive: true });
    writeFileSync(join(directory, "project", "package.json"), "{}");
    const other = await holdUsualPort();
    const server = run(join(directory, "project"), "dev");
    const port = await untilSaid(server, /^Port 8787 is in use; using (\d+)$/m);
    expect(await untilSaid(server, /^Ready at (\S+),/m)).toBe(`http://127.0.0.1:${port}`);
    expect((await run(below, "logs", "create", "here").ended).stdout).toMatch(/^Created/);
    expect((await fetch(`http://127.0.0.1:${port}/v1/logs/here`)).status).toBe(200);
    await terminate(server);
    other.close();
    // Another cluster may have the usual port.
    expect((await run(below, "logs", "ls").ended).stderr).toMatch(/^The cluster in .* is not running\./);
  });

  test("refuses a file as its data directory, and one that lies below a file", async () => {
    for (const data of [entry, join(entry, "below")]) {
      const refused = {
        code: 1,
        stderr: expect.stringMatching(/^\/.*cli\.ts.* can't be a data directory: a file/),
      };
      expect(await failure("--data", data)).toMatchObject(refused);
    }
  });

  test.each([
    ["TIMBERLINE_SLEEP_AFTER_MS=abc", "TIMBERLINE_SLEEP_AFTER_MS must be a whole number"],
    ["TIMBERLINE_CORS_ORIGINS=http://x/", "Write http://x"],
  ])("names what is wrong with --var %s", async (variable, message) => {
    const wrong = await failure("--data", join(directory, "wrong"), "--var", variable);
    expect(wrong).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
  });

  test("--auth asks for the token that it made, says it once and keeps it for its owner", async () => {
    const data = join(directory, "auth");
    const server = start(
      "--data",
      data,
      "--auth",
      "--var",
      "TIMBERLINE_CORS_ORIGINS=https://app.example",
      "--var",
      "TIMBERLINE_JWT_SECRET",
    );
    const token = await untilSaid(server, /^The admin token, kept in \S+: (\S+)$/m);
    const url = await untilSaid(server, /^Ready at (\S+),/m);
    const status = async (headers: Record<string, string>) =>
      (await fetch(`${url}/v1/logs`, { headers })).status;
    expect([await status({}), await status({ Authorization: `Bearer ${token}` })]).toEqual([401, 200]);
    const signed = (await run(directory, "token", "create", "read").ended).stdout.trim();
    expect(await status({ Authorization: `Bearer ${signed}` })).toBe(200);
    const answer = await fetch(`${url}/healthz`, { headers: { Origin: "https://app.example" } });
    expect(answer.headers.get("Access-Control-Allow-Origin")).toBe("https://app.example");
    const file = join(data, "admin-token");
    expect([readFileSync(file, "utf8"), statSync(file).mode & 0o777]).toEqual([`${token}\n`, 0o600]);
    await terminate(server);

    const again = start("--data", data, "--auth");
    const output = await untilSaid(again, /^([\s\S]*Ready at \S+,)/m);
    expect(output).toContain(`The admin token is in ${file}`);
    expect(output).not.toContain(token);
    const second = /^Ready at (\S+),/m.exec(output)?.[1];
    const headers = { Authorization: `Bearer ${token}` };
    expect((await fetch(`${second}/v1/logs`, { headers })).status).toBe(200);
    await terminate(again);
  });

  test("says that it does not use a TIMBERLINE_ADMIN_TOKEN of the environment", async () => {
    env.TIMBERLINE_ADMIN_TOKEN = "t";
    const { stderr } = await failure("--data", entry);
    delete env.TIMBERLINE_ADMIN_TOKEN;
    expect(stderr).toMatch(/^Ignoring TIMBERLINE_ADMIN_TOKEN from the environment\. Add --auth/);
  });

  test("--var TIMBERLINE_TRACE=on prints what happens in consensus", async () => {
    const server = start("--data", join(directory, "traced"), "--var", "TIMBERLINE_TRACE=on");
    const line = await untilSaid(server, /(\{.*"kind":"role".*"to":"leader".*\})/);
    expect(JSON.parse(line)).toMatchObject({
      node: expect.stringMatching(/^main\/[123]$/),
      why: "votes-won",
    });
    await terminate(server);
  });

  test.each([
    "--port x",
    "--nodes 4",
    "--what",
    "--var TIMBERLINE_LOCAL=off",
    "--var x",
    "--auth --var TIMBERLINE_ADMIN_TOKEN",
    "--auth --var TIMBERLINE_JWT_SECRET=s",
    "--var TIMBERLINE_JWT_SECRET",
  ])("refuses %s", async (options) => {
    expect(await program.run("dev", "--port", "0", ...options.split(" "))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("Add --help"),
    });
  });
});
