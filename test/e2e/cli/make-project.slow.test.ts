import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { isNewEnough } from "../../../src/tools/cli/project.ts";
import { entry } from "../../support/cli/program.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";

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

/** Runs `init --json` as `npx` does in a checkout, where the first Node on the path is not the shell's. */
function initWith(versions: { readonly npx: string; readonly shell: string | null }) {
  const cwd = mkdtempSync(join(tmpdir(), "timberline-node-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const folders = { "node_modules/.bin": versions.npx, bin: versions.shell };
  const path = Object.entries(folders).map(([folder, version]) => {
    mkdirSync(join(cwd, folder), { recursive: true });
    if (version) writeFileSync(join(cwd, folder, "node"), `#!/bin/sh\necho ${version}\n`, { mode: 0o755 });
    return join(cwd, folder);
  });
  // These tests don't need the tarball, which takes npm several seconds.
  writeFileSync(join(cwd, "bin/npm"), "#!/bin/sh\n", { mode: 0o755 });
  const env = { PATH: path.join(delimiter) };
  const ended = spawnSync(process.execPath, [entry, "init", "new", "--json"], { cwd, env, encoding: "utf8" });
  return { ...ended, read: (name: string) => readFileSync(join(cwd, "new", name), "utf8") };
}

test.each([
  { npx: "v24.21.0", shell: "v20.20.2", added: ["node"] },
  { npx: "v24.21.0", shell: null, added: ["node"] },
  { npx: "v20.20.2", shell: "v24.21.0", added: [] },
])("if the shell has Node $shell and npx has $npx, a new project adds $added", ({ added, ...versions }) => {
  const { read } = initWith(versions);
  const { devDependencies, allowScripts } = JSON.parse(read("package.json"));
  expect(Object.keys(devDependencies)).toEqual([
    "@cloudflare/workers-types",
    ...added,
    "typescript",
    "wrangler",
  ]);
  expect(Object.keys(allowScripts)).toEqual(["esbuild", ...added, "workerd"]);
  expect(parse(read("pnpm-workspace.yaml"))).toEqual({ allowBuilds: allowScripts });
});

test("a Node is new enough from version 24 on", () => {
  const versions = ["", "v20.20.2", "v22.19.0", "v23.6.0", "v24.0.0", "v100.1.0"];
  expect(versions.filter(isNewEnough)).toEqual(["v24.0.0", "v100.1.0"]);
});

test("`init` says what it is doing on standard error, so that its JSON stays clean", () => {
  expect(initWith({ npx: "v24.21.0", shell: "v24.21.0" })).toMatchObject({
    status: 0,
    stderr: "Creating a project in new …\n",
    stdout: '{"directory":"new"}\n',
  });
});

test("`timberline dev` starts no second cluster beside the one of a project's `npm start`", () => {
  const cwd = mkdtempSync(join(tmpdir(), "timberline-project-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  cpSync("templates/project", cwd, { recursive: true });
  const ended = spawnSync(process.execPath, [entry, "dev", "--port", "0"], {
    cwd,
    encoding: "utf8",
    timeout: PATIENCE_MS,
  });
  expect(ended).toMatchObject({ status: 1, stderr: expect.stringContaining("`npm start`") });
  expect(existsSync(join(cwd, ".timberline"))).toBe(false);
});
