/** Checks a project's `TIMBERLINE_*` variables with the same functions that the Worker uses to read them. */
import { parseEnv } from "node:util";
import { clusterNameFrom } from "../../../protocol/http/cluster-name.ts";
import { allowedOrigins } from "../../../protocol/http/origins.ts";
import { configuredRegions, configuredShards, jurisdictionOf } from "../../../protocol/platform/placement.ts";
import { checkVariables, keysUrlOf, requestLogSampleRate } from "../../../protocol/platform/variables.ts";
import type { Vars } from "../../../protocol/platform/vars.ts";
import { isLocalVariable } from "../../local/variables.ts";
import { describeError } from "../failure.ts";
import { missingValueIssue, type ProjectDraft, type SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";
import { isUndeclared, secretFilesOf } from "./secret.ts";

/** The variables must be known, and have values that the Worker accepts. */
export function* variableIssues(environment: Environment, draft: ProjectDraft): Generator<SetupIssue> {
  const { file, settings } = environment;
  const vars: Record<string, string> = {};
  for (const [name, value] of Object.entries(settings.vars ?? {})) {
    if (!name.startsWith("TIMBERLINE_")) continue;
    if (name === "TIMBERLINE_LOCAL") {
      yield { file, text: `${name} can open a deployed API to everyone. Move it from vars to .dev.vars.` };
    } else if (!isLocalVariable(name)) {
      yield unknownVariable(file, name);
    } else if (/_(TOKEN|SECRET)/.test(name)) {
      yield { file, isWarning: true, text: `${name} is a secret. Set it with \`wrangler secret put\`.` };
    } else if (typeof value !== "string") {
      yield { file, text: `${name} must be a string. Write "${value}".` };
    } else {
      vars[name] = value;
    }
  }
  const wrong = [...refusals(vars, checks)];
  for (const text of wrong) yield { file, text };
  if (wrong.length > 0) return;
  // These are only warnings, because the regions can also be set in code, and the audience in a secret.
  for (const text of refusals(vars, [configuredRegions, keysUrlOf])) yield { file, text, isWarning: true };
  yield* localIssues(environment, draft, vars);
}

/**
 * Sets the regions, unless the project already uses Timberline. Its cluster may exist by now, and changing
 * the variable would not move any node.
 */
export function* regionIssues(
  { file, path, settings }: Environment,
  regions: string,
  hasTimberline: boolean,
): Generator<SetupIssue> {
  const present = settings.vars?.TIMBERLINE_REGIONS;
  if (present === regions) return;
  if (present === undefined && !hasTimberline) {
    const addition = { path: [...path, "vars", "TIMBERLINE_REGIONS"], value: regions };
    yield missingValueIssue(file, "The regions are not set.", addition);
    return;
  }
  const text = `If the cluster does not exist yet, set TIMBERLINE_REGIONS to "${regions}".
Otherwise leave out --regions, and run \`timberline members set ${regions}\`.`;
  yield { file, text };
}

const unknownVariable = (file: string, name: string): SetupIssue => ({
  file,
  isWarning: true,
  text: `Timberline has no variable ${name}. Check its spelling.`,
});

const undeclaredVariable = (file: string, name: string): SetupIssue => ({
  file,
  isWarning: true,
  text: `cf ignores ${name}, because it is not declared as a secret. For local use, add to worker.env:
...(mode === "development" && { ${name}: bindings.secret() }),`,
});

/** Names in local files that the command line reads, and not the Worker. */
const forCommandLine = ["TIMBERLINE_URL", "TIMBERLINE_TOKEN"];

/** Checks `.dev.vars` or the `.env` files. Each overrides the configuration and the files before it. */
function* localIssues(
  environment: Environment,
  draft: ProjectDraft,
  configured: Vars,
): Generator<SetupIssue> {
  const vars = { ...configured };
  const origins = new Map<string, string>();
  for (const file of secretFilesOf(environment, draft)) {
    const own = parseEnv(draft.read(file));
    for (const name of Object.keys(own).filter((one) => one.startsWith("TIMBERLINE_"))) {
      if (forCommandLine.includes(name)) continue;
      if (!isLocalVariable(name) && name !== "TIMBERLINE_LOCAL") yield unknownVariable(file, name);
      else if (isUndeclared(environment, name)) yield undeclaredVariable(file, name);
    }
    Object.assign(vars, own);
    for (const text of refusals(vars, checks)) origins.set(text, origins.get(text) ?? file);
  }
  const left = new Set(refusals(vars, checks));
  for (const [text, file] of origins) if (left.has(text)) yield { file, text };
}

type Check = (vars: Vars) => unknown;

/** The functions with which the Worker reads its variables. Each throws if a value is wrong. */
const checks: readonly Check[] = [
  checkVariables,
  clusterNameFrom,
  configuredShards,
  requestLogSampleRate,
  allowedOrigins,
  (vars) => (vars.TIMBERLINE_REGIONS === undefined ? jurisdictionOf(vars) : configuredRegions(vars)),
];

function* refusals(vars: Vars, all: readonly Check[]): Generator<string> {
  for (const check of all) {
    try {
      check(vars);
    } catch (error) {
      yield describeError(error);
    }
  }
}
