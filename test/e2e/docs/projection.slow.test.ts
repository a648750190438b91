import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { startTimberline } from "../../../src/tools/testing.ts";
import { filesOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-projection-"));
afterAll(() => rmSync(directory, { recursive: true }));
linkPackages(directory);

const recipe = filesOf("../reference/changing-state.md").get("revenue.ts") ?? "";

/** Deploys some code with its time of the switch, sells one item, and returns all totals so far. */
async function sellWith(name: string, code: string, switchAt: number): Promise<readonly unknown[]> {
  const worker = join(directory, name);
  const exports = 'export { default, TimberlineNode, TimberlineRunner } from "timberline";';
  writeFileSync(worker, code.replace(/Date\.parse\(.+\)/, `${switchAt}`) + exports);
  await using cluster = await startTimberline({ worker, nodes: 1, data: join(directory, "data") });
  const { client } = cluster;
  await client.log("sales/eu").append({ json: { price: 12, tax: 2 } });
  await client.handlersIdle();
  const totals: unknown[] = [];
  for await (const { json } of client.log("totals").read()) totals.push(json);
  return totals;
}

test("a projection that is computed again has the old records, and does not emit for them", async () => {
  const [first = ""] = recipe.split('handle("net-revenue"');
  expect(await sellWith("first.ts", first, Infinity)).toEqual([12]);
  expect(await sellWith("both.ts", recipe, Date.now())).toEqual([12, 20]);
});
