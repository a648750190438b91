import { globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { linkPackages } from "./packages.ts";
import { typeErrors } from "./types.ts";

const folder = join(import.meta.dirname, "../../../src/client");
const files = globSync("*.ts", { cwd: folder }).map((name) => ({
  name,
  text: readFileSync(join(folder, name), "utf8"),
}));
const exported = new Set(readFileSync(join(folder, "index.ts"), "utf8").match(/\w+/g));

const directory = mkdtempSync(join(tmpdir(), "timberline-docstrings-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** What an example may use without making it. */
const given = `
import { z } from "zod";
import type * as api from "${folder}/index.ts";
import { defineLog, encodeId, isProblem, Timberline, withSpelling } from "${folder}/index.ts";
declare const client: Timberline, log: api.Log, producer: api.Producer, consumer: api.Consumer, cluster: api.Cluster;
declare const ledger: api.DeclaredHandler<{ amount: number }, { balance: number }, { paid: boolean }, "id">;
declare const request: Request, error: unknown;
`;

test("each public function of the client has an example", () => {
  const all = files.map(({ text }) => text).join("\n");
  const classes = [...all.matchAll(/^export class (\w+).*?^}/gms)].filter(([, name = ""]) =>
    exported.has(name),
  );
  const comment = String.raw`(?<doc>/\*\*(?:(?!\*/)[^])*\*/\n)?`;
  const methods = classes.flatMap(([body, owner]) =>
    Array.from(
      body.matchAll(new RegExp(`${comment}^  (?:async )?(?!constructor)(?<name>\\w+)[(<]`, "gm")),
      ({ groups }) => ({
        name: `${owner}.${groups?.name}`,
        doc: groups?.doc,
      }),
    ),
  );
  const functions = Array.from(
    all.matchAll(new RegExp(`${comment}^export (?:async )?function (?<name>\\w+)`, "gm")),
    ({ groups }) => ({
      name: String(groups?.name),
      doc: groups?.doc,
    }),
  ).filter(({ name }) => exported.has(name));
  // Only the first signature of an overloaded method has a comment.
  const byName = Map.groupBy([...methods, ...functions], ({ name }) => name);
  expect([...byName.keys()]).toEqual(expect.arrayContaining(["Log.append", "Handler.pause", "isProblem"]));
  expect(
    [...byName].filter(([, [first]]) => !first?.doc?.includes("@example")).map(([name]) => name),
  ).toEqual([]);
});

test("the examples in the client's docstrings have sound types", async () => {
  linkPackages(directory);
  const pages = files.map(({ name, text }) => ({
    name,
    blocks: Array.from(text.matchAll(/@example(.*?)\*\//gs), ({ 1: code = "", index }) => ({
      language: "ts",
      file: null,
      isEndless: false,
      isEventual: false,
      section: 0,
      line: text.slice(0, index).split("\n").length,
      text: `${given}{${code.replaceAll(/^ *\*/gm, "")}}`,
    })),
  }));
  expect(pages.flatMap(({ blocks }) => blocks).length).toBeGreaterThan(50);
  expect(await typeErrors(pages, join(directory, "types"))).toEqual("");
});
