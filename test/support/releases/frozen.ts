/** The files that each release has written with its own code. `npm run freeze` makes them once. */

import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Exchange } from "./evidence.ts";
import type { Release } from "./releases.ts";

/** It has one folder for each release. */
export const FROZEN = "test/unit/releases/frozen";
export const HASHES = "SHA256SUMS";

export interface Frozen {
  /** When the release ran, in ms since the epoch. */
  readonly at: number;
  readonly evidence: readonly Exchange[];
  /** The database of its only node, as SQL. */
  readonly database: string;
  readonly backup: Uint8Array;
  /** The texts by the names of their logs. */
  readonly exports: Readonly<Record<string, string>>;
  /** The archive's objects by their names, in Base64. */
  readonly segments: Readonly<Record<string, string>>;
}

const root = join(import.meta.dirname, "../../..");
const folderOf = ({ name }: Release): string => join(root, FROZEN, name);

export const frozenNames = (): string[] => readdirSync(join(root, FROZEN));

export function readFrozen(release: Release): Frozen {
  const read = (file: string): Buffer => gunzipSync(readFileSync(join(folderOf(release), `${file}.gz`)));
  const json = (file: string) => JSON.parse(String(read(file)));
  return {
    ...json("evidence.json"),
    database: String(read("database.sql")),
    backup: read("cluster.backup"),
    exports: json("exports.json"),
    segments: json("segments.json"),
  };
}

/** Throws if the release has its files already. */
export function writeFrozen(
  release: Release,
  { database, backup, exports, segments, ...rest }: Frozen,
): void {
  const folder = folderOf(release);
  mkdirSync(join(root, FROZEN), { recursive: true });
  mkdirSync(folder);
  const files = {
    "evidence.json": JSON.stringify(rest),
    "database.sql": database,
    "cluster.backup": backup,
    "exports.json": JSON.stringify(exports),
    "segments.json": JSON.stringify(segments),
  };
  for (const [file, content] of Object.entries(files))
    writeFileSync(join(folder, `${file}.gz`), gzipSync(content, { level: 9 }));
  writeFileSync(join(folder, HASHES), `${hashesNow(release).join("\n")}\n`);
}

/** The lines that `sha256sum` prints for the release's files. */
export function hashesNow(release: Release): string[] {
  const folder = folderOf(release);
  const hashOf = (file: string) =>
    createHash("sha256")
      .update(readFileSync(join(folder, file)))
      .digest("hex");
  const files = readdirSync(folder).filter((file) => file !== HASHES);
  return files.sort().map((file) => `${hashOf(file)}  ${file}`);
}

export const hashesAtFreeze = (release: Release): string[] =>
  readFileSync(join(folderOf(release), HASHES), "utf8")
    .trimEnd()
    .split(/\r?\n/);
