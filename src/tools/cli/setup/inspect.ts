import { dirname, resolve, sep } from "node:path";
import { describeError } from "../failure.ts";
import { ownDependency } from "../project.ts";
import { assetFaults } from "./assets.ts";
import { compatibilityFaults } from "./compatibility.ts";
import { configFileOf, type Environment, environmentsOf } from "./config.ts";
import { parseDocument } from "./documents.ts";
import { Draft, lacking, type SetupIssue } from "./draft.ts";
import { codeOf, entryFaults } from "./entry.ts";
import { bindingFaults, classFaults } from "./objects.ts";
import { secretFaults } from "./secret.ts";
import { regionIssues, variableFaults } from "./variables.ts";

type Rule = (environment: Environment, draft: Draft, basePath: string) => Iterable<SetupIssue>;

const rules: readonly Rule[] = [
  compatibilityFaults,
  bindingFaults,
  classFaults,
  variableFaults,
  assetFaults,
  entryFaults,
  secretFaults,
];

/** A fault, and what was done about it. */
export interface SetupFinding {
  readonly file: string;
  readonly lines: readonly string[];
  readonly isWarning: boolean;
  /** Whether the draft has the fix. Otherwise only the user can fix the fault. */
  readonly isFixed: boolean;
}

export interface Inspection {
  /** The name of Wrangler's configuration. */
  readonly file: string;
  /** Whether the configuration named one of Timberline's objects already. */
  readonly hasTimberline: boolean;
  readonly findings: readonly SetupFinding[];
  /** The project with the fixes. */
  readonly draft: Draft;
}

/**
 * Finds the faults of a project, and fixes them in a draft. Each rule sees the earlier fixes, so an
 * environment does not repeat what it inherits. Null: the directory has no configuration of Wrangler.
 * `regions` is the value that `TIMBERLINE_REGIONS` must have, if the user has chosen one.
 */
export function inspectProject(directory: string, basePath: string, regions?: string): Inspection | null {
  const draft = new Draft(directory);
  const file = configFileOf(draft);
  if (file === undefined) return null;
  const hasTimberline = /timberline_?(node|runner)/i.test(draft.read(file));
  const findings: SetupFinding[] = [];
  const refused = new Set<string>();
  const chosen: Rule = (one) => (regions === undefined ? [] : regionIssues(one, regions, hasTimberline));
  for (let fault of faultsOf([chosen, ...rules], draft, file, basePath)) {
    if (refused.has(fault.file)) continue;
    if ((fault.fix || !fault.isWarning) && !draft.isUtf8(fault.file)) {
      refused.add(fault.file);
      fault = { file: fault.file, text: "It is not encoded in UTF-8. Save it as UTF-8." };
    }
    const before = draft.read(fault.file);
    const after = fault.fix?.(before) ?? null;
    if (after !== null) draft.write(fault.file, after);
    findings.push({
      file: fault.file,
      lines: fault.text.split("\n"),
      isWarning: fault.isWarning ?? false,
      isFixed: after !== null,
    });
  }
  return { file, hasTimberline, findings, draft };
}

/** The folder of the application whose Worker's entry is inside `directory`, if there is one further up. */
export function applicationAround(directory: string): string | undefined {
  const inner = resolve(directory);
  for (let folder = dirname(inner); folder !== dirname(folder); folder = dirname(folder)) {
    const draft = new Draft(folder);
    const file = configFileOf(draft);
    if (file === undefined) continue;
    try {
      const { main } = parseDocument(file, draft.read(file));
      if (typeof main === "string" && resolve(folder, main).startsWith(inner + sep)) return folder;
    } catch {
      // Another project's broken configuration does not prevent a new project.
    }
  }
  return undefined;
}

/** What the advice on mounting the API depends on. */
export function describeEntry({ draft, file }: Inspection) {
  const entry = environmentsOf(draft, file)[0]?.settings.main ?? "";
  const code = codeOf(draft, entry);
  return { entry, usesHono: /\bnew \w*Hono\b/.test(code), isMounted: /\btimberline[(<]/.test(code) };
}

function* faultsOf(
  all: readonly Rule[],
  draft: Draft,
  file: string,
  basePath: string,
): Generator<SetupIssue> {
  let environments: readonly Environment[];
  try {
    environments = environmentsOf(draft, file);
  } catch (error) {
    yield unreadable(file, error);
    return;
  }
  if (environments[0]?.own.pages_build_output_dir !== undefined) {
    const text = `A Pages project can't contain Durable Objects. Give Timberline a Worker of its own with
\`timberline init ../log\`, or migrate this project to Workers first:
https://developers.cloudflare.com/workers/static-assets/migration-guides/migrate-from-pages/`;
    yield { file, text };
    return;
  }
  for (const rule of all) {
    for (const [at, original] of environments.entries()) {
      const environment = environmentsOf(draft, file)[at] ?? original;
      const where = environment.name === null ? "" : `Environment ${environment.name}: `;
      for (const fault of rule(environment, draft, basePath)) yield { ...fault, text: where + fault.text };
    }
  }
  yield* dependencyFaults(draft);
}

function* dependencyFaults(draft: Draft): Generator<SetupIssue> {
  const file = "package.json";
  // In a workspace, a folder further up may have the dependencies.
  if (!draft.has(file)) return;
  try {
    const { name, dependencies, devDependencies } = parseDocument(file, draft.read(file));
    const declared = Object.assign({}, dependencies, devDependencies);
    if (name === "timberline" || "timberline" in declared) return;
    const addition = { path: ["dependencies", "timberline"], value: ownDependency() };
    yield lacking(file, "Timberline is not a dependency.", addition);
  } catch (error) {
    yield unreadable(file, error);
  }
}

const unreadable = (file: string, error: unknown): SetupIssue => ({
  file,
  text: `It can't be read: ${describeError(error).trim()}
Correct it, or see "Set it up by hand" in Timberline's docs/guides/library.md.`,
});
