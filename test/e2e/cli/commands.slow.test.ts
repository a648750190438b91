import { once } from "node:events";
import { mkdirSync, readFileSync, statSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { camelCased } from "../../../src/client/errors.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { verdictsOf } from "../../../src/wording/verdicts/verdicts.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const secrets = {
  TIMBERLINE_ADMIN_TOKEN: "an-admin-token",
  TIMBERLINE_JWT_SECRET: "a secret of thirty-two characters",
};
const cluster = useCluster({ vars: secrets });
let program: Program;

/** The program with one of the tokens. */
const withToken = (token: string): Program =>
  new Program(cluster.directory, { TIMBERLINE_URL: cluster.url, TIMBERLINE_TOKEN: token });

const client = (): Timberline => new Timberline({ url: cluster.url, token: secrets.TIMBERLINE_ADMIN_TOKEN });

beforeAll(() => {
  program = withToken(secrets.TIMBERLINE_ADMIN_TOKEN);
});

async function jsonOf(...args: readonly string[]): Promise<unknown> {
  const { code, stdout, stderr } = await program.run(...args, "--json");
  expect([code, stderr]).toEqual([0, ""]);
  return JSON.parse(stdout);
}

describe("logs", () => {
  test("are created, described, changed, forked, listed and deleted", async () => {
    const created = await jsonOf("logs", "create", "a/1", "--keep-for", "36h", "--ttl", "1h");
    expect(created).toMatchObject({
      name: "a/1",
      created: true,
      ttlS: 3_600,
      retention: { ageMs: 129_600_000, bytes: null, records: null },
    });
    await program.pipe("1\n2\n3\n", "append", "a/1");
    expect(await jsonOf("logs", "fork", "a/1", "a/2", "--until", "2")).toMatchObject({
      name: "a/2",
      created: true,
      tail: 2,
    });
    expect(await jsonOf("logs", "trim", "a/1", "1", "--yes")).toMatchObject({ earliest: 1, tail: 3 });
    expect(await jsonOf("logs", "fence", "a/1", "me")).toMatchObject({ fencingToken: "me" });
    expect(await jsonOf("logs", "close", "a/1", "--yes")).toMatchObject({ closed: true });
    const { stdout } = await program.run("logs", "describe", "a/1");
    expect(stdout).toMatch(/records +2, from 1 to 2[\s\S]*closed +yes[\s\S]*keeps +36 hours/);
    expect((await program.run("logs", "ls", "a/")).stdout).toBe("a/1\na/2\n");
    await program.pipe("a larger one\n", "append", "a/3");
    const sorted = async (by: string) => (await program.run("logs", "ls", "a/", "--sort", by)).stdout;
    expect(await sorted("size")).toMatch(/^ +\d+ bytes {2}a\/3\n +\d+ bytes {2}a\/1\n +0 bytes {2}a\/2\n$/);
    expect(await sorted("change")).toMatch(/^ *\d+ m?s ago {2}a\/3\n/);
    await program.run("logs", "rm", "a/3", "--yes");
    expect(await jsonOf("logs", "rm", "a/2", "--yes")).toEqual({ name: "a/2", deleted: true });
    expect((await program.run("logs", "ls", "a/")).stdout).toBe("a/1\n");
  });

  test("that exist keep less only if somebody wants that, and no option is ignored", async () => {
    await client()
      .log("used")
      .append([{ data: "a" }, { data: "b" }]);
    const create = (...options: readonly string[]) => program.run("logs", "create", "used", ...options);
    expect(await create("--keep-records", "1")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("--yes"),
    });
    expect(await create("--keep-records", "1", "--ttl", "1h", "--yes")).toMatchObject({
      code: 3,
      stdout: "",
    });
    expect((await create("--keep-for", "7d", "--yes")).stdout).toMatch(/kept all records.*keeps +7 days/s);
    expect((await create("--keep-all")).stdout).toMatch(/kept 7 days.*records +2,.*keeps +all records/s);
  });

  test("are not destroyed unless somebody wants that", async () => {
    await program.run("logs", "create", "kept");
    const refused = await program.run("logs", "rm", "kept");
    expect(refused).toMatchObject({
      code: 2,
      stdout: "",
      stderr: expect.stringMatching(/all its records.*--yes/),
    });
    expect((await program.run("logs", "ls", "kept")).stdout).toBe("kept\n");
  });

  test("that are public are marked in a list on a terminal, and not in a pipe", async () => {
    await client().log("seen/by-all").create({ public: true });
    await client().log("seen/by-few").create();
    const onTerminal = new Program(cluster.directory, {
      TIMBERLINE_URL: cluster.url,
      TIMBERLINE_TOKEN: secrets.TIMBERLINE_ADMIN_TOKEN,
      NODE_OPTIONS: "--import=data:text/javascript,process.stdout.isTTY=true",
    });
    expect((await onTerminal.run("logs", "ls", "seen/")).stdout).toBe("seen/by-all  (public)\nseen/by-few\n");
    expect((await program.run("logs", "ls", "seen/")).stdout).toBe("seen/by-all\nseen/by-few\n");
  });
});

