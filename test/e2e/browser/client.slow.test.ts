import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { scenarios } from "../../support/client/scenarios/scenarios.ts";
import { useScene } from "./scene.ts";

const scene = await useScene("client");
const script = await bundleWorker(
  fileURLToPath(new URL("../../support/client/runtimes/page-entry.ts", import.meta.url)),
);

it.each(Object.keys(scenarios))("in a page of another origin: %s", async (name) => {
  const { page } = await scene.browser.open(scene.allowed);
  await page.addScriptTag({ content: script, type: "module" });
  await page.waitForFunction("globalThis.runScenario !== undefined");
  const run = `globalThis.runScenario(${JSON.stringify(name)}, ${JSON.stringify(scene.admin.setting)}).then(() => "passed")`;
  expect(await page.evaluate(run)).toBe("passed");
  await page.close();
});
