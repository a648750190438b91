/**
 * `timberline backup`. A backup is downloaded under a temporary name, and renamed once it is complete and on
 * disk. So a file with the final name is always complete, and an interrupted run can be resumed.
 */
import { createReadStream, existsSync } from "node:fs";
import { type FileHandle, open, rename, rm, stat } from "node:fs/promises";
import { BackupError, encodeFrame, readFrames } from "../../../backup/frames.ts";
import { BackupPosition, decodeSection, type Section, type WholeShard } from "../../../backup/sections.ts";
import { type BackupDestination, downloadBackup } from "../../../client/download-backup.ts";
import { TimberlineError } from "../../../client/errors.ts";
import { healthOf } from "../../../wording/health.ts";
import { lacksMajority } from "../../../wording/members.ts";
import { formatBytes } from "../../../wording/text.ts";
import { takeFileLock } from "../../local/data-lock.ts";
import type { ClusterAddress } from "../address.ts";
import { connect, tryStatus } from "../connect.ts";
import { CliError } from "../failure.ts";
import { assertDirectoryOf } from "../files/write-out.ts";
import { type ProgressReporter, printOutput, runResumable, say, withProgress } from "../output.ts";
import { salvageReport } from "./salvage.ts";
import { backupTimeJson, backupTimeText } from "./sections-in.ts";

/** Backs up the cluster that the global options select. */
export async function backUp(path: string, salvage?: true): Promise<void> {
  await assertDirectoryOf(path);
  const lockPath = `${path}.lock`;
  const lock = takeFileLock(lockPath);
  if (lock === null)
    throw new CliError(`Another backup is writing ${path} now. Wait for it, or choose another name.`);
  try {
    if (existsSync(path) && !(salvage && (await stat(path)).isFile()))
      throw new CliError(`${path} exists. Choose another name, or delete it.`);
    const shards = await (salvage ? writeSalvage(path) : writeBackup(path));
    await printResult(path, shards, salvage);
  } finally {
    lock.close();
    // Keep the lock file until the backup exists. Another process may already have it open, and if it were
    // deleted, that process and a third one could each lock a different file.
    if (existsSync(path)) await rm(lockPath, { force: true });
  }
}

/** Downloads into a file, and closes it. */
function fill(file: BackupFile, salvage: boolean): Promise<readonly WholeShard[]> {
  const { connection, target } = connect();
  const onLost = async (error: unknown) => say(`${await reasonOf(error, target, salvage)} Trying again.`);
  const fetchAll = (onProgress: ProgressReporter) =>
    downloadBackup(connection, file, { salvage, onProgress, onLost });
  return withProgress("Backing up", fetchAll, "bytes").finally(() => file.close());
}

const isOther = (error: unknown): boolean => error instanceof BackupError && error.fault === "other";

async function writeBackup(path: string): Promise<readonly WholeShard[]> {
  const partial = `${path}.partial`;
  const file = await BackupFile.open(partial);
  const shards = await runResumable(() => fill(file, false)).catch(async (error: unknown) => {
    if (file.position.isEmpty) await rm(partial, { force: true });
    if (!isOther(error)) throw error;
    throw new CliError(`${partial} is the beginning of another backup. Delete it, and run this again.`);
  });
  await rename(partial, path);
  return shards;
}

/** The maximum number of attempts. A salvage starts over if a shard's source node changes midway. */
const SALVAGES_MAX = 3;

/** A salvage never resumes an earlier run: the shards saved by that run would be missing all later writes. */
async function writeSalvage(path: string): Promise<readonly WholeShard[]> {
  const partial = `${path}.salvaging`;
  for (let attempt = 1; attempt <= SALVAGES_MAX; attempt += 1) {
    await rm(partial, { force: true });
    try {
      const shards = await fill(await BackupFile.open(partial), true);
      await setAside(path);
      await rename(partial, path);
      return shards;
    } catch (error) {
      if (!isOther(error)) throw error;
      say("A shard's leader or surviving node changed while it was being read.");
    }
  }
  throw new CliError("The salvage could not finish. Check `timberline status`: the lost nodes may be back.");
}

/**
 * Keeps an earlier file under the first free name of `PATH.1`, `PATH.2` and so on. Suppose that the last
 * survivor loses its storage between two salvages. Then the earlier file is the only copy of its logs.
 */
async function setAside(path: string): Promise<void> {
  if (!existsSync(path)) return;
  let number = 1;
  while (existsSync(`${path}.${number}`)) number += 1;
  await rename(path, `${path}.${number}`);
  say(`The earlier ${path} is now ${path}.${number}.`);
}

async function printResult(path: string, shards: readonly WholeShard[], salvage?: true): Promise<void> {
  const report = salvage && (await salvageReport(path));
  const { size: bytes } = await stat(path);
  const cluster = shards[0]?.head.shard;
  const done = { file: path, cluster, ...backupTimeJson(shards), bytes, ...report?.facts };
  const text = `${path} contains ${cluster} as of ${backupTimeText(shards)} (${formatBytes(bytes)}).`;
  await printOutput(done, () => (report === undefined ? text : `${report.text}\n${text}`));
}

/** Explains why a backup has stalled. A truncated response gives no reason, but the status may show one. */
async function reasonOf(error: unknown, target: ClusterAddress, isSalvage: boolean): Promise<string> {
  const status = await tryStatus(target);
  if (!isSalvage && status !== null && lacksMajority(status)) return healthOf(status).text;
  if (error instanceof TimberlineError) return error.problem.detail;
  return status?.members.some(({ archiveFailing }) => archiveFailing)
    ? "The backup needs the archive, and calls to it fail. The Worker's log says why."
    : "The backup has stalled.";
}

/** A backup that is being written. */
export class BackupFile implements BackupDestination {
  readonly #file: FileHandle;
  readonly position = new BackupPosition();

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /**
   * Opens a file to resume after its last complete section, or creates it. Throws `CliError` if the file is
   * not a backup.
   */
  static async open(path: string): Promise<BackupFile> {
    // The file has all records, so only its owner may read it.
    const handle = await open(path, "a+", 0o600);
    const file = new BackupFile(handle);
    try {
      const length = await file.#readWholeSections(path);
      if (length === 0 && (await handle.stat()).size > 0)
        throw new CliError(`${path} is not the beginning of a backup. Delete it, or choose another name.`);
      await handle.truncate(length);
      return file;
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  /** Reads the sections that an earlier run wrote, and returns how many bytes of the file to keep. */
  async #readWholeSections(path: string): Promise<number> {
    const { position } = this;
    let length = 0;
    let read = 0;
    let end: Section | null = null;
    try {
      for await (const payload of readFrames(createReadStream(path))) {
        const section = decodeSection(payload, position.isEmpty);
        if (section.kind === "seal") break;
        if (end !== null) {
          position.pass(end);
          length = read;
        }
        if (!position.isNext(section)) break;
        // If the file stops with an `end` section, drop it and fetch it again. That way its shard confirms
        // that this run is talking to the same cluster as the last one.
        end = section.kind === "end" ? section : null;
        if (end === null) position.pass(section);
        read += encodeFrame(payload).length;
        // Archived sections belong to the changes that follow them. If those are missing, the server sends
        // the sections again.
        if (section.kind === "head" || section.kind === "changes") length = read;
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
    return length;
  }

  async append(payload: Uint8Array): Promise<void> {
    await this.#file.appendFile(encodeFrame(payload));
  }

  /** Resolves once the whole file is on the disk. */
  close(): Promise<void> {
    return this.#file.sync().finally(() => this.#file.close());
  }
}
