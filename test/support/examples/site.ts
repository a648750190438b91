import { spawn } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect } from "vitest";
import { Run } from "../cli/program.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

/** How a project of `timberline init` starts. */
const { scripts } = JSON.parse(readFileSync(join(ROOT, "templates/project/package.json"), "utf8"));

/** The same command without its entry point, because each site has its own. */
const start: string = scripts.start.replace(" strict.ts", "");

type Variables = Readonly<Record<string, string>>;

/** Lets the build of a page find React, which is one of the extra packages. */
export const buildEnv = { ...process.env, NODE_PATH: join(ROOT, "test/node_modules") };

/** A copy of a project of `examples/projects/` that runs here as if it was deployed, with new logs. */
export class Site {
  readonly #directory = mkdtempSync(join(tmpdir(), "timberline-site-"));
  readonly #cwd = join(this.#directory, "project");
  readonly #vars: Variables;
  #run: Run | null = null;
  url = "";

  constructor(name: string, vars: Variables) {
    const projects = join(ROOT, "examples/projects");
    // Another test may be building the original.
    const filter = (path: string) => !["dist", ".wrangler"].includes(basename(path));
    cpSync(join(projects, name), this.#cwd, { recursive: true, filter });
    symlinkSync(join(ROOT, "node_modules"), join(this.#cwd, "node_modules"));
    writeFileSync(join(this.#cwd, "tsconfig.json"), JSON.stringify({ extends: `${projects}/tsconfig.json` }));
    this.#vars = vars;
  }

  /** Replaces a text in one of the project's files. A running site then deploys the new code. */
  edit(file: string, before: string, after: string): void {
    const path = join(this.#cwd, file);
    const text = readFileSync(path, "utf8");
    expect(text).toContain(before);
    writeFileSync(path, text.replace(before, after));
  }

  async start(): Promise<void> {
    const options = [
      "--config wrangler.toml",
      // Without the second, two that start at once may choose the same port for their inspectors.
      ...["--port", "0", "--inspector-port", "0"],
      ...[this.#withOpenApi(), "--persist-to", this.#directory],
      ...Object.entries(this.#vars).flatMap(([name, value]) => ["--var", `${name}:${value}`]),
    ];
    const env = { ...buildEnv, PATH: `${join(ROOT, "node_modules/.bin")}:${process.env.PATH}` };
    // In a process group of its own, so that all that it starts ends with it.
    const how = { cwd: this.#cwd, env, shell: true, detached: true };
    this.#run = new Run(spawn(`${start} ${options.join(" ")}`, how));
    [, this.url = ""] = await this.#run.until("stdout", /Ready on (\S+)/);
  }

  async stop(): Promise<void> {
    await this.#run?.stop();
    rmSync(this.#directory, { recursive: true });
  }

  /**
   * The project's Worker within another one: at `/v1/` there is the API without any login, by which a test
   * crashes nodes.
   */
  #withOpenApi(): string {
    const path = join(this.#directory, "worker.js");
    const text = `
      import { timberline } from "${ROOT}/src/index.ts";
      import project from "${this.#cwd}/worker.ts";
      export * from "${this.#cwd}/worker.ts";
      const api = timberline();
      export default {
        fetch: (request, env, context) =>
          new URL(request.url).pathname.startsWith("/v1/")
            ? api.fetch(request, env, context)
            : project.fetch(request, { ...env, TIMBERLINE_LOCAL: "off" }, context),
      };`;
    writeFileSync(path, text);
    return path;
  }
}

/** Starts a project of `examples/projects/` before the tests of this file, and stops it after them. */
export function useSite(name: string, vars: Variables = {}): Site {
  const site = new Site(name, vars);
  beforeAll(() => site.start());
  afterAll(() => site.stop());
  return site;
}
