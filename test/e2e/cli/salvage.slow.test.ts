import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { copyStart, encodeChanges } from "../../../src/backup/changes.ts";
import { encodeSection, type Section } from "../../../src/backup/sections.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { Program } from "../../support/cli/program.ts";

const head = (lastTerm: number): Section => ({
  kind: "head",
  shard: "main",
  since: 0,
  salvagedFrom: { node: 3, lastTerm },
});
const part = (index: number): Section => ({
  kind: "changes",
  from: copyStart,
  to: { index: toIndex(index), key: null },
  data: encodeChanges([]),
});
const end: Section = {
  kind: "end",
  index: toIndex(4),
  at: 5,
  isCurrent: true,
  slots: { from: 0, until: 0x1_0000 },
};

/** Salvages from a server that gives these answers, one after the other. */
async function salvageFrom(answers: (readonly Section[])[]) {
  const directory = mkdtempSync(join(tmpdir(), "timberline-salvage-"));
  const server = createServer((_, response) =>
    response.end(Buffer.concat((answers.shift() ?? []).map(encodeSection))),
  );
  onTestFinished(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = join(directory, "file");
  const run = (...flags: string[]) =>
    new Program(directory).run("backup", "--salvage", file, "--url", url, ...flags);
  return { ...(await run("--json")), directory, file, run };
}

test("a salvage begins again if its survivor may have replaced entries", async () => {
  const { stdout, directory } = await salvageFrom([[head(1), part(9)], [head(2)], [head(2), part(4), end]]);
  expect(JSON.parse(stdout).salvaged).toEqual([{ shard: "0", from: 3, index: 4, losses: [], gaps: [] }]);
  expect(readdirSync(directory)).toEqual(["file"]);
});

const whole = (lastTerm: number) => [head(lastTerm), part(4), end];
const neverEnding = [1, 2, 3].flatMap((term) => [[head(term), part(9)], [head(term + 1)]]);

test("the report tells the operator to repeat the changes that the survivor has missed", async () => {
  const { stdout, run } = await salvageFrom([whole(1), whole(1)]);
  const warning = /public again.*fenced writer.*deleted logs.*repeat your recent changes/s;
  expect(JSON.parse(stdout).warnings).toEqual([expect.stringMatching(warning)]);
  expect((await run()).stdout).toMatch(warning);
});

test("a salvage can be repeated, and keeps each earlier file", async () => {
  const { file, run } = await salvageFrom([1, 2, 3].map(whole));
  expect(await run()).toMatchObject({ code: 0, stderr: expect.stringContaining(`is now ${file}.1`) });
  await run();
  expect([`${file}.1`, `${file}.2`, file].map((path) => readFileSync(path))).toEqual(
    [1, 2, 3].map((term) => Buffer.concat(whole(term).map(encodeSection))),
  );
});

test("a repeated salvage that fails leaves the earlier file in place", async () => {
  const { file, run } = await salvageFrom([whole(1), ...neverEnding]);
  const earlier = readFileSync(file);
  expect((await run()).stderr).toContain("could not finish");
  expect(readFileSync(file)).toEqual(earlier);
});

test("a salvage gives up if its survivor changes again and again", async () => {
  const { code, stdout, stderr, file } = await salvageFrom(neverEnding);
  expect([code, stdout + stderr, existsSync(file)]).toEqual([
    1,
    expect.stringContaining("could not finish"),
    false,
  ]);
});
