import { createReadStream } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import type { Destination } from "../../backup/download.ts";
import {
  BackupError,
  decodePart,
  frame,
  framesOf,
  type Head,
  isSameBackup,
  type Part,
} from "../../backup/parts.ts";
import { Failure } from "../failure.ts";
import type { Ends } from "./parts-in.ts";

export const otherCluster = "The backup to go on from is of another cluster, or of before a recovery.";

/** A backup that is being written, and maybe goes on from another one. */
export class BackupFile implements Destination {
  readonly #file: FileHandle;
  readonly #before: Ends | null;
  /** Null: it has nothing yet. */
  head: Head | null = null;
  /** It has all rows up to here, or the backup before it does. */
  after: number;

  private constructor(file: FileHandle, before: Ends | null) {
    this.#file = file;
    this.#before = before;
    this.after = before?.end.index ?? 0;
  }

  /** Goes on after the last whole part, or begins a new file. Throws `Failure` for a file that is no such backup. */
  static async open(path: string, before: Ends | null): Promise<BackupFile> {
    // All records are in it, so only its owner may read it.
    const handle = await open(path, "a+", 0o600);
    const file = new BackupFile(handle, before);
    let [length, read] = [0, 0];
    try {
      for await (const payload of framesOf(createReadStream(path))) {
        const part = decodePart(payload, file.head === null);
        if (part.kind === "end" || (part.kind === "rows" && part.after !== file.after)) break;
        file.#has(part);
        read += frame(payload).length;
        // Archived parts belong to the rows after them, and come again with those.
        if (part.kind !== "archived") length = read;
      }
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
    if (length === 0 && (await handle.stat()).size > 0) {
      await handle.close();
      throw new Failure(`${path} is no beginning of a backup. Delete it, or choose another name.`);
    }
    await handle.truncate(length);
    return file;
  }

  async append(payload: Uint8Array, part: Part): Promise<void> {
    this.#has(part);
    await this.#file.appendFile(frame(payload));
  }

  /** Resolves once all of it is on the disk. */
  async close(): Promise<void> {
    await this.#file.sync();
    await this.#file.close();
  }

  #has(part: Part): void {
    if (part.kind === "head") {
      if (this.#before !== null && !isSameBackup(part, this.#before.head)) throw new Failure(otherCluster);
      this.head = part;
    }
    if (part.kind === "rows") this.after = part.upTo;
  }
}
