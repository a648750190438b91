/** The rules of `npm run lint` that Biome does not have. */

import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import biome from "../biome.json" with { type: "json" };

interface Rule {
  readonly advice: string;
  isBroken(line: string, file: string): boolean;
}

const { lineWidth } = biome.formatter;

const isSource = (file: string): boolean => file.startsWith("src");
const isComment = (line: string): boolean => /^\s*(\/\/|\/?\*)/.test(line);

const rules: readonly Rule[] = [
  {
    // The formatter wraps neither comments nor strings. A test's title stays whole, so that a search finds
    // it.
    advice: `Wrap this line at ${lineWidth} columns.`,
    isBroken: (line, file) => line.length > lineWidth && (isSource(file) || isComment(line)),
  },
  {
    advice: "Write these properties without a spread.",
    isBroken: (line) => /^\s*\.\.\.\{( |$)/.test(line),
  },
  {
    advice: "Name a top-level number or string in capitals.",
    isBroken: (line, file) => isSource(file) && /^(export )?const [a-z]\w* = (\d.*|"[^"]*");$/.test(line),
  },
];

/** Each of these is one concept that two layers declare, because neither may import the other's. */
const declaredTwice = ["Region", "TimberlineNode"];

/** All that belongs at the top of the repository. Profilers and debuggers leave their output there. */
const topLevel = new Set([
  ".ci",
  ".dev.vars.example",
  ".github",
  ".gitignore",
  ".npmrc",
  "ARCHITECTURE.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "LICENSE",
  "README.md",
  "SECURITY.md",
  "biome.json",
  "docs",
  "examples",
  "monitoring",
  "package-lock.json",
  "package.json",
  "scripts",
  "site",
  "src",
  "templates",
  "test",
  "tsconfig.browser.json",
  "tsconfig.json",
  "tsconfig.node.json",
  "tsconfig.simulation.json",
  "tsconfig.workers.json",
  "vitest.config.ts",
  "wrangler.toml",
]);

const exporters = new Map<string, string>();

function report(file: string, index: number, advice: string): void {
  console.error(`${file}:${index + 1}: ${advice}`);
  process.exitCode = 1;
}

function checkExport(file: string, index: number, line: string): void {
  const name = /^export (?:async |abstract )?(?:type|interface|class|function\*?|const) (\w+)/.exec(
    line,
  )?.[1];
  if (name === undefined || declaredTwice.includes(name)) return;
  const other = exporters.get(name) ?? file;
  if (other !== file) report(file, index, `${other} exports ${name} too. Rename one of them.`);
  exporters.set(name, other);
}

/** Checks the files that are committed, and those that `git add .` would add. */
function checkTopLevel(): void {
  const files = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    encoding: "utf8",
  });
  for (const name of new Set(files.split("\0").map((file) => file.split("/")[0]))) {
    if (name && !topLevel.has(name))
      report(name, 0, "Delete this, or add it to `topLevel` in scripts/check-style.ts.");
  }
}

// A downloaded archive is no repository, so nothing can be committed from it.
if (existsSync(".git")) checkTopLevel();

const patterns = ["*.ts", "{src,test,scripts,site,examples,templates}/**/*.{ts,tsx}"];
for (const file of globSync(patterns, { exclude: ["**/node_modules", "**/dist"] })) {
  for (const [index, line] of readFileSync(file, "utf8").split("\n").entries()) {
    for (const rule of rules) if (rule.isBroken(line, file)) report(file, index, rule.advice);
    if (isSource(file)) checkExport(file, index, line);
  }
}
