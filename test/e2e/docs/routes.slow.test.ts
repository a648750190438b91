import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";
import { blocksOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";

/** All code that readers copy. */
const samples = globSync(["README.md", "{docs,examples,templates}/**/*.{md,ts}"], {
  exclude: ["**/node_modules"],
}).flatMap((path) => {
  const text = readFileSync(path, "utf8");
  return path.endsWith(".ts") ? [{ path, text }] : blocksOf(text).map(({ text }) => ({ path, text }));
});

test.each([
  ["reads a body in a route limits its size", /\.req\.(json|text)\b/, /bodyLimit\(/],
  ["reads JSON in a route validates it", /\.req\.json\b/, /safeParse\(await c\.req\.json\(\)\.catch\(/],
  [
    "has nodes keeps the nightly backup",
    /export \{[^}]*TimberlineNode.*export default/s,
    /default \{.*scheduled/s,
  ],
])("each example that %s", (_, condition, rule) => {
  const concerned = samples.filter(({ text }) => condition.test(text));
  expect(concerned).not.toEqual([]);
  expect(concerned.filter(({ text }) => !rule.test(text)).map(({ path }) => path)).toEqual([]);
});

test("the README's route stores no bad order", async () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-routes-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  linkPackages(directory);
  const worker = join(directory, "worker.ts");
  const block = blocksOf(readFileSync("README.md", "utf8")).find(({ file }) => file === "worker.ts");
  writeFileSync(worker, block?.text ?? "");
  await using shop = await startTimberline({ worker, nodes: 1 });
  const post = (body: string) => fetch(`${shop.url}/orders`, { method: "POST", body });

  expect((await post("{")).status).toBe(400);
  expect((await post('{"quantity":true}')).status).toBe(400);
  expect(await (await post('{"quantity":3}')).json()).toEqual({ order: 0 });
  expect(await shop.client.log("orders").describe()).toMatchObject({ tail: 1 });
  expect((await post('{"quantity":3}'.padEnd(2_000))).status).toBe(413);
});
