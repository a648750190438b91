import { basename } from "node:path";
import { isNightly } from "./nightly.ts";

/** What can stand between a test file's name and `.test.ts`, as in `upgrade.isolated.slow.test.ts`. */
export const tags = [
  // It gets a process of its own, because it mocks a module or looks at what a module remembers.
  "isolated",
  // `npm test` leaves it out, because it takes more than a few seconds or needs an extra package.
  "slow",
  // It runs only with `NIGHTLY=1`, because its failures can't be replayed.
  "nightly",
];

export const tagsOf = (file: string): readonly string[] => basename(file, ".test.ts").split(".").slice(1);

/**
 * Whether a test file runs in this mode of Vitest. The mode `fast` (`npm test`) has three minutes on two
 * cores. The mode `slow` has exactly the other files, so no file falls between the two. Any other mode has
 * both.
 */
export function runsIn(mode: string, file: string, atNight = isNightly): boolean {
  const has = (tag: string) => tagsOf(file).includes(tag);
  if (has("nightly") && !atNight) return false;
  return mode !== (has("slow") || has("nightly") ? "fast" : "slow");
}
