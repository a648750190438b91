import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";
import { Socket } from "../../support/cluster/sockets.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-states-"));
const worker = join(import.meta.dirname, "../../support/workers/library/worker-migrating.ts");

async function deploy(vars: Record<string, string>) {
  const cluster = await startTimberline({ worker, data: join(directory, "data"), vars });
  const client = new Timberline({ url: cluster.url });
  const program = new Program(directory, { TIMBERLINE_URL: cluster.url });
  return { ...cluster, client, ledger: client.handler("ledger"), program };
}

let bank = await deploy({});
afterAll(async () => {
  await bank.stop();
  rmSync(directory, { recursive: true });
});

const run = (...args: string[]) => bank.program.run(...args);
const stateOf = async (log: string) => (await bank.ledger.state(log)).state;
const ended = (code: number, message: string) => ({ code, stderr: expect.stringContaining(message) });
const anna = "accounts/anna";
const set = ["handlers", "set-state", "ledger", anna];

test("states are listed as a table, or as lines of JSON", async () => {
  expect((await run("handlers", "states", "ledger")).stdout).toBe("There are no states.\n");
  await bank.ledger.call(anna, { json: 20 });
  await bank.ledger.call("accounts/ben", { json: -5 });
  expect((await run("handlers", "states", "ledger")).stdout).toMatch(
    /^log +position +version +state\naccounts\/anna +1 +2 +{"balance":20}\naccounts\/ben +1 +2 +{"balance":-5}\n$/,
  );
  const { stdout } = await run("handlers", "states", "ledger", "--log", anna, "--json");
  expect(JSON.parse(stdout)).toMatchObject({
    log: anna,
    state: { balance: 20 },
    revision: expect.any(String),
  });
});

test("a state is set after its difference was confirmed, and only at the given revision", async () => {
  const shown = await run(...set, '{"balance":25}');
  expect(shown).toMatchObject(ended(2, "- .balance: 20\n+ .balance: 25\n"));
  const [, revision = ""] = /revision (\S+)\)/.exec(shown.stderr) ?? [];
  const condition = ["--revision", revision, "--yes"];
  expect(await run(...set, '{"balance":25}', ...condition)).toMatchObject(ended(0, "- .balance: 20"));
  expect(await run(...set, '{"balance":26}', ...condition)).toMatchObject(ended(3, "List it again"));
  expect(await stateOf(anna)).toEqual({ balance: 25 });
});

test("a record that is handled while the question is open is not overwritten", async () => {
  const NODE_OPTIONS = "--import=data:text/javascript,process.stdin.isTTY=true";
  const asking = new Program(directory, { TIMBERLINE_URL: bank.url, NODE_OPTIONS }).start(...set, "{}");
  await asking.until("stderr", /- \.balance: 25\n.+Continue\?/);
  await bank.ledger.call(anna, { json: 5 });
  asking.child.stdin.end("y\n");
  expect(await asking.ended).toMatchObject(ended(3, "List it again"));
  expect(await stateOf(anna)).toEqual({ balance: 30 });
});

test("bad input says what is wrong, and changes nothing", async () => {
  const file = (name: string, content: string) => {
    writeFileSync(join(directory, name), content, "latin1");
    return ["--file", join(directory, name)];
  };
  for (const [args, code, message] of [
    [[], 2, "either a value or --file"],
    [["{}", ...file("empty", "{}")], 2, "either a value or --file"],
    [["-"], 2, "must be a JSON object"],
    [["[1]"], 2, "must be a JSON object"],
    [["{balance:1}"], 2, "is not JSON"],
    [['{"balance":1e999}'], 2, "but is Infinity"],
    [["{}", "--revision", ""], 3, "revision"],
    [['{"balance":"450"}'], 3, "--force"],
    [["--file", "nowhere"], 1, "There is no file"],
    [file("latin", '{"name":"Zoë"}'), 2, "not UTF-8"],
    [file("large", `{"note":"${"x".repeat(140_000)}"}`), 1, "The limit is"],
  ] as const)
    expect(await run(...set, ...args, "--yes")).toMatchObject(ended(code, message));
  expect(await run(...set.with(-1, "accounts/ana"), "{}", "--yes")).toMatchObject(ended(1, "no log"));
  expect(await stateOf(anna)).toEqual({ balance: 30 });
});

