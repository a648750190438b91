import { expect } from "vitest";
import { createWholeApp } from "../../../../src/entry/timberline.ts";
import {
  clusterProblems,
  logProblems,
  sessionProblems,
} from "../../../../src/protocol/http/problem-table.ts";
import type { Api } from "../../../../src/routing/context.ts";

type Paths = Readonly<
  Record<string, Readonly<Record<string, { readonly responses: Readonly<Record<string, object>> }>>>
>;

/**
 * Those of one kind of operation, which the document names there. Any operation may answer with the others.
 */
const special = new Set([
  "not-found",
  "conflict",
  ...Object.keys({ ...logProblems, ...clusterProblems, ...sessionProblems }),
]);

/** Some tests send thousands of requests. */
const checked = new Set<string>();

let paths: Promise<Paths> | undefined;

/**
 * Checks that the document of the API names a problem, of this `type`, at the operation that answered with
 * it.
 */
export async function expectDocumented(method: string, url: string, type: unknown): Promise<void> {
  const kind = /\/problems\/(.+)$/.exec(String(type))?.[1];
  // `GET /problems/NAME` describes one, and `test/unit/worker/streams/` checks the streams.
  if (kind === undefined || !special.has(kind) || /^\/problems\/|\/stream\//.test(url)) return;
  const { pathname } = new URL(url, "http://timberline.localhost");
  const refusal = `${method} ${pathname} ${kind}`;
  if (checked.has(refusal)) return;
  paths ??= Promise.resolve(createWholeApp({} as Api).request("/openapi.json", {}, {}))
    .then((answer) => answer.json())
    .then((document) => (document as { readonly paths: Paths }).paths);
  const own = Object.entries(await paths).find(([path]) => patternOf(path).test(pathname));
  const operation = own?.[1][method.toLowerCase()];
  if (operation !== undefined) expect(JSON.stringify(operation.responses)).toContain(`\`${kind}\``);
  checked.add(refusal);
}

function patternOf(path: string): RegExp {
  return new RegExp(`^${path.replaceAll(/\{\w+\}/g, "[^/]+")}$`);
}
