import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { PATIENCE_MS } from "../../support/suite/patience.ts";

const e2e = join(import.meta.dirname, "../../e2e");

/** A number as the option `timeout`, or as the last argument of a test or a hook. */
const timeouts = /(?:\btimeout: |^ *\}, )(\d[\d_]{3,})\b/gm;

it("no end-to-end test waits less for a condition than a busy machine may need", () => {
  const hasty = globSync("**/*.test.ts", { cwd: e2e, exclude: ["chaos/**"] }).flatMap((file) => {
    const text = readFileSync(join(e2e, file), "utf8");
    const short = [...text.matchAll(timeouts)].filter(([, ms = ""]) => +ms.replaceAll("_", "") < PATIENCE_MS);
    // These give up after a second. Use those in support/wait.ts.
    const waits = text.matchAll(/\bvi\.wait(?:For|Until)\b/g);
    return [...short, ...waits].map(([found]) => `${file}: ${found}`);
  });
  expect(hasty).toEqual([]);
});
