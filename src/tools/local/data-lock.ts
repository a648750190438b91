/**
 * The data directory of a local cluster. A lock keeps two processes from running the same nodes, and
 * `cluster.json` tells other commands where the cluster is listening.
 */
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
  /** The cluster's address, or null while it is not running. */
  readonly url: string | null;
}

/** A locked data directory. */
export interface DataDirectory {
  readonly path: string;
  /** Whether it holds no cluster yet. */
  readonly isNew: boolean;
  /** The number of nodes in each shard. */
  readonly nodes: number;
  readonly shards: number;
  /**
   * Saves the running cluster's address. Later starts use the same number of nodes and initial shards.
   */
  markServing(url: string): void;
  unlock(): void;
}

/**
 * Locks a data directory for this process, creating it if necessary. Throws if another process holds the
 * lock, or if the stored cluster has a different size. `wanted` is the number of nodes, or null to use the
 * stored number (3 for a new directory). `wantedShards` only applies to a new directory.
 */
export function lockDataDirectory(directory: string, wanted: number | null, wantedShards = 1): DataDirectory {
  makeDirectory(directory);
  // Keep the records and the admin token out of git. Only do so in an empty directory: with `--data .`, this
  // would otherwise hide the user's whole project.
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
  // Save the size only once the cluster is up, so that a failed first start can be retried with another.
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
 * The address of a data directory's cluster. Null if it is stopped, and undefined if the directory holds no
 * cluster.
 */
export function readClusterAddress(directory: string): string | null | undefined {
  const stored = readJson<ClusterFile>(join(directory, "cluster.json"));
  if (stored === null || stored.nodes === null) return undefined;
  // A process that was killed leaves its address in the file.
  return stored.url !== null && isRunning(stored.pid) ? stored.url : null;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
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
 * Replaces a JSON file atomically, because other processes may read it at any time, and this one may crash.
 */
export function replaceJson(path: string, value: object, mode?: number): void {
  const next = `${path}.${process.pid}`;
  writeFileSync(next, `${JSON.stringify(value, null, 2)}\n`, { mode });
  renameSync(next, path);
}

/**
 * Takes an exclusive lock on the file at `path`, or returns null if another process holds it. The operating
 * system releases the lock when the process ends, even after a crash. SQLite is the only way to get such a
 * lock in Node.
 */
export function takeFileLock(path: string): DatabaseSync | null {
  const sqlite = process.getBuiltinModule("node:sqlite") as typeof import("node:sqlite") | undefined;
  if (sqlite === undefined)
    throw new Error(
      "This needs Node 22.13 or newer. " +
        "`npm install --save-dev node` installs one, which npx and npm scripts use.",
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
