import { missingValueIssue, type ProjectDraft, type SetupIssue } from "./draft.ts";
import type { Environment } from "./environment.ts";
import { matchesWildcard } from "./patterns.ts";
import { servesOnlyApi } from "./routes.ts";

/**
 * Checks that static assets don't shadow the API. In a single-page application, a browser that opens the
 * dashboard gets the fallback page, unless `run_worker_first` lists the API's path. But once that list
 * exists, no other path reaches the Worker. So `init` only creates it if it can tell that the list covers all
 * of the application's own routes.
 */
export function* assetIssues(
  environment: Environment,
  draft: ProjectDraft,
  basePath: string,
): Generator<SetupIssue> {
  const { file, own, settings } = environment;
  const { not_found_handling: fallback = "none", run_worker_first: rules = false } = own.assets ?? {};
  if (rules === true) return;
  // Wrangler refuses a rule that the one for the API would make redundant.
  const isRedundant = (rule: string) => rule !== `${basePath}/*` && rule.startsWith(`${basePath}/`);
  const conflict = (rules || []).find(
    (rule) => divertsApi(rule, basePath) || (fallback !== "none" && isRedundant(rule)),
  );
  if (conflict !== undefined) {
    const text = `"${conflict}" in run_worker_first overlaps ${basePath}. Change it, or use another --path.`;
    yield { file, text };
    return;
  }
  if (fallback === "none") return;
  if (basePath === "/") {
    yield { file, isWarning: true, text: "At /, Timberline competes with your pages. Use another --path." };
    return;
  }
  const path = [...environment.path, "assets", "run_worker_first"];
  const needed = [basePath, `${basePath}/*`];
  const beyond = (list: readonly string[]) =>
    needed.filter((one) => !list.some((rule) => matchesWildcard(rule, one)));
  const what = `At ${basePath}, a browser gets your fallback page and not Timberline.`;

  if (rules !== false) {
    for (const value of beyond(rules))
      yield { ...missingValueIssue(file, what, { path, value, isItem: true }), isWarning: true };
  } else if (settings.main !== undefined && servesOnlyApi(draft, settings.main)) {
    yield {
      ...missingValueIssue(file, what, { path, value: ["/api/*", ...beyond(["/api/*"])] }),
      isWarning: true,
    };
  } else {
    const text = `${what} The API works, but the dashboard doesn't open.
Set assets.run_worker_first to ${JSON.stringify(needed)}, and add all routes of your own Worker:
a path that is not in this list no longer reaches the Worker.`;
    yield { file, isWarning: true, text };
  }
}

/** A negative rule wins over all others, and sends its paths to the assets. */
function divertsApi(rule: string, basePath: string): boolean {
  if (!rule.startsWith("!")) return false;
  const base = basePath === "/" ? "/v1" : basePath;
  const samples = [base, `${base}/`, `${base}/v1/logs/name/records`];
  return rule.startsWith(`!${base}/`) || samples.some((path) => matchesWildcard(rule.slice(1), path));
}
