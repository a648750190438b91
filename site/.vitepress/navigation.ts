import { readFileSync } from "node:fs";
import { join } from "node:path";
import MarkdownIt from "markdown-it";
import type { DefaultTheme } from "vitepress";
import { pagePath } from "./links.ts";

const contents = new URL("../../docs/README.md", import.meta.url);

/** The lists of docs/README.md, each below its heading. The last one is for looking up, so it is closed. */
export function sidebar(): DefaultTheme.SidebarItem[] {
  const groups: { text: string; items: DefaultTheme.SidebarItem[] }[] = [];
  const tokens = new MarkdownIt().parse(readFileSync(contents, "utf8"), {});
  for (const [at, { type, tag }] of tokens.entries()) {
    if (type === "heading_open" && tag === "h2")
      groups.push({ text: tokens[at + 1]?.content ?? "", items: [] });
    if (type !== "list_item_open") continue;
    const [link, text] = tokens[at + 2]?.children ?? [];
    const path = join("/docs", String(link?.attrGet("href")));
    groups.at(-1)?.items.push({ text: text?.content ?? "", link: pagePath(path) });
  }
  return groups.map((group) => (group === groups.at(-1) ? { ...group, collapsed: true } : group));
}

/** Whether a page, given by its path in the site, is for those who work on Timberline itself. */
export const isForDevelopers = (path: string): boolean =>
  /^(ARCHITECTURE|CONTRIBUTING|test\/|docs\/(decisions|development|releasing))/.test(path);
