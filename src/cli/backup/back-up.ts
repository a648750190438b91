import { existsSync } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import type { Command } from "commander";
import { download } from "../../backup/download.ts";
import { BackupError } from "../../backup/parts.ts";
import { TimberlineError } from "../../client/errors.ts";
import { Timberline } from "../../client/timberline.ts";
import { takeFileLock } from "../../local/data-lock.ts";
import { healthOf, lacksMajority } from "../../wording/health.ts";
import { size, time } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { Failure } from "../failure.ts";
import { assertDirectoryOf } from "../files/directory-of.ts";
import { assertLasting } from "../files/inputs.ts";
import { showProgress } from "../files/progress.ts";
import { answer, say } from "../output.ts";
import { resumable } from "../resumable.ts";
import type { Target } from "../target.ts";
import { BackupFile, otherCluster } from "./backup-file.ts";
import { type Ends, endsOf } from "./parts-in.ts";

/** Backs up the cluster that the options name. `since`: the file of a backup that has all before. */
export async function backUp(path: string, since: string | undefined, command: Command): Promise<void> {
  await assertDirectoryOf(path);
  if (since !== undefined) await assertLasting(since);
  const lockPath = `${path}.lock`;
  const lock = takeFileLock(lockPath);
  if (lock === null)
    throw new Failure(`Another backup writes ${path} now. Wait for it, or choose another name.`);
  try {
    if (existsSync(path)) throw new Failure(`${path} exists. Choose another name, or delete it.`);
    await writeBackup(path, since === undefined ? null : await endsOf(since), command);
  } finally {
    lock.close();
    // Only then does nobody need the lock any more, not even a process that has opened it already.
    if (existsSync(path)) await rm(lockPath, { force: true });
  }
}

async function writeBackup(path: string, before: Ends | null, command: Command): Promise<void> {
  const { main, target } = connect(command);
  const partial = `${path}.partial`;
  const file = await BackupFile.open(partial, before);
  const progress = showProgress("Backing up", "entries");
  try {
    const watch = {
      onProgress: progress.update,
      onLost: async (error: unknown) => say(`${await reasonOf(error, target)} Trying again.`),
    };
    const { index, at } = await resumable(() => download(main, target.cluster, file, watch)).catch(
      (error: unknown) => {
        if (!(error instanceof BackupError && error.fault === "other")) throw error;
        if (file.head === null) throw new Failure(otherCluster);
        throw new Failure(`${partial} is the beginning of another backup. Delete it, and run this again.`);
      },
    );
    await file.close();
    await rename(partial, path);
    const { size: bytes } = await stat(path);
    const done = { file: path, cluster: target.cluster, index, at, bytes };
    progress.stop();
    await answer(command, done, () => `${path} has ${target.cluster} as of ${time(at)} (${size(bytes)}).`);
  } finally {
    progress.stop();
    if (file.head === null) await rm(partial, { force: true });
  }
}

/** Why a backup does not go on. An answer that breaks off gives no reason, but the status may. */
async function reasonOf(error: unknown, target: Target): Promise<string> {
  const cluster = new Timberline({ ...target, retryForMs: 0 }).cluster();
  const status = await cluster.status().catch(() => null);
  if (status !== null && lacksMajority(status)) return healthOf(status).text;
  if (error instanceof TimberlineError) return error.problem.detail;
  return status?.members.some(({ archiveFailing }) => archiveFailing)
    ? "The backup needs the archive, and calls to it fail. The Worker's log says why."
    : "The backup does not go on.";
}
