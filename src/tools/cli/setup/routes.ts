/**
 * Works out from its source whether a Worker only serves paths under /api/. A wrong yes would make `init` cut
 * off the application's other routes (see assets.ts), so anything unfamiliar counts as a no.
 */
import type { ProjectDraft } from "./draft.ts";
import { codeWithoutComments, resolveImport } from "./entry.ts";

/** Packages that bring no routes of their own. */
const withoutRoutes = /^(cloudflare:|node:|(hono|@hono\/\w+-validator|zod|drizzle-orm|timberline)($|\/))/;

const honoRoute = /\.(get|post|put|patch|delete|options|all|use|route)\(\s*["']\/api\/[^"']*["']\s*,/g;
const plainRoute =
  /\bif \((url\.)?pathname(\.startsWith\(["']\/api\/[^"']*["']\)| === ["']\/api\/[^"']*["'])\)/g;

/** The beginning of a `fetch` handler, and an end that leaves all other paths unanswered. */
const handlerStart = /(?<=[{,]\s*|async )fetch\(\s*(request|req)\b(?=[^()]*\)\s*[:{])/g;
const handlerEnd =
  /\breturn (new Response\([^(){}]*\{ status: 404 \}\)|env\.ASSETS\.fetch\(\w+\));?\s*\},?\s*\}/g;

/** The forms that are known to answer nothing outside /api/. */
const allowed = [
  honoRoute,
  plainRoute,
  handlerStart,
  handlerEnd,
  /\bconst (url|\{ pathname \}) = new URL\((request|req)\.url\)(?!\s*\.)/g,
  /\b(request|req)\.(json|text|formData|param|query|valid)\b/g,
  /\benv\.[A-Z_]+\.(get|put|delete)\(|\.all\(\)|\bPromise\.all\(/g,
  /\bfetch: app\.fetch\b/g,
];

/** Any remaining code that reads the request, passes it on, or might add a route. */
const mayRoute = [
  /\b(request|req|url|pathname|fetch|arguments|getPath)\b/,
  /\.(get|post|put|patch|delete|options|all|on|use|route|mount|basePath|notFound)\b/,
  /\]\(|["'`\\]\//,
];

/** Whether the Worker clearly serves only paths under /api/, as Cloudflare's templates do. */
export function servesOnlyApi(draft: ProjectDraft, main: string): boolean {
  const files = new Set([main]);
  let hasRoute = false;
  for (const file of files) {
    const code = codeWithoutComments(draft, file);
    const has = (form: RegExp) => code.search(form) >= 0;
    const rest = allowed.reduce((text, form) => text.replaceAll(form, " "), code);
    if (mayRoute.some((form) => form.test(rest)) || (has(handlerStart) && !has(handlerEnd))) return false;
    hasRoute ||= has(honoRoute) || has(plainRoute);
    for (const [, specifier = ""] of code.matchAll(/\b(?:from|import\(?|require\()\s*["'](.+?)["']/g)) {
      const imported = resolveImport(draft, file, specifier);
      if (imported !== undefined) files.add(imported);
      else if (!withoutRoutes.test(specifier)) return false;
    }
  }
  return hasRoute;
}
