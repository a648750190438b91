/**
 * An in-memory overlay on a project's files. `init` and `doctor` apply the same fixes to it, and only `init`
 * saves the result.
 */
import { isUtf8 } from "node:buffer";
import { spawnSync } from "node:child_process";
import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  readFileSync,
  realpathSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { resolve } from "node:path";
import { addToCfConfig, cfEditInstructions } from "./cf/edit.ts";
import { CF_CONFIG } from "./cf/source.ts";
import { addToConfig, type ConfigAddition, editInstructions } from "./documents.ts";
import { ignoresFile } from "./patterns.ts";

/** Something that is wrong in a project's file. `doctor` reports it, and `init` fixes it if it can. */
export interface SetupIssue {
  readonly file: string;
  /** What is wrong, and how to fix it by hand. */
  readonly text: string;
  /** Set if the Worker runs despite the issue. */
  readonly isWarning?: true;
  /** Returns the fixed text of the file, or null if it can't be edited. */
  readonly fix?: (text: string) => string | null;
}

/** The issue for a file that is missing a value. For `cf`, the addition is translated. */
export function missingValueIssue(file: string, what: string, addition: ConfigAddition): SetupIssue {
  if (file === CF_CONFIG)
    return {
      file,
      text: `${what} ${cfEditInstructions(addition)}`,
      fix: (text) => addToCfConfig(text, addition),
    };
  const advice = editInstructions(file, addition);
  return { file, text: `${what} ${advice}`, fix: (text) => addToConfig(file, text, addition) };
}

export interface FileChange {
  readonly file: string;
  /** The changed lines, each after `+` or `-`. The lines around them are left out: they may hold secrets. */
  readonly diff: readonly string[];
}

/** Fixes never move text, so one pass finds the old lines. A line that only gains a comma is not shown. */
function diffOf(before: string, after: string): readonly string[] {
  const linesOf = (text: string) => text.replaceAll("\t", "  ").split(/\r?\n/).filter(Boolean);
  const added = (line: string) => `+ ${line.replace(/(?<=_TOKEN=).*/, "(random)")}`;
  const diff: string[] = [];
  let rest = linesOf(after);
  for (const old of linesOf(before)) {
    const at = rest.findIndex((line) => line.replaceAll(",", "") === old.replaceAll(",", ""));
    diff.push(...(at < 0 ? [`- ${old}`] : rest.slice(0, at).map(added)));
    rest = rest.slice(at + 1);
  }
  return [...diff, ...rest.map(added)];
}

/** A project's files, with changes that stay in memory until `save`. Names are relative to `directory`. */
export class ProjectDraft {
  readonly directory: string;
  readonly #changed = new Map<string, string>();

  constructor(directory: string) {
    this.directory = directory;
  }

  has(file: string): boolean {
    const path = resolve(this.directory, file);
    return this.#changed.has(file) || (existsSync(path) && statSync(path).isFile());
  }

  /** A missing file reads as empty. */
  read(file: string): string {
    if (!this.has(file)) return "";
    return this.#changed.get(file) ?? readFileSync(resolve(this.directory, file), "utf8");
  }

  /** Whether a file survives being read and written as UTF-8. A zero byte is a sign of UTF-16. */
  isUtf8(file: string): boolean {
    if (this.#changed.has(file) || !this.has(file)) return true;
    const bytes = readFileSync(resolve(this.directory, file));
    return isUtf8(bytes) && !bytes.includes(0);
  }

  isLink(file: string): boolean {
    return lstatSync(resolve(this.directory, file), { throwIfNoEntry: false })?.isSymbolicLink() ?? false;
  }

  /** Whether an existing file is a symbolic link to one that this repository does not ignore. */
  linksIntoGit(file: string): boolean {
    if (!this.isLink(file)) return false;
    return this.#git("check-ignore", "--quiet", "--", realpathSync(resolve(this.directory, file))) === 1;
  }

  /** How the draft differs from the files on disk. */
  changes(): readonly FileChange[] {
    const onDisk = new ProjectDraft(this.directory);
    return [...this.#changed].map(([file, text]) => ({ file, diff: diffOf(onDisk.read(file), text) }));
  }

  write(file: string, text: string): void {
    this.#changed.set(file, text);
  }

  /** Writes the changes. Throws before the first write if a file is read-only. */
  save(): void {
    const files = [...this.#changed].map(([file, text]) => ({ path: resolve(this.directory, file), text }));
    for (const { path } of files) accessSync(existsSync(path) ? path : this.directory, constants.W_OK);
    // The mode applies only to new files, and those may hold a secret.
    for (const { path, text } of files) writeFileSync(path, text, { mode: 0o600 });
  }

  isTracked(file: string): boolean {
    return this.#git("ls-files", "--error-unmatch", "--", file) === 0;
  }

  isIgnored(file: string): boolean {
    if (this.isTracked(file)) return false;
    const status = this.#git("check-ignore", "--quiet", "--", file);
    if (status === 0) return true;
    if (status === 1 && !this.#changed.has(".gitignore")) return false;
    // Git does not know the draft, or the project has no repository yet.
    return ignoresFile(this.read(".gitignore"), file);
  }

  /** False if git ignores the file, or if the project has a repository and the file is outside it. */
  canCommit(file: string): boolean {
    const isOutside = this.#git("rev-parse") === 0 && this.#git("ls-files", "--", file) !== 0;
    return !isOutside && !this.isIgnored(file);
  }

  #git(...args: readonly string[]): number | null {
    return spawnSync("git", args, { cwd: this.directory, stdio: "ignore" }).status;
  }
}
