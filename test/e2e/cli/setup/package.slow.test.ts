import { rmSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { describe, expect, test } from "vitest";
import { ownDependency } from "../../../../src/tools/cli/project.ts";
import { ProjectDraft } from "../../../../src/tools/cli/setup/draft.ts";
import { devCommandOf } from "../../../../src/tools/cli/setup/package.ts";
import { configWith, type Files, Project } from "./project.ts";

const tarball = ownDependency().replace("file:", "");

const projectWith = (manifest: object, files: Files = {}) =>
  new Project({ ...configWith({}), "package.json": JSON.stringify(manifest), [tarball]: "", ...files });

describe("an old runtime", () => {
  const installed = (version: string) => ({
    "node_modules/wrangler/package.json": JSON.stringify({ version }),
  });
  const lock = JSON.stringify({ packages: { "node_modules/wrangler": { version: "4.9.0" } } });

  test.each<[string, string, Files]>([
    ["wrangler", "^3.114.4", {}],
    ["wrangler", "~4.9.0", {}],
    ["wrangler", "latest", installed("3.114.4")],
    ["wrangler", "^4.0.0", { "package-lock.json": lock }],
    ["@cloudflare/vite-plugin", "1.3.0", {}],
  ])("is refused: %s %s with %j", (tool, range, files) => {
    const project = projectWith({ devDependencies: { [tool]: range } }, files);
    expect(project.fix()).toEqual([expect.stringContaining(`npm install --save-dev ${tool}@latest`)]);
  });

  test.each<[string, Files]>([
    ["4.123.0", {}],
    ["^4.0.0", {}],
    ["^4.0.0", installed("4.123.0")],
    ["catalog:", {}],
  ])("is not suspected in Wrangler %s with %j", (wrangler, files) => {
    expect(projectWith({ devDependencies: { wrangler } }, files).fix()).toEqual([]);
  });
});

test("Remix, which asks for Wrangler 3, gets the project's newer one", () => {
  const project = projectWith({ devDependencies: { "@remix-run/dev": "2.17.2", wrangler: "^4.173.1" } });
  expect(project.fix()).toEqual([]);
  expect(JSON.parse(project.files()["package.json"] ?? "").overrides).toEqual({ wrangler: "$wrangler" });
});

describe("the tarball", () => {
  test.each(["before", "after"])("gets into a repository that is created %s init", (when) => {
    const project = projectWith({}, { ".gitignore": "*.tgz" });
    if (when === "before") project.git("init", "--quiet");
    expect(project.fix()).toEqual([]);
    expect(project.files()["package.json"]).toContain(`"file:${tarball}"`);
    project.git("init", "--quiet");
    expect(project.git("add", "--verbose", ".")).toContain(tarball);
  });

  test("is reported if it is missing", () => {
    const project = projectWith({ dependencies: { timberline: ownDependency() } });
    rmSync(join(project.directory, tarball));
    expect(project.fix()).toEqual([expect.stringContaining("does not exist")]);
  });

  test("is reported if it is in an ignored folder, or outside the repository", () => {
    for (const path of ["vendor/a.tgz", join(projectWith({}).directory, tarball)]) {
      const files = { ".gitignore": "vendor/", "vendor/a.tgz": "" };
      const project = projectWith({ dependencies: { timberline: `file:${path}` } }, files);
      project.git("init", "--quiet");
      expect(project.fix()).toEqual([expect.stringContaining("fresh clone")]);
    }
  });
});

describe("sideEffects", () => {
  test("no longer makes the bundler drop a file of handlers", () => {
    const files = { "index.ts": 'import "./mail.ts";\nexport default {};', "mail.ts": 'handle("mail");' };
    const project = projectWith({ sideEffects: false }, files);
    const entryPoints = [join(project.directory, "index.ts")];
    const options = { entryPoints, bundle: true, write: false, external: ["timberline"] };
    const bundle = () => buildSync({ ...options, logLevel: "silent" }).outputFiles?.[0]?.text;
    expect(bundle()).not.toContain('handle("mail")');
    expect(project.fix()).toEqual([]);
    expect(bundle()).toContain('handle("mail")');
  });

  test("is left to its author if it is a list", () => {
    expect(projectWith({ sideEffects: ["*.css"] }).fix()).toEqual([expect.stringContaining("handlers")]);
  });
});

test.each([
  [{ dev: "wrangler dev" }, {}, "npm run dev"],
  [{ dev: "vite" }, { "@cloudflare/vite-plugin": "^1" }, "npm run dev"],
  [{ dev: "astro dev", preview: "astro build && wrangler dev" }, {}, "npm run preview"],
  [{ dev: "next dev", preview: "opennextjs-cloudflare preview" }, {}, "npm run preview"],
  [{ dev: "remix vite:dev", build: "remix vite:build" }, {}, "npm run build && npx wrangler dev"],
  [{ dev: "remix vite:dev", start: "wrangler dev", preview: "make && wrangler dev" }, {}, "npm run preview"],
  [{ dev: "wrangler dev --remote" }, {}, "npx wrangler dev"],
])("with the scripts %j and %j, the Worker starts with `%s`", (scripts, devDependencies, command) => {
  expect(
    devCommandOf(new ProjectDraft(projectWith({ scripts, devDependencies }).directory), "wrangler.jsonc"),
  ).toBe(command);
});
