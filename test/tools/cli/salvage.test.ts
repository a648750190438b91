import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { encodeSection, type Section } from "../../../src/core/backup/sections.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { Program } from "./program.ts";

const head = (lastTerm: number): Section => ({
  kind: "head",
  shard: "main",
  since: 0,
  salvagedFrom: { node: 3, lastTerm },
});
const rows = (upTo: number): Section => ({
  kind: "rows",
  after: toIndex(0),
  upTo: toIndex(upTo),
  entries: [],
});
const end: Section = { kind: "end", index: toIndex(4), at: 5, slots: { from: 0, until: 0x1_0000 } };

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
  const ended = await new Program(directory).run("backup", "--salvage", file, "--json", "--url", url);
  return { ...ended, directory, file };
}

test("a salvage begins again if its survivor may have replaced entries", async () => {
  const { stdout, directory } = await salvageFrom([[head(1), rows(9)], [head(2)], [head(2), rows(4), end]]);
  expect(JSON.parse(stdout).salvaged).toEqual([{ shard: "0", from: 3, index: 4, losses: [], gaps: [] }]);
  expect(readdirSync(directory)).toEqual(["file"]);
});

test("a salvage gives up if that happens again and again", async () => {
  const { code, stdout, stderr, file } = await salvageFrom(
    [1, 2, 3].flatMap((term) => [[head(term), rows(9)], [head(term + 1)]]),
  );
  expect([code, stdout + stderr, existsSync(file)]).toEqual([
    1,
    expect.stringContaining("does not end"),
    false,
  ]);
});
