import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { buildEnv } from "../../support/examples/site.ts";

const run = promisify(execFile);
const projects = readdirSync("examples/projects", { withFileTypes: true }).filter((entry) =>
  entry.isDirectory(),
);

/** The Agents SDK is one of the extra packages, where Wrangler does not look. */
const alias = `--alias=agents:${resolve("test/node_modules/agents/dist/index.js")}`;

test.each(projects.map(({ name }) => name))("the project %s can be deployed", async (name) => {
  const { stdout } = await run("npx", ["wrangler", "deploy", "--dry-run", alias], {
    cwd: `examples/projects/${name}`,
    env: buildEnv,
  });
  expect(stdout).toContain("env.TIMBERLINE_NODES (TimberlineNode)");
});
