import { execFileSync } from "node:child_process";
import { limits } from "./limits.ts";
import { operations } from "./operations.ts";
import { clientProblems } from "./other-problems.ts";
import { problems } from "./problems.ts";

/** What the pages of the docs take from the code, by the names in their markers. */
const parts: Readonly<Record<string, () => string>> = {
  "client-problems": clientProblems,
  commands: () => ofCommandLine("commands"),
  "global-options": () => ofCommandLine("options"),
  "http-clusters": () => operations("cluster"),
  "http-handlers": () => operations("handlers"),
  "http-consumers": () => operations("consumers"),
  "http-logs": () => operations("logs"),
  "http-records": () => operations("records"),
  "http-service": () => operations("health", "problems"),
  "http-streams": () => operations("streams"),
  limits,
  problems,
};

function ofCommandLine(part: "commands" | "options"): string {
  return execFileSync(process.execPath, ["scripts/reference/cli/commands.ts", part], {
    encoding: "utf8",
  }).trim();
}

/** A part between its markers, which are comments. */
const marked = /^(<!-- from the code: ([\w-]+).*-->\n)[\s\S]*?^(<!-- end -->)$/gm;

/** A page with its parts as the code has them now. */
export function renewed(page: string): string {
  return page.replaceAll(marked, (_, begin: string, name: string, end: string) => {
    const part = parts[name];
    if (part === undefined) throw new Error(`There is no part ${name}.`);
    return `${begin}\n${part()}\n\n${end}`;
  });
}
