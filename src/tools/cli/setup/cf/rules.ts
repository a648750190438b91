/** The setup rules and the wording that only a project with a `cloudflare.config.ts` needs. */
import { wranglerFileOf } from "../config.ts";
import type { ProjectDraft, SetupIssue } from "../draft.ts";
import { codeWithoutComments, resolveImport } from "../entry.ts";
import type { Environment } from "../environment.ts";
import { cfSpelling, OWN_NAME } from "./edit.ts";
import { CF_CONFIG } from "./source.ts";

const LINES = `import { bindings, exports } from "cf/config";
compatibilityFlags: ["enable_request_signal", "no_web_socket_compression"],
env: {
  TIMBERLINE_NODES: bindings.durableObject({ worker: ${OWN_NAME}, exportName: "TimberlineNode" }),
  TIMBERLINE_RUNNERS: bindings.durableObject({ worker: ${OWN_NAME}, exportName: "TimberlineRunner" }),
  CF_VERSION_METADATA: bindings.versionMetadata(),
  TIMBERLINE_ADMIN_TOKEN: bindings.secret(),
},
exports: {
  TimberlineNode: exports.durableObject({ storage: "sqlite" }),
  TimberlineRunner: exports.durableObject({ storage: "sqlite" }),
},`;

/** Words that show that the user has added those lines, in some form. */
const traces = [
  "TIMBERLINE_NODES",
  "TIMBERLINE_RUNNERS",
  "sqlite",
  "_request_signal",
  "web_socket_compression",
];

/** The code of the configuration and of the project's files that it imports, except the Worker itself. */
export function cfCodeOf(draft: ProjectDraft): string {
  const files = new Set([CF_CONFIG]);
  for (const file of files) {
    for (const [, specifier = ""] of codeWithoutComments(draft, file).matchAll(
      /\bfrom\s*["']([^"']+)["'](?!.*cf-worker)/g,
    ))
      files.add(resolveImport(draft, file, specifier) ?? file);
  }
  return [...files].map((file) => codeWithoutComments(draft, file)).join("\n");
}

/**
 * Asks the user to edit a computed configuration. Once they have, only a warning remains, so that `init` can
 * set up the other files.
 */
export function* computedIssues(
  { file, computedPart, own }: Environment,
  draft: ProjectDraft,
): Generator<SetupIssue> {
  const what = `\`${computedPart}\` is computed or shared`;
  const code = cfCodeOf(draft);
  if (!traces.every((trace) => code.includes(trace))) {
    yield {
      file,
      text: `${what}, so it is not safe to edit. Add this to the Worker of each mode:\n${LINES}`,
    };
    return;
  }
  const text = `${what}, so the settings were not checked. Start the Worker, and run \`timberline doctor\`.`;
  yield { file, isWarning: true, text };
  if (own.main === undefined) {
    const line = 'export { TimberlineNode, TimberlineRunner } from "timberline";';
    yield { file, isWarning: true, text: `Check that the Worker's entry has this line:\n${line}` };
  }
}

/** `cf migrate` leaves Wrangler's file behind, and the project's scripts may still deploy with it. */
export function* leftoverIssues(draft: ProjectDraft): Generator<SetupIssue> {
  const file = wranglerFileOf(draft);
  if (file === undefined || draft.read(file).includes("TimberlineNode")) return;
  const text = `Timberline is only set up in ${CF_CONFIG}. Run and deploy the Worker with cf, not Wrangler.`;
  yield { file, isWarning: true, text };
}

/** Renames the settings and commands of Wrangler in the text of a shared rule. */
export const inCfTerms = (text: string): string =>
  text
    .replaceAll(/\b(compatibility_date|run_worker_first|version_metadata)\b/g, cfSpelling)
    .replaceAll("class_name", "exportName")
    .replaceAll("`main`", "`entrypoint`")
    .replaceAll("from vars to .dev.vars", 'to .dev.vars, and declare it only if mode is "development"')
    .replaceAll("Wrangler loads", "cf loads")
    .replaceAll("wrangler secret put", "cf workers secrets update");
