import { readFileSync } from "node:fs";
import { join } from "node:path";
import MarkdownIt from "markdown-it";

/** A code block of a page. */
export interface Block {
  /** Where its text begins in the page. */
  readonly line: number;
  readonly language: string;
  /** The file that it is saved as, if it has a title: ```ts [name.ts] */
  readonly file: string | null;
  /** It does not end by itself: ```sh endless */
  readonly isEndless: boolean;
  /** It shows the result of work in the background, so it may have to run again: ```sh eventually */
  readonly isEventual: boolean;
  readonly text: string;
  /** Which heading it is below. */
  readonly section: number;
}

const markdown = new MarkdownIt();

export function blocksOf(page: string): readonly Block[] {
  const tokens = markdown.parse(page, {});
  const headings = tokens.filter(({ type }) => type === "heading_open");
  return tokens
    .filter(({ type }) => type === "fence" || type === "code_block")
    .map(({ info, map, content }) => ({
      line: (map?.[0] ?? 0) + 2,
      language: info.split(" ")[0] ?? "",
      file: /\[(.+)\]/.exec(info)?.[1] ?? null,
      isEndless: / endless\b/.test(info),
      isEventual: / eventually\b/.test(info),
      text: content,
      section: headings.filter((heading) => (heading.map?.[0] ?? 0) < (map?.[0] ?? 0)).length,
    }));
}

/** The files that a guide shows, by their names. */
export function filesOf(guide: string): ReadonlyMap<string, string> {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/guides", guide), "utf8");
  return new Map(blocksOf(page).flatMap(({ file, text }) => (file === null ? [] : [[file, text]])));
}