test("a large state comes from a pipe, and its text can't control the terminal", async () => {
  const state = { balance: 30, "\u009b2J": `\u001b[2J\u202e${"x".repeat(100_000)}` };
  const { stderr } = await bank.program.pipe(JSON.stringify(state), ...set, "-", "--yes", "--force");
  const table = (await run("handlers", "states", "ledger")).stdout;
  const line = (await run("handlers", "states", "ledger", "--log", anna, "--json")).stdout;
  expect(JSON.parse(line).state).toEqual(state);
  expect(table.length).toBeLessThan(300);
  for (const text of [stderr, table, line]) expect(text).toMatch(/"\\u009b2J": ?"\\u001b\[2J\\u202ex/);
});

test("a replay of a handler with state only skips the failing record, and says so", async () => {
  await bank.client.log("accounts/cleo").append([{ json: 1 }, { json: 0 }, { json: 2 }]);
  await expect.poll(() => bank.ledger.get()).toMatchObject({ lastError: { seq: 1 } });
  expect(await run("handlers", "replay", "ledger")).toMatchObject(ended(1, "skip"));
  const skip = ["handlers", "replay", "ledger", "--log", "accounts/cleo", "--from", "2"];
  expect(await run(...skip)).toMatchObject(
    ended(2, "ledger will skip to record 2 of accounts/cleo. Its state"),
  );
  expect((await run(...skip, "--yes")).stdout).toBe("ledger continues at record 2 of accounts/cleo.\n");
  await bank.client.handlersIdle();
  expect(await stateOf("accounts/cleo")).toEqual({ balance: 3 });
});

test("a trim past a handler with state needs --force", async () => {
  await bank.ledger.pause();
  await bank.client.log("accounts/cleo").append([{ json: 10 }, { json: 100 }]);
  const trim = ["logs", "trim", "accounts/cleo", "4"];
  expect(await run(...trim, "--yes")).toMatchObject(ended(3, "--force"));
  expect(await run(...trim, "--force")).toMatchObject(ended(2, "state will lack"));
  expect(await bank.client.log("accounts/cleo").describe()).toMatchObject({ earliest: 0 });
  expect((await run(...trim, "--force", "--yes")).stdout).toContain("begins at 4");
  await bank.ledger.resume();
  await bank.client.handlersIdle();
  expect(await stateOf("accounts/cleo")).toEqual({ balance: 103 });
});

test("a state that can't be migrated is listed with the reason, and can be replaced", async () => {
  await bank.stop();
  bank = await deploy({ VERSION: "3" });
  const { stdout } = await run("handlers", "states", "ledger");
  expect(stdout).toMatch(/ben +1 +2 +{"balance":-5}\n +Stored at version 2\..+overdrawn\n/);
  const repair = await run(...set.with(-1, "accounts/ben"), '{"balance":0}', "--yes");
  expect(repair).toMatchObject(ended(0, "overdrawn\n- .balance: -5\n+ .balance: 0"));
  expect(await stateOf("accounts/ben")).toEqual({ balance: 0 });
});

test("after a rename, each view says why the handler is blocked, and who holds retention back", async () => {
  await bank.stop();
  bank = await deploy({ VERSION: "3", NAME: "balances" });
  await bank.client.log(anna).append([{ json: 1 }, { json: 2 }, { json: 3 }]);
  await bank.client.log(anna).create({ retention: { records: 1 } });
  await expect.poll(() => bank.ledger.get()).toMatchObject({ heldBack: { records: 2 } });
  const blocked = /balances is blocked.+`timberline handlers rm ledger`/;
  const held = "ledger keeps 2 records of accounts/anna past their retention.";
  for (const { stdout } of [await run("status"), await run("handlers", "ls")]) {
    expect(stdout).toMatch(blocked);
    expect(stdout).toContain(held);
  }
  expect((await run("handlers", "get", "balances")).stdout).toMatch(blocked);
  expect((await run("handlers", "get", "ledger")).stdout).toContain(held);
});

test("a restore of one log asks before it leaves out the state of a handler that the cluster lacks", async () => {
  const restore = ["restore", join(directory, "bank.backup"), "--log", anna];
  expect(await run("backup", join(directory, "bank.backup"))).toMatchObject({ code: 0 });
  expect(await run(...restore, "--as", "accounts/copy")).toMatchObject({ code: 0 });
  await using other = await startTimberline({ nodes: 1 });
  expect(await run(...restore, "--url", other.url)).toMatchObject(ended(2, "lacks the handler ledger"));
  expect((await other.client.logsPage()).logs).toEqual([]);
  expect(await run(...restore, "--url", other.url, "--yes")).toMatchObject({ code: 0 });
});

test("after a rollback, a record that newer code took through a session waits", async () => {
  await bank.stop();
  bank = await deploy({ VERSION: "4" });
  await bank.ledger.pause();
  const log = "accounts/dora";
  await bank.client.log(log).create();
  const session = new Socket(bank.url, `/v1/sessions?log=${log}`);
  await session.until("welcome");
  session.say({ kind: "append", id: 1, log, records: [{ json: 1 }] });
  await session.until("appended");
  session.close();

  await bank.stop();
  bank = await deploy({ VERSION: "3", LOGS: log });
  await bank.ledger.resume();
  await expect.poll(() => bank.ledger.get()).toMatchObject({ lastError: { log } });
  expect(await run("handlers", "call", "ledger", log, "1")).toMatchObject({
    stderr: expect.stringContaining("has version 4"),
  });
  expect((await run("status")).stdout).toMatch(/Deploy forward.+accounts\/anna.+rm ledger --uncovered/);
});

test("the states that a handler has left are listed until they are deleted", async () => {
  const rm = ["handlers", "rm", "ledger", "--uncovered"];
  expect(await run(...rm)).toMatchObject(ended(2, "in all logs outside accounts/dora"));
  expect((await run("handlers", "states", "ledger")).stdout).toContain(anna);
  expect(await run(...rm, "--yes")).toMatchObject({ code: 0 });
  expect((await run("handlers", "states", "ledger")).stdout).not.toContain(anna);
});
