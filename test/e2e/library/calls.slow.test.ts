/** Calls in the real runtime, from a Worker's own code, from a handler, and from the command line. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";

test("an account is never overdrawn, and pays another with emit, but not with a call", async () => {
  const worker = join(import.meta.dirname, "worker/worker-ledger.ts");
  await using bank = await startTimberline({ worker, path: "/log", nodes: 1 });
  const program = new Program(tmpdir(), { TIMBERLINE_URL: bank.url });
  const call = (json: string) => program.run("handlers", "call", "ledger", "accounts/anna", json);
  const withdraw = async () => (await fetch(new URL("/withdraw/anna", bank.url), { method: "POST" })).json();

  expect(await call('{"amount":10}')).toMatchObject({ stderr: "", stdout: '{\n  "paid": true\n}\n' });
  expect((await call('{"amount":-3,"to":"ben"}')).stdout).toContain('"paid": true');
  const deadlock = await call('{"amount":-3,"calls":"ben"}');
  expect(deadlock).toMatchObject({ code: 1, stderr: expect.stringContaining("could wait for itself") });
  const results = await Promise.all(Array.from({ length: 10 }, withdraw));
  expect(results.filter(({ paid }) => paid)).toHaveLength(7);
  const { stdout } = await program.run("handlers", "state", "ledger", "accounts/ben");
  expect(stdout).toBe('The state before record 1:\n{\n  "balance": 3\n}\n');

  const handlers = (...args: string[]) => program.run("handlers", ...args);
  expect((await handlers("state", "ledger", "accounts/typo")).stdout).toContain("The initial state");
  expect((await handlers("ls")).stdout).toMatch(/record 2 of accounts\/anna .+could wait for itself/);
  expect((await handlers("get", "ledger")).stdout).toMatch(/last failed call.+could wait for itself/s);
  expect((await handlers("replay", "ledger")).stderr).toContain("can't be computed again");
  await handlers("call", "ledger", "accounts/cleo", '{"amount":1}', "--caller", "cleo");
  expect((await program.run("read", "accounts/cleo", "--json")).stdout).toContain('"ledger cleo"');
  await bank.client.handler("ledger").pause();
  const pending = await handlers("call", "ledger", "accounts/ben", '{"amount":1}', "--timeout", "1s");
  expect(pending).toMatchObject({ code: 4, stderr: expect.stringMatching(/paused\. Pass the id with --id/) });
});
