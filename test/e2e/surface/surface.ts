/**
 * `npm run surface` renews the OpenAPI document and the report of the package's types. Both are committed, so
 * that a change to a public interface shows in a diff. `--check` writes nothing, and fails if one is stale.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { document } from "../../../scripts/reference/document.ts";
import { typeReport } from "./type-report.ts";

const { check } = parseArgs({ options: { check: { type: "boolean" } } }).values;

const files = {
  "test/e2e/surface/openapi.json": `${JSON.stringify(document, null, 2)}\n`,
  "test/e2e/surface/types.api.md": typeReport(),
};

for (const [path, text] of Object.entries(files)) {
  if (!check) writeFileSync(path, text);
  else if (readFileSync(path, "utf8") !== text) {
    console.error(`${path} is stale. Run \`npm run surface\`, and review the diff.`);
    process.exitCode = 1;
  }
}