test("consumers are made, shown and deleted", async () => {
  await program.pipe("1\n2\n3\n", "append", "work");
  expect(await jsonOf("consumers", "move", "work", "billing", "1", "--create")).toMatchObject({
    position: 1,
    lease: null,
  });
  expect((await program.run("consumers", "ls", "work")).stdout).toMatch(/^billing +1 +2$/m);
  expect((await program.run("consumers", "get", "work", "billing")).stdout).toContain(
    "continues at record 1",
  );
  expect((await program.run("consumers", "rm", "work", "billing", "--yes")).code).toBe(0);
  await program.run("consumers", "move", "work", "billing", "2", "--create");
  await program.run("consumers", "move", "work", "mailing", "3", "--create");
  // What others write can't give orders to the terminal.
  const lease = { holder: "\u001b[2Jme", ttl_ms: 60_000 };
  await fetch(`${cluster.url}/v1/logs/work/consumers/mailing`, {
    method: "PUT",
    headers: {
      "Content-Type": "application/json",
      Authorization: `Bearer ${secrets.TIMBERLINE_ADMIN_TOKEN}`,
    },
    body: JSON.stringify({ lease }),
  });
  for (const args of [["ls"], ["get", "mailing"]])
    expect((await program.run("consumers", args[0] ?? "", "work", ...args.slice(1))).stdout).toContain(
      " ^[[2Jme, ",
    );
  const { stdout: consumers } = await program.run("consumers", "ls", "work", "--json");
  expect(consumers).toMatch(/^\{"name":"billing",.*"left":1\}\n\{"name":"mailing",.*"left":0\}\n$/);
});

test("a consumer whose next record is trimmed gets a warning", async () => {
  const log = client().log("short");
  await log.append([{ data: "a" }, { data: "b" }]);
  await log.trim(1);
  await log.consumer("fast").move(1);
  for (const args of [
    ["move", "short", "slow", "0", "--create"],
    ["ls", "short"],
  ])
    expect((await program.run("consumers", ...args)).stderr).toMatch(/before 1 are trimmed.*: slow\./);
});

test("a consumer whose name is mistyped is not moved, and not made", async () => {
  await program.run("logs", "create", "typed");
  const mistyped = await program.run("consumers", "move", "typed", "biling", "1");
  expect(mistyped).toMatchObject({ code: 1, stderr: expect.stringContaining("no consumer biling") });
  expect((await program.run("consumers", "ls", "typed")).stdout).toBe("typed has no consumers.\n");
});

describe("clusters", () => {
  test("show their state, and change their leader and members", async () => {
    expect(await jsonOf("transfer", "3")).toMatchObject({ leader: 3 });
    expect(await jsonOf("status")).toMatchObject({ name: "main", leader: 3 });
    const replaced = await program.run("members", "replace", "1", "sam", "--json");
    expect(JSON.parse(replaced.stdout)).toMatchObject({ added: [4], configuration: { voters: [2, 3, 4] } });
    const misplaced = "Cloudflare has no objects in sam, so a node placed there starts in enam.";
    expect(replaced.stderr).toContain(misplaced);
    expect((await program.run("doctor")).stdout).toContain(`warn   regions  ${misplaced}`);
    const { stdout } = await program.run("status");
    expect(stdout).toMatch(
      /All is well: node 3 leads, and 1 node can safely fail\.[\s\S]*^4 +sam +follower/m,
    );
    expect(await program.run("members", "remove", "9")).toMatchObject({ code: 1, stdout: "" });
  });

  test("status --watch goes on until it is interrupted", async () => {
    const run = program.start("status", "--watch", "--json");
    await run.until("stdout", /\n.*\n/);
    run.child.kill("SIGINT");
    const { stdout } = await run.ended;
    expect(JSON.parse(stdout.split("\n")[1] ?? "")).toMatchObject({ name: "main" });
  });
});

