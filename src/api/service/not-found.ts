import type { Context, Hono } from "hono";
import { methodsAt } from "../../http/browsers/cross-origin.ts";
import { type AppEnv, prefixOf } from "../../http/env.ts";
import { Problem } from "../../http/problem.ts";

/** The longest path for which similar ones are looked for, characters. No route has a longer one. */
const pathLengthMax = 2_000;

/**
 * The problem for a request without a route: there is no such path, or it does not accept the method. Names similar
 * paths.
 */
export function notFound(app: Hono<AppEnv>, c: Context<AppEnv>): Problem {
  const { path, method } = c.req;
  const prefix = prefixOf(c.env);
  const takes = methodsAt(app, path);
  if (takes.length > 0 && !takes.includes(method)) {
    const allow = takes.join(", ");
    return new Problem("method-not-allowed", `${prefix}${path} takes ${allow}.`, {
      headers: { Allow: allow },
    });
  }
  const nearby = candidates(path).find((other) => other !== path && methodsAt(app, other).length > 0);
  const hint =
    nearby === undefined ? `GET ${prefix}/openapi.json lists all routes.` : `Do you mean ${prefix}${nearby}?`;
  return new Problem("route-not-found", `There is no ${prefix}${path}. ${hint}`);
}

/** Paths that the client may have meant, the most likely first. */
function candidates(path: string): readonly string[] {
  if (path.length > pathLengthMax) return [];
  const bare = path.replace(/\/{2,}/g, "/").replace(/(.)\/$/, "$1");
  const versioned = bare.replace(/^(\/v1)?(?=\/)/i, "/v1");
  return [bare, bare.toLowerCase(), versioned, escaped(bare), escaped(versioned)];
}

/** A slash in a log's name is written %2F. */
function escaped(path: string): string {
  const parts = /^(.*\/logs\/)(.+?)(\/(?:records|trim|close|fence|consumers(?:\/[^/]*)?))?$/.exec(path);
  if (parts === null) return path;
  const [, before = "", name = "", after = ""] = parts;
  return `${before}${name.replaceAll("/", "%2F")}${after}`;
}
