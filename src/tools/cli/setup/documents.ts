/**
 * Adds values to a user's JSON or TOML file while preserving its comments and layout. Every edit is parsed
 * again, and is only accepted if the result is exactly the old document plus the new value.
 */
import { isDeepStrictEqual } from "node:util";
import { patch } from "@decimalturn/toml-patch";
import * as jsonc from "jsonc-parser";
import * as toml from "smol-toml";

/** A value to add to a JSON or TOML document. Missing parents are created. */
export interface ConfigAddition {
  readonly path: readonly string[];
  readonly value: unknown;
  /** Whether `path` leads to a list, and the value becomes its last item. */
  readonly isItem?: true;
}

type Table = Record<string, unknown>;

export const lineEndOf = (text: string): string => (text.includes("\r\n") ? "\r\n" : "\n");

/** Appends lines to a text, using its line endings. */
export function appendLines(text: string, lines: string): string {
  const start = text === "" || text.endsWith("\n") ? "" : "\n";
  return text + `${start}${lines}\n`.replaceAll("\n", lineEndOf(text));
}

/** Parses TOML or JSON with comments, by the file's name, with the parsers that Wrangler uses. Throws. */
export function parseDocument(file: string, text: string): Table {
  const withoutBom = text.replace(/^\uFEFF/, "");
  // The clone has ordinary prototypes, so documents can be compared.
  if (file.endsWith(".toml")) return structuredClone(toml.parse(withoutBom));
  const errors: jsonc.ParseError[] = [];
  const document = jsonc.parse(withoutBom, errors, { allowTrailingComma: true });
  const [first] = errors;
  if (first === undefined) return document;
  const line = withoutBom.slice(0, first.offset).split("\n").length;
  throw new Error(`${jsonc.printParseErrorCode(first.error)} in line ${line}`);
}

/**
 * Instructions for making an addition by hand. They name the parent keys instead of including them in the
 * snippet, because pasting those could create duplicate keys.
 */
export function editInstructions(file: string, addition: ConfigAddition): string {
  const { path, value, isItem } = addition;
  const snippet = snippetOf(file, addition);
  if (file.endsWith(".toml") && typeof value === "object" && !Array.isArray(value)) return `Add:\n${snippet}`;
  if (isItem) return `Add to the list ${path.join(".")}:\n${JSON.stringify(value)}`;
  const parent = path.slice(0, -1).join(".") || "the top level";
  return `Add to ${parent}:\n${snippetOf(file, { path: path.slice(-1), value })}`;
}

/** An addition as a document of its own. */
function snippetOf(file: string, addition: ConfigAddition): string {
  const document = added({}, addition);
  return file.endsWith(".toml") ? toml.stringify(document).trim() : JSON.stringify(document).slice(1, -1);
}

/** Returns the text with the addition, or null if no safe edit was found. */
export function addToConfig(file: string, text: string, addition: ConfigAddition): string | null {
  const wanted = added(parseDocument(file, text), addition);
  const snippet = snippetOf(file, addition);
  const [header = "", ...keys] = snippet.split("\n");
  const tomlEdits = [
    // `patch` would put a new table or key between the next table and its comment, so it comes last.
    () => appendLines(text, `\n${snippet}`),
    () => below(text, "compatibility_date", snippet),
    () => below(text, header, keys.join("\n")),
    // Older versions of Wrangler refuse a trailing comma in an inline table.
    () => patch(text, wanted, { trailingComma: false }),
  ];
  for (const edit of file.endsWith(".toml") ? tomlEdits : [() => editJson(text, addition)]) {
    try {
      const edited = edit();
      if (isDeepStrictEqual(parseDocument(file, edited), wanted)) return edited;
    } catch {
      // The document's layout does not allow this edit.
    }
  }
  return null;
}

/** Inserts lines below the first line that begins with `start`. */
function below(text: string, start: string, inserted: string): string {
  const lines = text.split(lineEndOf(text));
  const at = lines.findIndex((line) => line.startsWith(start));
  return lines.toSpliced(at + 1, 0, ...inserted.split("\n")).join(lineEndOf(text));
}

function added(table: Table, { path: [key = "", ...path], ...addition }: ConfigAddition): Table {
  const old = table[key];
  if (path.length > 0) return { ...table, [key]: added(Object(old), { ...addition, path }) };
  return { ...table, [key]: addition.isItem ? [old ?? [], addition.value].flat() : addition.value };
}

/**
 * Inserts a value. `jsonc.modify` alone would reformat the previous line and separate it from its comment.
 */
function editJson(text: string, { path, value, isItem }: ConfigAddition): string {
  const eol = lineEndOf(text);
  const [, unit = "  "] = /^([ \t]+)"/m.exec(text) ?? [];
  const formattingOptions = { eol, insertSpaces: !unit.startsWith("\t"), tabSize: unit.length };
  const target = isItem ? [...path, -1] : [...path];
  const [edit] = jsonc.modify(text, target, value, {});
  if (!edit?.content.startsWith(","))
    return jsonc.applyEdits(text, jsonc.modify(text, target, value, { formattingOptions }));

  const before = text.slice(0, edit.offset);
  const after = text.slice(edit.offset);
  const member = edit.content.slice(1);
  const lineEnd = /^(,?)([ \t]*(?:\/\/.*|\/\*.*\*\/)?)(?=\r?\n)/.exec(after);
  if (lineEnd === null) return `${before}, ${member}${after}`;
  const [rest, comma, comment] = lineEnd;
  const [indent] = /^[ \t]*/.exec(before.slice(before.lastIndexOf("\n") + 1)) ?? [];
  const head = `${before},${comment}${eol}${indent}`;
  const edited = head + member + comma + after.slice(rest.length);
  const range = { offset: head.length, length: member.length };
  return jsonc.applyEdits(edited, jsonc.format(edited, range, formattingOptions));
}