describe("with a lost majority", () => {
  const requests: string[] = [];
  const member = (id: number, more: object) => ({ id, region: "weur", suffrage: "voter", ...more });
  const lost = { state: "unreachable" };
  const configuration = { index: 1, state: "stable", voters: [1, 2, 3, 4, 5], outgoing: [], learners: [] };
  const members = [
    member(1, { state: "started", last_term: 2, last_index: 9 }),
    member(2, { state: "started", last_term: 3, last_index: 7 }),
    ...[3, 4, 5].map((id) => member(id, lost)),
  ];
  const running = { name: "timberline", version: "0" };
  const noMajority = { name: "main", leader: null, configuration, members };
  let answer: object = noMajority;
  const server = createServer(async (request, response) => {
    requests.push(`${request.method} ${request.url}`);
    const status = { ...answer, verdicts: verdictsOf(camelCased(answer)) };
    response.end(JSON.stringify(request.url === "/healthz" ? running : status));
  });
  const url = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  beforeAll(() => once(server.listen(0, "127.0.0.1"), "listening"));
  afterAll(() => void server.close());

  test("doctor says so at once: it asks for nothing that needs a leader", async () => {
    const { stdout, code } = await program.run("doctor", "--url", url());
    expect(stdout).toMatch(/^error +health +Only 2 of 5 nodes answer/m);
    expect(code).toBe(1);
    expect(requests).toEqual(["GET /healthz", "GET /v1/cluster"]);
  });

  test("doctor compares the leader's clock with this machine's", async () => {
    const clock = Date.now() + 8 * 3_600_000;
    answer = { ...noMajority, leader: 1, members: [{ ...members[0], clock }, ...members.slice(1)] };
    const { stdout } = await program.run("doctor", "--url", url());
    answer = noMajority;
    expect(stdout).toMatch(/^warn +leader +The leader's clock is 8 h ahead of this machine's/m);
  });

  test("transfer does not try a node that is down", async () => {
    const refused = await program.run("transfer", "3", "--url", url());
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("Node 3 is down") });
    expect(requests.at(-1)).toBe("GET /v1/cluster");
  });
});

describe("tokens", () => {
  test("allow what they were made for, and say so", async () => {
    const signer = new Program(cluster.directory, { TIMBERLINE_JWT_SECRET: secrets.TIMBERLINE_JWT_SECRET });
    const made = await signer.run(
      "token",
      "create",
      "read",
      "append",
      "--prefix",
      "orders/",
      "--expires",
      "1h",
    );
    expect(made.stderr).toMatch(
      /^Allows read, append, on logs whose names begin with "orders\/"\. It expires /,
    );
    const bearer = withToken(made.stdout.trim());
    await program.run("logs", "create", "orders/1");
    expect((await bearer.pipe("1\n", "append", "orders/1")).code).toBe(0);
    expect((await bearer.pipe("1\n", "append", "others")).code).toBe(1);
    const { stderr } = await bearer.pipe("1\n", "append", "orders/new");
    expect(stderr.match(/no log orders\/new|does not allow/g)).toEqual([
      "no log orders/new",
      "does not allow",
    ]);
    expect((await bearer.run("logs", "ls")).stdout).toBe("orders/1\n");
    const { stdout } = await bearer.run("token", "inspect", "--json");
    expect(JSON.parse(stdout)).toMatchObject({
      actions: ["read", "append"],
      prefix: "orders/",
    });
    const { stdout: found } = await bearer.run("doctor");
    expect(found).toMatch(/^ok +token +Allows read, append/m);
    expect(found).toMatch(/^warn +health +Skipped/m);
  });

  test("can name their user", async () => {
    const args = ["token", "create", "call", "state", "--subject", "anna", "--secret-stdin"];
    const made = await program.pipe(secrets.TIMBERLINE_JWT_SECRET, ...args);
    const { stdout } = await withToken(made.stdout.trim()).run("token", "inspect");
    expect(stdout).toMatch(/^Allows call, state, on all logs, as "anna"\./);
  });

  test("can change their user's rate of calls, unless it would have no effect", async () => {
    const rate = ["--calls-per-second", "0.5", "--burst-calls", "7", "--secret-stdin"];
    const create = (...args: string[]) =>
      program.pipe(secrets.TIMBERLINE_JWT_SECRET, "token", "create", "call", ...args, ...rate);
    const user = withToken((await create("read", "--subject", "anna")).stdout.trim());
    const { stdout } = await user.run("token", "inspect");
    expect(stdout).toMatch(/"anna"\. Rate: 0.5 calls and 2.* per second, in bursts of 7 calls and 64/);
    expect(await user.run("logs", "ls")).toMatchObject({ code: 0 });
    expect((await create()).stderr).toContain("only applies to a token with --subject");
  });

  test("that are missing or wrong are explained", async () => {
    const missing = await withToken("").run("logs", "ls");
    expect(missing).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringContaining("Set TIMBERLINE_TOKEN"),
    });
    const doctor = await withToken("wrong").run("doctor", "--json");
    const checks = doctor.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(checks).toContainEqual({
      what: "token",
      level: "down",
      text: expect.stringContaining("not valid"),
    });
    expect(doctor.code).toBe(1);
    const unsigned = await withToken("").run("token", "create", "read");
    expect(unsigned).toMatchObject({ code: 1, stderr: expect.stringContaining("set TIMBERLINE_JWT_SECRET") });
    const weak = await program.pipe("short", "token", "create", "read", "--secret-stdin");
    expect(weak).toMatchObject({ stdout: "", stderr: expect.stringContaining("can be guessed") });
  });
});

