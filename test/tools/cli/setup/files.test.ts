import { execFileSync, spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { entry } from "../program.ts";
import { configWith, type Files, Project } from "./project.ts";

const config = configWith({});
const classes = "{ TimberlineNode, TimberlineRunner }";
const line = `export ${classes} from "timberline";`;

describe("the Worker's entry", () => {
  test.each([
    [`// ${line}\n/*\n${line}\n*/`, line],
    [`export type ${classes} from "timberline";`, line],
    [
      'export { TimberlineNode as Node, TimberlineRunner } from "timberline";',
      'export { TimberlineNode } from "timberline";',
    ],
    [`app.get("/*", () => <p>It's</p>);\n${line}\n/** The app. */`, ""],
    ['export * from "./objects.js";', ""],
    ["export class TimberlineNode {}\nexport const TimberlineRunner = wrap(Runner);", ""],
  ])("gets only the exports that it lacks: %j", (code, added) => {
    const text = `${code}\nexport default app;`;
    const project = new Project({ ...config, "index.ts": text, "objects.ts": line });
    expect(project.fix()).toEqual([]);
    expect(project.files()["index.ts"]?.replace(text, "").trim()).toBe(added);
  });

  test.each([
    ["@tanstack/react-start/server-entry", 'from "@tanstack/react-start/server-entry"'],
    [".open-next/worker.js", 'from "./.open-next/worker.js"'],
    ["old.js", "must be an ES module"],
  ])("%s is left alone", (main, advice) => {
    const files = { ".open-next/worker.js": "export default {};", "old.js": 'addEventListener("fetch", f);' };
    const project = new Project({ ...configWith({ main }), ...files });
    expect(project.fix()).toEqual([expect.stringContaining(advice)]);
    expect(project.files()).toMatchObject(files);
  });
});

describe("the local secret", () => {
  const git = ({ directory: cwd }: Project, ...args: string[]) =>
    execFileSync("git", args, { cwd, encoding: "utf8" });
  const holders = (project: Project) =>
    Object.entries(project.files()).flatMap(([file, text]) =>
      /^TIMBERLINE_ADMIN_TOKEN=\w{64}$/m.test(text) ? file : [],
    );

  test.each<[Files, string[]]>([
    [{}, [".dev.vars"]],
    [{ ".dev.vars": "A=1", ".env": "B=1" }, [".dev.vars"]],
    [{ ".env": "A=1", ".gitignore": ".env*" }, [".env"]],
    [{ ".env": "PUBLIC=1" }, [".env.local"]],
    [{ ".env.staging": "A=1" }, [".env.local"]],
    [{ ".dev.vars.staging": "A=1" }, [".dev.vars", ".dev.vars.staging"]],
  ])("beside %j it goes into %j, and git ignores it", (files, expected) => {
    const project = new Project({ ...configWith({ env: { staging: {} } }), ...files });
    expect(project.fix()).toEqual([]);
    expect(holders(project).sort()).toEqual(expected);
    git(project, "init", "--quiet");
    expect(
      git(project, "check-ignore", ...expected)
        .trim()
        .split("\n"),
    ).toEqual(expected);
  });

  test("never goes into a file that git tracks", () => {
    const project = new Project({ ...config, ".dev.vars": "A=1" });
    git(project, "init", "--quiet");
    git(project, "add", ".");
    expect(project.fix()).toEqual([expect.stringContaining("git rm --cached .dev.vars")]);
    expect(holders(project)).toEqual([]);
  });

  test("joins a list of required secrets", () => {
    const project = new Project(configWith({ secrets: { required: ["KEY"] } }));
    project.fix();
    expect(project.files()["wrangler.jsonc"]).toMatch(/"KEY",\s+"TIMBERLINE_ADMIN_TOKEN"/);
  });
});

describe("with a single-page fallback", () => {
  function setUp(rules: unknown, code = "", basePath = "/api/log") {
    const project = new Project({
      ...configWith({ assets: { not_found_handling: "single-page-application", run_worker_first: rules } }),
      "index.ts": `app.get("/api/orders", list);\n${code}\nexport default app;`,
      "hooks.ts": 'app.post("/stripe", pay);',
    });
    const left = project.fix(basePath);
    return { left, rules: JSON.parse(project.files()["wrangler.jsonc"] ?? "").assets.run_worker_first };
  }

  test.each([
    [undefined, "/api/log", ["/api/*"]],
    [undefined, "/log", ["/api/*", "/log", "/log/*"]],
    [["/api/*"], "/api/log", ["/api/*"]],
    [["/auth/*"], "/log", ["/auth/*", "/log", "/log/*"]],
    [true, "/log", true],
  ])("run_worker_first %j and the path %s give %j", (before, basePath, rules) => {
    expect(setUp(before, "", basePath)).toEqual({ left: [], rules });
  });

  test.each([
    'app.post("/login", logIn);',
    'app.post("*", proxy);',
    'import "./hooks";',
    'import { routeAgentRequest } from "agents";',
    "if (/^\\/files/.test(path)) serve();",
  ])("no list is made that could hide a route: %s", (code) => {
    expect(setUp(undefined, code)).toEqual({ left: [expect.stringContaining("add all routes")] });
  });

  test.each(["!/api/*", "/api/log/mine"])("the rule %s is a conflict", (rule) => {
    expect(setUp(["/x", rule]).left).toEqual([expect.stringContaining("overlaps")]);
  });
});

test("a missing dependency is added", () => {
  const project = new Project({ ...config, "package.json": '{ "private": true }' });
  project.fix();
  expect(JSON.parse(project.files()["package.json"] ?? "").dependencies.timberline).toMatch(/^file:.*tgz$/);
});

describe("the commands", () => {
  const run = ({ directory: cwd }: Project, ...args: string[]) =>
    spawnSync(process.execPath, [entry, ...args], { cwd, encoding: "utf8" });

  test("doctor and a dry run write nothing, and init fixes what they show", () => {
    const project = new Project({ ...config, ".dev.vars": "KEY=private" });
    const before = project.files();
    expect(run(project, "doctor", "--files")).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/wrong +files +wrangler.jsonc: The binding TIMBERLINE_RUNNERS/),
    });
    expect(run(project, "init", "--dry-run").stdout).toContain(`index.ts\n+ ${line}`);
    expect(project.files()).toEqual(before);
    const { stdout } = run(project, "init", "--path", "/log/");
    expect(stdout).toContain('timberline({ basePath: "/log" })');
    expect(stdout).not.toMatch(/private|\w{64}/);
    expect(run(project, "doctor", "--files")).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/^ok/),
    });
  });

  test("a Hono app is told its route, and a line that changes twice is shown once", () => {
    const project = new Project({
      "wrangler.toml": 'main = "index.ts"\ncompatibility_date = "2026-10-20"\ncompatibility_flags = ["a"]\n',
      "index.ts": "export default new Hono();",
    });
    const { stdout } = run(project, "init");
    expect(stdout).toContain('app.route("/api/log", timberline());');
    expect(stdout.match(/^.(?= compatibility_flags)/gm)).toEqual(["-", "+"]);
  });

  test("init writes nothing if the last file can't be read", () => {
    const project = new Project({ ...config, "package.json": "{" });
    const before = project.files();
    expect(run(project, "init")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("package.json"),
    });
    expect(project.files()).toEqual(before);
  });
});
