import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The text of a page, or of one of its sections. */
export interface Part {
  readonly file: string;
  /** The lines before a section are blank, so that its lines keep their numbers. */
  readonly text: string;
}

export function wholePage(file: string): Part {
  return { file, text: readFileSync(join(import.meta.dirname, "../../..", file), "utf8") };
}

function section(file: string, heading: string): Part {
  const sections = wholePage(file).text.split(/^(?=## )/m);
  const at = sections.findIndex((text) => text.startsWith(`## ${heading}\n`));
  if (at < 0) throw new Error(`${file} has no section "${heading}"`);
  return { file, text: sections.slice(0, at).join("").replaceAll(/.+/g, "") + sections[at] };
}

const chat = "docs/start/log.md";
const rental = "docs/start/handlers.md";
const deploy = wholePage("docs/start/deploy.md");

/** What leads to a first application, in the order in which a reader follows it. */
export const paths = [
  { name: chat, parts: [wholePage(chat), deploy] },
  { name: rental, parts: [section(chat, "Set up the project"), wholePage(rental), deploy] },
];
