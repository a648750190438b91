import { parse as parseToml } from "smol-toml";
import { parse as parseYaml } from "yaml";
import type { Block } from "../../support/docs/page.ts";
import { waitFor } from "../../support/wait.ts";
import type { Session } from "./session.ts";

/** How a block is checked that neither runs nor is saved. */
const parsers: Readonly<Record<string, (text: string) => unknown>> = {
  json: JSON.parse,
  jsonl: (text) =>
    text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  toml: parseToml,
  yaml: parseYaml,
  md: String,
  text: String,
};

/**
 * Does with a block what the page asks its reader to do. Throws if that fails, or prints other than the page
 * shows.
 */
export async function play(session: Session, block: Block, next: Block | undefined): Promise<void> {
  if (block.file !== null) return session.save(block.file, block.text);
  const script = scriptOf(session, block);
  if (script === null) return parse(block);
  const shown = next?.language === "text" && next.section === block.section ? session.here(next.text) : "";
  if (block.isEndless) return session.leaveRunning(script, shown === "" ? null : linesOf(shown));
  const attempt = async () => check(await session.run(script), shown);
  return block.isEventual ? waitFor(attempt, { interval: 1_000 }) : attempt();
}

function check(output: string, shown: string): void {
  if (!linesOf(shown).test(output))
    throw new Error(`It does not print what the page shows. It prints:\n${output}`);
  const [, problem = ""] = /"type":"[^"]*(\/problems\/[\w-]+)"/.exec(output) ?? [];
  if (!shown.includes(problem))
    throw new Error(`It is answered with a problem that the page does not show:\n${output}`);
}

/** What a terminal runs for this block, if anything. */
function scriptOf(session: Session, { language, line, text }: Block): string | null {
  if (language === "sh") return text;
  if (language !== "ts" && language !== "js") return null;
  const file = `line-${line}.${language}`;
  session.save(file, text);
  return `node --experimental-eventsource ${file}`;
}

function parse({ language, text }: Block): void {
  const parser = parsers[language];
  if (parser === undefined) throw new Error(`Nothing checks a block in the language "${language}"`);
  parser(text);
}

/** Finds the lines in their order, with others between them. `…` stands for anything. */
function linesOf(shown: string): RegExp {
  const lines = shown
    .trim()
    .split("\n")
    .map((line) => line.trim().split("…").map(RegExp.escape).join(".*"));
  return new RegExp(lines.join("[^]*?\n.*?"));
}