test("a context keeps an address with its token, for its owner alone, and sends the token nowhere else", async () => {
  const settings = join(cluster.directory, "settings");
  mkdirSync(settings);
  const bare = new Program(settings);
  const added = await bare.pipe(
    secrets.TIMBERLINE_ADMIN_TOKEN,
    "context",
    "add",
    "here",
    "--url",
    cluster.url,
    "--token-stdin",
  );
  expect(added).toMatchObject({ code: 0, stdout: expect.stringMatching(/^ +here .* yes$/m) });
  expect((await bare.run("context", "use", "here")).stdout).toMatch(/^\* +here /m);
  const file = join(settings, "timberline", "config.json");
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(readFileSync(file, "utf8")).toContain(secrets.TIMBERLINE_ADMIN_TOKEN);
  expect((await bare.run("logs", "ls")).code).toBe(0);
  expect((await bare.run("logs", "ls", "--url", cluster.url)).stderr).toContain("TIMBERLINE_TOKEN");
  const other = new Program(settings, { TIMBERLINE_TOKEN: "wrong" });
  expect((await other.run("logs", "ls")).stderr).toContain("not valid");
  expect((await other.run("logs", "ls", "--context", "here")).code).toBe(0);
  const empty = await bare.pipe("\n", "context", "add", "here", "--url", cluster.url, "--token-stdin");
  expect(empty).toMatchObject({ code: 1, stderr: expect.stringContaining("input is empty") });
  expect((await bare.run("logs", "ls", "--context", "there")).stderr).toMatch(
    /no context there. There are here\./,
  );
  expect((await bare.run("context", "rm", "here")).stdout).toContain("There are no contexts");
  expect((await bare.run("logs", "ls", "--url", "127.0.0.1:1")).code).toBe(2);
});

test("bench measures, and leaves no log behind", async () => {
  const { stdout } = await program.run("bench", "--time", "100ms", "--writers", "2", "--json");
  expect(JSON.parse(stdout)).toMatchObject({
    appends: { perSecond: expect.any(Number) },
    reads: { medianMs: expect.any(Number) },
  });
  const run = program.start("bench", "--time", "1h");
  await run.until("stderr", /Appending/);
  run.child.kill("SIGINT");
  expect((await run.ended).code).toBe(130);
  expect((await program.run("logs", "ls", "timberline-bench")).stdout).toBe("");
});

test("completion knows the commands", async () => {
  expect((await program.run("completion", "bash")).stdout).toContain("complete -F");
  expect((await program.run("complete", "--", "logs", "")).stdout).toMatch(/^describe\t/m);
});
