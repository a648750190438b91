import axe, { type Result } from "axe-core";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import type { Chromium, OpenPage } from "../chromium.ts";
import { remarks } from "./eye.ts";

/** The windows of a desktop and of a phone. */
export const sizes = [
  { width: 1_440, height: 900 },
  { width: 390, height: 844 },
] as const;

/** The only rules of axe whose results depend on the colours. */
const colorRules = ["color-contrast", "link-in-text-block"];

/** Opens a view of the dashboard at the root of a cluster: `logs` for `#/logs`. */
export async function openView(browser: Chromium, cluster: string, view: string): Promise<OpenPage> {
  const opened = await browser.open(`${cluster}/#/${view}`);
  await opened.page.waitForSelector("main h1");
  return opened;
}

/**
 * What holds of each view at any time: axe has no findings `within` it, in light and dark, and the console
 * has no errors.
 */
export async function expectSound({ page, errors }: OpenPage, within = "html"): Promise<void> {
  // Not as a script of the dashboard, which its policy forbids.
  if (await page.evaluate("globalThis.axe === undefined")) await page.evaluate(axe.source);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    // To describe each element that passes, and to send that here, would take longer than the checks.
    const options = { resultTypes: ["violations"], ...(colorScheme === "dark" && { runOnly: colorRules }) };
    const check = `axe.run("${within}", ${JSON.stringify(options)}).then(({ violations }) => violations)`;
    const violations = await page.evaluate<Result[]>(check);
    const findings = violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)]);
    expect(findings, colorScheme).toEqual([]);
  }
  // The browser itself reports each refusal.
  expect(errors.filter((text) => !/the server responded with a status of 4\d\d/.test(text))).toEqual([]);
}

/** Expects that nothing of what is shown now is out of sight, covered or cut, on a desktop and on a phone. */
export async function expectInSight(page: Page): Promise<void> {
  const before = page.viewportSize();
  for (const size of sizes) {
    await page.setViewportSize(size);
    expect(await page.evaluate(remarks), `at ${size.width} pixels`).toEqual([]);
  }
  if (before !== null) await page.setViewportSize(before);
}
