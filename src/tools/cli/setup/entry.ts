/** Checks that the Worker's entry point exports Timberline's Durable Object classes. */
import { dirname, join, normalize } from "node:path";
import { CF_CONFIG } from "./cf/source.ts";
import { appendLines } from "./documents.ts";
import type { ProjectDraft, SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";
import { classNames } from "./objects.ts";

/**
 * A module's source without its comments. Only comments at the start of a line are removed, because a later
 * `/*` is often part of a route, such as "/api/*".
 */
export const codeWithoutComments = (draft: ProjectDraft, file: string): string =>
  draft.read(file).replaceAll(/^\s*(\/\/.*|\/\*[\s\S]*?\*\/)/gm, "");

/** The file that a relative import leads to. */
export function resolveImport(draft: ProjectDraft, importer: string, specifier: string): string | undefined {
  if (!specifier.startsWith(".")) return undefined;
  const base = join(dirname(importer), specifier).replace(/\.js$/, "");
  const endings = ["", ".ts", ".tsx", ".js", ".jsx", "/index.ts", "/index.js"];
  return endings.map((ending) => base + ending).find((file) => draft.has(file));
}

/** The names that a module exports. Regular expressions spare us a parser for TypeScript and JSX. */
function exportsOf(draft: ProjectDraft, file: string, seen = new Set<string>()): readonly string[] {
  if (seen.has(file)) return [];
  seen.add(file);
  const code = codeWithoutComments(draft, file);
  const all = (pattern: RegExp) => Array.from(code.matchAll(pattern), ([, found = ""]) => found);
  const declared = all(/(?:^|[;}])\s*export\s+(?:(?:class|const|let|var)\s+)?(\w+)/gm);
  const listed = all(/(?:^|[;}])\s*export\s*(?:(?:const|let|var)\s*)?\{([^}]*)(?=\})/gm)
    .flatMap((list) => list.replaceAll(/\/\/.*|\/\*.*?\*\//g, "").split(","))
    .map((item) => item.trim().replace(/^\S+(\s+as\s+|\s*:\s*)/, ""));
  const forwarded = all(/^\s*export\s*\*\s*from\s*["'](.+?)["']/gm).flatMap((specifier) => {
    if (specifier === "timberline") return classNames;
    const other = resolveImport(draft, file, specifier);
    return other === undefined ? [] : exportsOf(draft, other, seen);
  });
  return [...declared, ...listed, ...forwarded];
}

/** Whether a build or an installation would overwrite a change of this file. */
function isGenerated(draft: ProjectDraft, file: string): boolean {
  const folders = dirname(file).split(/[\\/]/);
  const isOutput = folders.some((folder) => /^(\.\w.*|node_modules|dist|build|out)$/.test(folder));
  return !draft.has(file) || isOutput || draft.isIgnored(file);
}

/** The Worker's entry must export `TimberlineNode` and `TimberlineRunner`. */
export function* entryIssues(
  { file, name, own: { main }, computedPart }: Environment,
  draft: ProjectDraft,
): Generator<SetupIssue> {
  if (main === undefined) {
    // A named environment inherits `main` from the top level, which is checked separately.
    const isMissing = file === CF_CONFIG ? computedPart === undefined : name === null;
    if (isMissing) yield { file, text: "Timberline runs in a Worker. Set `main` to the Worker's entry." };
    return;
  }
  const entry = normalize(main);
  yield* sourceIssues(draft, entry);
  const exported = exportsOf(draft, entry);
  const missing = classNames.filter((one) => !exported.includes(one));
  if (missing.length === 0) return;
  const line = `export { ${missing.join(", ")} } from "timberline";`;
  if (isGenerated(draft, entry)) {
    const ownBuild = `If you build ${main} from an entry of your own, add this line there, and build it:`;
    const first = isFileName(main) ? `${ownBuild}\n${line}\nOtherwise: ` : "";
    yield { file, text: first + ownEntryAdvice(main, line) };
  } else if (!exported.includes("default")) {
    yield { file: entry, text: `It must be an ES module with a default export, and this line:\n${line}` };
  } else {
    const fix = (text: string) => appendLines(text, `\n${line}`);
    yield { file: entry, text: `It does not export ${missing.join(" and ")}. Add:\n${line}`, fix };
  }
}

/** The classes must come from a module that exists. Only a warning, because a bundler may have an alias. */
function* sourceIssues(draft: ProjectDraft, file: string): Generator<SetupIssue> {
  const statements = /\{[^{}]*\bTimberline(?:Node|Runner)\b[^{}]*\}\s*from\s*["'](.+?)["']/g;
  for (const [, specifier = ""] of codeWithoutComments(draft, file).matchAll(statements)) {
    const isPackage = specifier === "timberline" || draft.read("package.json").includes(`"${specifier}":`);
    const isAlias = /^(@\/|[~#$])/.test(specifier);
    if (isPackage || isAlias || resolveImport(draft, file, specifier) !== undefined) continue;
    const text = `It imports Timberline's classes from "${specifier}". Did you mean "timberline"?`;
    yield { file, isWarning: true, text };
  }
}

const isFileName = (main: string): boolean => /\.[cm]?[jt]sx?$/.test(main) && !main.startsWith("@");

function ownEntryAdvice(main: string, line: string): string {
  const specifier = isFileName(main) ? `./${main.replace(/^\.\//, "")}` : main;
  // TanStack Start's `fetch` takes its own options as the second argument, so it must not be given `env`.
  const advice = `${main} is missing, generated or part of a package, so it can't export Timberline's classes.
Set \`main\` to a new file worker.ts with these lines:
import app from "${specifier}";
export * from "${specifier}";
${line}
export default {
  ...app,
  fetch(request, env, ctx) {
    return app.fetch(${main.startsWith("@tanstack/") ? "request" : "request, env, ctx"});
  },
} satisfies ExportedHandler<Env>;`;
  if (!main.includes(".svelte-kit")) return advice;
  return `${advice}
SvelteKit's adapter overwrites the file that \`main\` names. So first copy this configuration to another
file, and pass that file's name to the adapter as its option \`config\`.`;
}
