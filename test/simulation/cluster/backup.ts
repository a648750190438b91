/** Backs up and restores a cluster with the code of the command line, but without files. */

import { selectAllLogs } from "../../../src/backup/contents.ts";
import { BackupError, encodeFrame } from "../../../src/backup/frames.ts";
import { generateRestoreSteps } from "../../../src/backup/replay.ts";
import { BackupPosition, readSections } from "../../../src/backup/sections.ts";
import { Connection } from "../../../src/client/connection.ts";
import { downloadBackup } from "../../../src/client/download-backup.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { sendControls, sendSteps } from "../../../src/tools/cli/backup/send-steps.ts";
import { asProblem } from "../workloads/log/checker.ts";
import type { Edge } from "./edge.ts";
import type { ClusterWorld } from "./world.ts";

export class Backup {
  /** Simulated ms. */
  readonly beganAt: number;
  readonly #frames: Uint8Array[] = [];

  private constructor(beganAt: number) {
    this.beganAt = beganAt;
  }

  /** Starts over until a backup is complete. Only one that began amid faults may fail. */
  static async take(world: ClusterWorld, edge: Edge): Promise<Backup> {
    const { healed } = world;
    const backup = new Backup(world.scheduler.now);
    const append = async (payload: Uint8Array) => void backup.#frames.push(encodeFrame(payload));
    try {
      await downloadBackup(new Connection(edge.clientOptions), { position: new BackupPosition(), append });
      world.coverage.count(`handlers: a backup began ${healed ? "after" : "amid"} the faults`);
      return backup;
    } catch (error) {
      if (healed) throw error;
      const { message } = error instanceof BackupError ? error : asProblem(error);
      world.say(() => `the backup fails: ${message}`);
      return Backup.take(world, edge);
    }
  }

  /** Where each log ends. */
  async tails(): Promise<ReadonlyMap<string, number>> {
    const { logs } = await readBackup(readSections(this.#chunks()));
    return new Map(logs.map(({ name, tail }) => [name, tail]));
  }

  async restore(edge: Edge): Promise<void> {
    const connection = new Connection(edge.clientOptions);
    const read = () => readSections(this.#chunks());
    const contents = await readBackup(read());
    const options = { from: "file", epoch: 1, keepsAll: false, tails: new Map() };
    await sendControls(connection, contents.controls, "begin");
    await sendSteps(connection, generateRestoreSteps(read, selectAllLogs(contents), options), () => {}, 0);
    await sendControls(connection, contents.controls, "end");
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    yield* this.#frames;
  }
}
