/**
 * Checks that local development has an admin token, and that neither git nor the static assets publish it.
 */
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseEnv } from "node:util";
import { requiresToken } from "../../../protocol/auth/asks-for-token.ts";
import { CF_CONFIG } from "./cf/source.ts";
import { environmentsOf } from "./config.ts";
import { appendLines } from "./documents.ts";
import { missingValueIssue, type ProjectDraft, type SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";
import { ignoresFile } from "./patterns.ts";

const SECRET_NAME = "TIMBERLINE_ADMIN_TOKEN";

/** The files that local secrets are loaded from: one `.dev.vars` file, or else all `.env` files. */
export function secretFilesOf(environment: Environment, draft: ProjectDraft): readonly string[] {
  const name = environment.file === CF_CONFIG ? "development" : environment.name;
  const suffixes = name === null ? [""] : ["", `.${name}`];
  const devVars = suffixes.map((suffix) => `.dev.vars${suffix}`).findLast((file) => draft.has(file));
  if (devVars !== undefined) return [devVars];
  return suffixes.flatMap((one) => [`.env${one}`, `.env${one}.local`]).filter((file) => draft.has(file));
}

/** Whether `cf` would ignore this name in those files. The admin token is left to `secretIssues`. */
export function isUndeclared({ file, settings }: Environment, name: string): boolean {
  return file === CF_CONFIG && name !== SECRET_NAME && settings.secrets?.required?.includes(name) === false;
}

/** Where a new secret goes. A new `.dev.vars` would hide the `.env` files of all environments. */
function fileForSecret(environment: Environment, draft: ProjectDraft): string {
  const last = secretFilesOf(environment, draft).at(-1);
  if (last !== undefined && (last.startsWith(".dev.vars") || draft.isIgnored(last))) return last;
  return usesEnvFiles(environment.file, draft) ? ".env.local" : ".dev.vars";
}

function usesEnvFiles(config: string, draft: ProjectDraft): boolean {
  // Any word can be a mode of `cf`, and its configuration need not name it.
  const files =
    config === CF_CONFIG
      ? readdirSync(draft.directory).filter((file) => file !== ".env.example")
      : environmentsOf(draft, config).flatMap((one) => secretFilesOf(one, draft));
  return files.some((file) => file === ".env" || file.startsWith(".env."));
}

export function* secretIssues(environment: Environment, draft: ProjectDraft): Generator<SetupIssue> {
  const { path, settings } = environment;
  const loaded = secretFilesOf(environment, draft)
    .flatMap((file) => Object.entries(parseEnv(draft.read(file))))
    .filter(([name]) => !isUndeclared(environment, name));
  const vars = Object.assign({}, settings.vars, Object.fromEntries(loaded));
  // A cluster in local mode needs no token, and adding one would turn authorization on.
  if (vars.TIMBERLINE_LOCAL === "on" || draft.read("package.json").includes("TIMBERLINE_LOCAL:on")) return;
  if (!requiresToken(vars)) yield missingSecret(fileForSecret(environment, draft), draft);

  const holders = secretFilesOf(environment, draft).filter((one) => SECRET_NAME in parseEnv(draft.read(one)));
  for (const file of holders.filter((one) => !draft.isIgnored(one))) {
    const text = `It does not keep the secret in ${file} out of git. Add:\n${file}`;
    yield draft.isTracked(file)
      ? trackedSecrets(file)
      : { file: ".gitignore", isWarning: true, text, fix: (old) => appendLines(old, file) };
  }
  for (const file of holders) {
    if (draft.linksIntoGit(file))
      yield {
        file,
        isWarning: true,
        text: `It links to a file with ${SECRET_NAME} that git doesn't ignore.`,
      };
    yield* publishedSecret(file, environmentsOf(draft, environment.file), draft);
  }
  if (holders.length > 0 && settings.secrets && !settings.secrets.required?.includes(SECRET_NAME)) {
    const addition = { path: [...path, "secrets", "required"], value: SECRET_NAME, isItem: true } as const;
    yield missingValueIssue(environment.file, "Wrangler loads only the secrets that are listed.", addition);
  }
}

/** Wrangler publishes each file in the assets' directory that `.assetsignore` does not exclude. */
function* publishedSecret(
  holder: string,
  environments: readonly Environment[],
  draft: ProjectDraft,
): Generator<SetupIssue> {
  for (const directory of environments.flatMap(({ own }) => own.assets?.directory ?? [])) {
    const asset = relative(resolve(draft.directory, directory), resolve(draft.directory, holder));
    const rule = asset.replaceAll("\\", "/");
    const file = join(directory, ".assetsignore");
    if (rule.startsWith("../") || ignoresFile(draft.read(file), rule)) continue;
    const text = `The secret in ${holder} would be published with your assets. Add:\n${rule}`;
    yield { file, text, fix: (old) => appendLines(old, rule) };
  }
}

function missingSecret(file: string, draft: ProjectDraft): SetupIssue {
  if (draft.isLink(file)) {
    const text = `It is a symbolic link. If its target is private, add a random ${SECRET_NAME} there.`;
    return { file, isWarning: true, text };
  }
  if (draft.isTracked(file)) return trackedSecrets(file);
  return {
    file,
    isWarning: true,
    text: `It has no ${SECRET_NAME}, which the dashboard and the command line need on this machine.`,
    fix: (text) => appendLines(text, `${SECRET_NAME}=${randomBytes(32).toString("hex")}`),
  };
}

const trackedSecrets = (file: string): SetupIssue => ({
  file,
  isWarning: true,
  text:
    `Git tracks it, so it must not contain ${SECRET_NAME}. ` +
    `Run \`git rm --cached ${file}\`, then \`init\`.`,
});
