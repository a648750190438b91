import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { entry } from "./program.ts";

test("a new project has its regions and the package, which may be in a folder of any name", async () => {
  const root = mkdtempSync(join(tmpdir(), 'timberline $& "quoted" '));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const part of ["package.json", "templates", "src/tools/cli/project.ts", "src/tools/local"])
    cpSync(part, join(root, part), { recursive: true });
  const program = `import { makeProject } from "./src/tools/cli/project.ts";
    makeProject("project", { regions: "oc" });`;
  execFileSync(process.execPath, ["--input-type=module", "--eval", program], { cwd: root });
  const { dependencies } = JSON.parse(readFileSync(join(root, "project/package.json"), "utf8"));
  expect(dependencies).toEqual({
    hono: expect.stringMatching(/^\^5[\d.]+$/),
    timberline: expect.stringMatching(/^file:timberline-.*\.tgz$/),
    zod: expect.stringMatching(/^\^4[\d.]+$/),
  });
  expect(readFileSync(join(root, "project/wrangler.toml"), "utf8")).toMatch(/^TIMBERLINE_REGIONS = "oc"$/m);
  expect(existsSync(join(root, "project", dependencies.timberline.slice("file:".length)))).toBe(true);
});

test.each(["wrangler.toml", "worker.ts"])("a new project's %s leaves the experimental cache off", (name) => {
  expect(readFileSync(join("templates/project", name), "utf8")).not.toContain("TimberlineCache");
});

test("a new project lets pnpm run the same install scripts as npm", () => {
  const read = (name: string) => parse(readFileSync(join("templates/project", name), "utf8"));
  expect(read("pnpm-workspace.yaml")).toEqual({ allowBuilds: read("package.json").allowScripts });
});

test("`timberline dev` starts no second cluster beside the one of a project's `npm start`", () => {
  const cwd = mkdtempSync(join(tmpdir(), "timberline-project-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  cpSync("templates/project", cwd, { recursive: true });
  const ended = spawnSync(process.execPath, [entry, "dev", "--port", "0"], {
    cwd,
    encoding: "utf8",
    timeout: 30_000,
  });
  expect(ended).toMatchObject({ status: 1, stderr: expect.stringContaining("`npm start`") });
  expect(existsSync(join(cwd, ".timberline"))).toBe(false);
});
