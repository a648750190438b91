import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { entry } from "../../../support/cli/program.ts";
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
    [`export const ${classes} = all;`, ""],
    ["export const { a: TimberlineNode, b: TimberlineRunner } = all;", ""],
    ['export * from "./objects.js";', ""],
    ["export class TimberlineNode {}\nexport const TimberlineRunner = wrap(Runner);", ""],
  ])("gets only the exports that it lacks: %j", (code, added) => {
    const text = `${code}\nexport default app;`;
    const project = new Project({ ...config, "index.ts": text, "objects.ts": line });
    expect(project.fix()).toEqual([]);
    expect(project.files()["index.ts"]?.replace(text, "").trim()).toBe(added);
  });

  test.each(["timberlin", "./missing.ts"])("an export from %s is reported", (source) => {
    const project = new Project({ ...config, "index.ts": line.replace("timberline", source) });
    expect(project.fix()).toEqual([expect.stringContaining(`from "${source}"`)]);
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
  const holders = (project: Project) =>
    Object.entries(project.files()).flatMap(([file, text]) =>
      /^TIMBERLINE_ADMIN_TOKEN=\w{64}$/m.test(text) ? file : [],
    );

  test.each<[Files, string[]]>([
    [{}, [".dev.vars"]],
    [{ ".gitignore": ".dev.vars\n!.dev.vars" }, [".dev.vars"]],
    [{ ".gitignore": ".dev*\n!/*.var?" }, [".dev.vars"]],
    [{ ".dev.vars": "A=1", ".env": "B=1" }, [".dev.vars"]],
    [{ ".env": "A=1", ".gitignore": ".env*" }, [".env"]],
    [{ ".env": "PUBLIC=1" }, [".env.local"]],
    [{ ".env.staging": "A=1" }, [".env.local"]],
    [{ ".dev.vars.staging": "A=1" }, [".dev.vars", ".dev.vars.staging"]],
  ])("beside %j it goes into %j, and git ignores it", (files, expected) => {
    const project = new Project({ ...configWith({ env: { staging: {} } }), ...files });
    expect(project.fix()).toEqual([]);
    expect(holders(project).sort()).toEqual(expected);
    project.git("init", "--quiet");
    expect(
      project
        .git("check-ignore", ...expected)
        .trim()
        .split("\n"),
    ).toEqual(expected);
  });

  test("never goes into a file that git tracks", () => {
    const project = new Project({ ...config, ".dev.vars": "A=1" });
    project.git("init", "--quiet");
    project.git("add", ".");
    expect(project.fix()).toEqual([expect.stringContaining("git rm --cached .dev.vars")]);
    expect(holders(project)).toEqual([]);
  });

  test("never goes through a symbolic link, and is reported if git sees it there", () => {
    const project = new Project({ ...config, shared: "A=1" });
    project.git("init", "--quiet");
    symlinkSync("shared", join(project.directory, ".dev.vars"));
    expect(project.fix()).toEqual([expect.stringContaining("symbolic link")]);
    expect(holders(project)).toEqual([]);
    writeFileSync(join(project.directory, "shared"), `TIMBERLINE_ADMIN_TOKEN=${"a".repeat(64)}`);
    expect(project.fix()).toEqual([expect.stringContaining("git doesn't ignore")]);
  });

  test.each([
    ["./", ".dev.vars\n"],
    ["public", undefined],
  ])("stays out of the assets in %s", (directory, rules) => {
    const project = new Project(configWith({ env: { site: { assets: { directory } } } }));
    expect(project.fix()).toEqual([]);
    expect(project.files()[join(directory, ".assetsignore")]).toBe(rules);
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

  const plain = (more = "") => `const worker = {
    fetch(request, env) {
      const url = new URL(request.url);
      if (url.pathname.startsWith("/api/")) return Response.json({});
      ${more}
      return new Response(null, { status: 404 });
    },
  };`;

  test("a Worker without Hono gets the list too", () => {
    expect(setUp(undefined, plain())).toEqual({ left: [], rules: ["/api/*"] });
  });

  test.each([
    plain('const p = url.pathname; if (p.endsWith(".xml")) return feed();'),
    plain("if (url.pathname === env.HOOK) return hook();"),
    plain('if (request.headers.has("Upgrade")) return socket();'),
    plain('if (request.method === "POST") return hook();').replaceAll("request", "r"),
    plain().replace("if (", "if (!"),
    plain().replace("404", "200"),
    'app.use("*", guard);',
    "app.notFound(proxy);",
    "app.get(path, page);",
    'app.on("POST", "hook", pay);',
    'app.post("/login", logIn);',
    'app.post("*", proxy);',
    'import "./hooks";',
    'import { routeAgentRequest } from "agents";',
    "if (/^\\/files/.test(path)) serve();",
  ])("no list is made that could hide a route: %s", (code) => {
    expect(setUp(undefined, code)).toEqual({ left: [expect.stringContaining("add all routes")] });
  });

  test.each(["!/api/*", "!/api/log/v1/*", "!/*/v1/*", "/api/log/mine"])(
    "the rule %s is a conflict",
    (rule) => {
      expect(setUp(["/x", rule]).left).toEqual([expect.stringContaining("overlaps")]);
    },
  );
});

test.each([
  [{ enabled: true }, false],
  [{ logs: { enabled: true } }, false],
  [{ enabled: true, logs: { invocation_logs: true } }, true],
  [{ enabled: false }, undefined],
])("with the observability %j, invocation logs become %s", (observability, expected) => {
  const project = new Project(configWith({ observability, env: { own: { observability }, heir: {} } }));
  expect(project.fix()).toEqual([]);
  const { env, ...top } = JSON.parse(project.files()["wrangler.jsonc"] ?? "");
  for (const one of [top, env.own]) expect(one.observability.logs?.invocation_logs).toBe(expected);
  expect(env.heir.observability).toBeUndefined();
});

describe("the commands", () => {
  const run = ({ directory: cwd }: Project, ...args: string[]) =>
    spawnSync(process.execPath, [entry, ...args], { cwd, encoding: "utf8" });

  test("doctor and a dry run write nothing, and init fixes what they show", () => {
    const project = new Project({
      ...configWith({ observability: { enabled: true } }),
      ".dev.vars": "KEY=private",
    });
    const before = project.files();
    expect(run(project, "doctor", "--files")).toMatchObject({
      status: 1,
      stdout: expect.stringMatching(/error +files +wrangler.jsonc: The binding TIMBERLINE_RUNNERS/),
    });
    expect(run(project, "init", "--dry-run").stdout).toContain(`index.ts\n+ ${line}`);
    expect(project.files()).toEqual(before);
    const { stdout } = run(project, "init", "--path", "/log/");
    expect(stdout).toContain('timberline({ basePath: "/log" })');
    expect(stdout).toMatch(/Invocation logs are off.*Start the Worker with: npx wrangler dev/s);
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

  test("init writes nothing if a file is not UTF-8", () => {
    const project = new Project(config);
    const latin = Buffer.from("// café\nexport default {};", "latin1");
    writeFileSync(join(project.directory, "index.ts"), latin);
    writeFileSync(join(project.directory, ".dev.vars"), "A=1", "utf16le");
    const before = project.files();
    expect(run(project, "init").stderr).toMatch(/index.ts: .*UTF-8.\s+.dev.vars: .*UTF-8/);
    expect(project.files()).toEqual(before);
    expect(readFileSync(join(project.directory, "index.ts"))).toEqual(latin);
  });

  test("init makes no project in an application's source folder", () => {
    const project = new Project(configWith({ main: "src/index.ts" }));
    expect(run(project, "init", "src", "--dry-run").stderr).toContain("part of an application");
    expect(run(project, "init", "other", "--dry-run").stdout).toContain("Would create a project");
  });

  test("the path may be the root, but can't leave it", () => {
    const project = new Project(config);
    expect(run(project, "init", "--path", "/../x").stderr).toContain("no segment");
    expect(run(project, "init", "--path", "/").stdout).toContain("At the end of fetch");
    expect(run(project, "doctor", "--files", "--path", "/").status).toBe(0);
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
