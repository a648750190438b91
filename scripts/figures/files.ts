import { readFileSync } from "node:fs";
import { blocks } from "./blocks.ts";
import { chart, themes } from "./chart.ts";
import type { Figures } from "./parts.ts";

export const root = new URL("../../", import.meta.url);

const pages = [
  "README.md",
  "docs/explanation/performance.md",
  "docs/explanation/cost.md",
  "docs/development/benchmarks.md",
];

const marked = /^(<!-- figures(?:: (\S+))? -->)$.*?^(<!-- \/figures -->)$/gms;

/** The pages and charts with these figures: the path of each in the repository, and its text. */
export function filesOf(figures: Figures): readonly (readonly [string, string])[] {
  return [
    ...pages.map((path) => [path, filled(path, figures)] as const),
    ...Object.entries(themes).map(
      ([name, theme]) => [`docs/images/figures-${name}.svg`, chart(figures, theme)] as const,
    ),
  ];
}

function filled(path: string, figures: Figures): string {
  const page = readFileSync(new URL(path, root), "utf8");
  if (page.match(marked) === null) throw new Error(`${path} has no marks for its figures.`);
  return page.replaceAll(marked, (_, begin: string, name: string | undefined, end: string) => {
    const block = blocks[name ?? "readme"];
    if (block === undefined) throw new Error(`${path} asks for unknown figures: ${name}`);
    return [begin, ...block(figures), end].join("\n\n");
  });
}
