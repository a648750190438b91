import { createReadStream, existsSync } from "node:fs";
import { type FileHandle, open, rename, rm, stat } from "node:fs/promises";
import { type Destination, download } from "../../backup/download.ts";
import { BackupError, frame, framesOf } from "../../backup/frames.ts";
import { decodePart, Position, type WholeGroup } from "../../backup/parts.ts";
import { TimberlineError } from "../../client/errors.ts";
import { takeFileLock } from "../../local/data-lock.ts";
import { SLOTS } from "../../log/slot.ts";
import { healthOf, lacksMajority } from "../../wording/health.ts";
import { size } from "../../wording/text.ts";
import { connect, glanceAt, type Target } from "../connect.ts";
import { Failure } from "../failure.ts";
import { assertLasting } from "../files/inputs.ts";
import { assertDirectoryOf } from "../files/write-out.ts";
import { answer, type Progress, resumable, say, withProgress } from "../output.ts";
import { groupsIn, momentOf, timeOf } from "./parts-in.ts";

/** Backs up the cluster that the options name. `since` is an earlier backup: only what came after it is written. */
export async function backUp(path: string, since: string | undefined): Promise<void> {
  await assertDirectoryOf(path);
  if (since !== undefined) await assertLasting(since);
  const lockPath = `${path}.lock`;
  const lock = takeFileLock(lockPath);
  if (lock === null)
    throw new Failure(`Another backup writes ${path} now. Wait for it, or choose another name.`);
  try {
    if (existsSync(path)) throw new Failure(`${path} exists. Choose another name, or delete it.`);
    await writeBackup(path, since === undefined ? [] : await groupsIn(since));
  } finally {
    lock.close();
    // Remove the lock file only once the backup is complete: another process may have it open.
    if (existsSync(path)) await rm(lockPath, { force: true });
  }
}

async function writeBackup(path: string, earlier: readonly WholeGroup[]): Promise<void> {
  const { connection, target } = connect();
  const partial = `${path}.partial`;
  const file = await BackupFile.open(partial, earlier);
  const onLost = async (error: unknown) => say(`${await reasonOf(error, target)} Trying again.`);
  const fetchAll = (onProgress: Progress) => download(connection, file, { onProgress, onLost });
  const groups = await resumable(() => withProgress("Backing up", fetchAll, "entries"))
    .finally(() => file.close())
    .catch(async (error: unknown) => {
      const { isEmpty, head } = file.position;
      if (isEmpty) await rm(partial, { force: true });
      if (!(error instanceof BackupError && error.fault === "other")) throw error;
      if (earlier.length > 0 && head === null) throw new Failure(otherCluster);
      throw new Failure(`${partial} is the beginning of another backup. Delete it, and run this again.`);
    });
  await rename(partial, path);
  const { size: bytes } = await stat(path);
  const cluster = groups[0]?.head.cluster;
  const done = { file: path, cluster, ...momentOf(groups), bytes };
  await answer(done, () => `${path} has ${cluster} as of ${timeOf(groups)} (${size(bytes)}).`);
}

/** Why a backup makes no progress. An answer that breaks off gives no reason, but the cluster's status may show it. */
async function reasonOf(error: unknown, target: Target): Promise<string> {
  const status = await glanceAt(target);
  if (status !== null && lacksMajority(status)) return healthOf(status).text;
  if (error instanceof TimberlineError) return error.problem.detail;
  return status?.members.some(({ archiveFailing }) => archiveFailing)
    ? "The backup needs the archive, and calls to it fail. The Worker's log says why."
    : "The backup does not go on.";
}

const otherCluster = "The earlier backup is of another cluster.";

/** A backup that is being written. It may continue an earlier backup. */
export class BackupFile implements Destination {
  readonly #file: FileHandle;
  readonly position: Position;

  private constructor(file: FileHandle, earlier: readonly WholeGroup[]) {
    this.#file = file;
    this.position = new Position(earlier);
  }

  /** Opens a file to go on after its last whole part, or begins a new one. Throws `Failure` if the file is not a backup. */
  static async open(path: string, earlier: readonly WholeGroup[]): Promise<BackupFile> {
    // The file has all records, so only its owner may read it.
    const handle = await open(path, "a+", 0o600);
    const file = new BackupFile(handle, earlier);
    try {
      const length = await file.#readWholeParts(path);
      if (length === 0 && (await handle.stat()).size > 0)
        throw new Failure(`${path} is not the beginning of a backup. Delete it, or choose another name.`);
      await handle.truncate(length);
      return file;
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  /** Reads the parts that an earlier run has written. Returns their length, bytes. */
  async #readWholeParts(path: string): Promise<number> {
    const { position } = this;
    let [length, read] = [0, 0];
    try {
      for await (const payload of framesOf(createReadStream(path))) {
        const part = decodePart(payload, position.isEmpty);
        // The last end is asked for again, so that the cluster confirms the backup.
        if (!position.isNext(part) || (part.kind === "end" && part.slots.until === SLOTS)) break;
        if (part.kind === "head" && !position.continuesEarlier(part)) throw new Failure(otherCluster);
        position.pass(part);
        read += frame(payload).length;
        // Archived parts belong to the rows that follow them. If those rows are missing, the server sends the parts again.
        if (part.kind !== "archived") length = read;
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
    return length;
  }

  async append(payload: Uint8Array): Promise<void> {
    await this.#file.appendFile(frame(payload));
  }

  /** Resolves once the whole file is on the disk. */
  close(): Promise<void> {
    return this.#file.sync().finally(() => this.#file.close());
  }
}
