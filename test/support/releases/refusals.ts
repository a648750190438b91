import { expect } from "vitest";
import type { Release } from "./releases.ts";

/** A refusal of a release's data names its format and today's, and says how the data can be carried over. */
export function expectWayOut(
  message: string,
  release: Release,
  formats: { old: number; today: number },
): void {
  expect.soft(message).toMatch(new RegExp(`has format ${formats.old}\\b`));
  expect.soft(message).toMatch(new RegExp(`reads formats? [^.]*\\b${formats.today}\\b`));
  expect.soft(message).toMatch(release.duties.includes("restore") ? /back ?up|back it up/i : /copy-cluster/);
}
