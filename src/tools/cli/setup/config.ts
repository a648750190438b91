/** Finds and reads a project's configuration, whether it is for `cf` or for Wrangler. */
import { cfEnvironments } from "./cf/settings.ts";
import { CF_CONFIG } from "./cf/source.ts";
import type { ProjectDraft } from "./draft.ts";
import { type Environment, wranglerEnvironments } from "./environment.ts";

/** The file that configures the Worker. After `cf migrate` both kinds exist, and the new one wins. */
export function configFileOf(draft: ProjectDraft): string | undefined {
  const older = wranglerFileOf(draft);
  if (!draft.has(CF_CONFIG)) return older;
  return older !== undefined && onlyNamesAccount(draft) ? older : CF_CONFIG;
}

/** Wrangler's configuration file, in its order of preference. */
export function wranglerFileOf(draft: ProjectDraft): string | undefined {
  return ["wrangler.json", "wrangler.jsonc", "wrangler.toml"].find((file) => draft.has(file));
}

/** The environments or modes of a configuration. Throws if the file is not understood. */
export function environmentsOf(draft: ProjectDraft, file: string): readonly Environment[] {
  if (file !== CF_CONFIG) return wranglerEnvironments(file, draft.read(file));
  // Without Vite, `cf` builds with Wrangler, which takes the folder of the assets from this file.
  const [, assets] =
    /^[^/\n]*\bassetsDirectory:\s*["'](.*?)["']/m.exec(draft.read("wrangler.config.ts")) ?? [];
  return cfEnvironments(draft.read(file), assets);
}

function onlyNamesAccount(draft: ProjectDraft): boolean {
  try {
    return environmentsOf(draft, CF_CONFIG).length === 0;
  } catch {
    // The inspection reports the syntax error.
    return false;
  }
}
