import type { Environment } from "./config.ts";
import { type Draft, type Fault, lacking } from "./draft.ts";
import { codeOf, resolveImport } from "./entry.ts";

/**
 * With a fallback page, a browser that opens the dashboard gets that page, unless `run_worker_first` has the
 * API's path. But once that list exists, no other path reaches the Worker, not even by `fetch`. So a new list
 * must have all of the application's routes too.
 */
export function* assetFaults(environment: Environment, draft: Draft, basePath: string): Generator<Fault> {
  const { file, own, settings } = environment;
  const { not_found_handling: fallback = "none", run_worker_first: rules = false } = own.assets ?? {};
  if (fallback === "none" || rules === true) return;
  const path = [...environment.path, "assets", "run_worker_first"];
  const needed = [basePath, `${basePath}/*`];
  const beyond = (list: readonly string[]) => needed.filter((one) => !list.some((rule) => covers(rule, one)));
  const what = `At ${basePath}, a browser gets your fallback page and not Timberline.`;

  if (rules !== false) {
    const conflict = rules.find((rule) => conflicts(rule, basePath));
    if (conflict !== undefined) {
      yield { file, text: `"${conflict}" in run_worker_first overlaps ${basePath}. Choose another --path.` };
      return;
    }
    for (const value of beyond(rules))
      yield { ...lacking(file, what, { path, value, isItem: true }), isWarning: true };
  } else if (settings.main !== undefined && servesOnlyApi(draft, settings.main)) {
    yield { ...lacking(file, what, { path, value: ["/api/*", ...beyond(["/api/*"])] }), isWarning: true };
  } else {
    const text = `${what} The API works, but the dashboard doesn't open.
Set assets.run_worker_first to ${JSON.stringify(needed)}, and add all routes of your own Worker:
a path that is not in this list no longer reaches the Worker.`;
    yield { file, isWarning: true, text };
  }
}

const covers = (rule: string, path: string): boolean =>
  rule.endsWith("*") ? path.startsWith(rule.slice(0, -1)) : rule === path;

/** A negative rule wins over all others, and Wrangler refuses a rule that another one makes redundant. */
function conflicts(rule: string, basePath: string): boolean {
  const all = `${basePath}/*`;
  return rule.startsWith("!") ? covers(rule.slice(1), all) : rule !== all && covers(all, rule);
}

/** Packages that bring no routes of their own. */
const withoutRoutes = /^(cloudflare:|node:|(hono|@hono\/\w+-validator|zod|drizzle-orm|timberline)($|\/))/;

/** Routes that are not written as a path: a regular expression, or `app.post("*", …)`. */
const otherRoute = /\\\/|\.(get|post|put|patch|delete|all|route|mount)\(\s*["'`][^/"'`][^"'`]*["'`]\s*,/;

/** Whether the Worker's code names paths below /api/ and no others, as in Cloudflare's templates. */
function servesOnlyApi(draft: Draft, main: string): boolean {
  const files = new Set([main]);
  const paths: string[] = [];
  for (const file of files) {
    const code = codeOf(draft, file);
    if (otherRoute.test(code)) return false;
    for (const [, specifier = ""] of code.matchAll(/\b(?:from|import\(?)\s*["'](.+?)["']/g)) {
      const imported = resolveImport(draft, file, specifier);
      if (imported !== undefined) files.add(imported);
      else if (!withoutRoutes.test(specifier)) return false;
    }
    // The path of a cookie and the target of a redirect are not routes.
    const routes = code.replaceAll(/(path: |redirect\()["']\/["']/g, "");
    paths.push(...(routes.match(/(?<=["'`])\/[^"'`]*/g) ?? []));
  }
  return paths.length > 0 && paths.every((path) => path.startsWith("/api/"));
}
