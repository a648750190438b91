import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DatabaseSync } from "node:sqlite";

/** The description of the cluster in a data directory. */
interface ClusterFile {
  /** The number of nodes; null if no cluster was created yet. */
  readonly nodes: number | null;
  /** The number of shards at the bootstrap. Splits don't change it. */
  readonly shards: number;
  /** The process that uses the directory, or used it last. */
  readonly pid: number;
  /** Where that process serves the cluster; null: it does not serve now. */
  readonly url: string | null;
}

/** A locked data directory. */
export interface DataDirectory {
  readonly path: string;
  /** Whether it holds no cluster yet. */
  readonly isNew: boolean;
  /** The nodes of each shard. */
  readonly nodes: number;
  readonly shards: number;
  /**
   * Records that its cluster serves at this address. From then on, its numbers of nodes and shards are fixed.
   */
  markServing(url: string): void;
  unlock(): void;
}

/**
 * Locks a data directory for this process, and creates it if it is missing. Throws if another process has the
 * lock, or if the directory holds a cluster of another size. `wanted` is the number of nodes; null: the
 * stored number, or 3 for a new directory. `wantedShards` counts only for a new directory.
 */
export function lockDataDirectory(directory: string, wanted: number | null, wantedShards = 1): DataDirectory {
  makeDirectory(directory);
  // The directory will hold records and the admin token. If it has other files, git must go on seeing them.
  if (readdirSync(directory).length === 0) writeFileSync(join(directory, ".gitignore"), "*\n");
  const file = join(directory, "cluster.json");
  const stored = readJson<ClusterFile>(file);
  const lock = takeFileLock(join(directory, "lock"));
  if (lock === null) {
    const by = stored === null ? "" : ` (process ${stored.pid})`;
    throw new Error(`${directory} is in use by another local cluster${by}`);
  }
  const nodesBefore = stored?.nodes ?? null;
  const nodes = wanted ?? nodesBefore ?? 3;
  if (nodesBefore !== null && nodesBefore !== nodes) {
    lock.close();
    throw new Error(
      `${directory} holds a cluster of ${nodesBefore} nodes, not ${nodes}: ` +
        `start it with --nodes ${nodesBefore}, or use another --data directory`,
    );
  }
  const shards = stored === null || nodesBefore === null ? wantedShards : stored.shards;
  let kept = nodesBefore;
  const save = (url: string | null): void =>
    replaceJson(file, { nodes: kept, shards, pid: process.pid, url } satisfies ClusterFile);
  save(null);
  return {
    path: directory,
    isNew: nodesBefore === null,
    nodes,
    shards,
    markServing(url) {
      kept = nodes;
      save(url);
    },
    unlock() {
      save(null);
      lock.close();
    },
  };
}

/**
 * Where the cluster in a data directory serves; null: it does not run. Undefined: the directory has no
 * cluster.
 */
export function addressIn(directory: string): string | null | undefined {
  const stored = readJson<ClusterFile>(join(directory, "cluster.json"));
  if (stored === null || stored.nodes === null) return undefined;
  return stored.url !== null && isRunning(stored.pid) ? stored.url : null;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // Another user's process.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

function makeDirectory(directory: string): void {
  try {
    mkdirSync(directory, { recursive: true });
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    const isFile = code === "EEXIST" || code === "ENOTDIR";
    const why = isFile ? "a file has this path, or a part of it" : message;
    throw new Error(`${directory} can't be a data directory: ${why}`);
  }
}

/** The value in a JSON file; null if there is no such file. */
export function readJson<T>(path: string): T | null {
  try {
    return JSON.parse(readFileSync(path, "utf8")) as T;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw new Error(`${path} can't be read: ${(error as Error).message}`);
  }
}

/**
 * Replaces a JSON file in one step, because other processes may read it at any moment, and this one may
 * crash.
 */
export function replaceJson(path: string, value: object, mode?: number): void {
  const next = `${path}.${process.pid}`;
  writeFileSync(next, `${JSON.stringify(value, null, 2)}\n`, { mode });
  renameSync(next, path);
}

/**
 * Takes the lock at `path`, which is a file of its own; null if another process has it. It is a file lock of
 * the operating system, so it ends with the process, even after a crash. Node has no API for file locks
 * except SQLite.
 */
export function takeFileLock(path: string): DatabaseSync | null {
  const sqlite = process.getBuiltinModule("node:sqlite") as typeof import("node:sqlite") | undefined;
  if (sqlite === undefined)
    throw new Error(
      "This needs Node 22.13 or newer. `npm install --save-dev node` installs one, which npx and npm scripts use.",
    );
  const database = new sqlite.DatabaseSync(path);
  try {
    database.exec("BEGIN EXCLUSIVE");
    return database;
  } catch (error) {
    database.close();
    if (/locked/.test((error as Error).message)) return null;
    throw error;
  }
}
