import { createReadStream } from "node:fs";
import { BackupError, type End, type Head, isSameBackup, type Part, partsOf } from "../../backup/parts.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import { Failure } from "../failure.ts";

/** The two ends of a backup in a file. */
export interface Ends {
  readonly head: Head;
  readonly end: End;
}

/**
 * The parts of a backup, which may be in several files: each file continues where the previous one ends. All files must be
 * complete. Throws `Failure`, which names the file.
 */
export async function* partsIn(paths: readonly string[]): AsyncGenerator<Part> {
  let head: Head | null = null;
  let reached = toIndex(0);
  for (const [at, path] of paths.entries()) {
    for await (const part of partsOfFile(path, reached)) {
      if (part.kind === "head" && head !== null && !isSameBackup(part, head))
        throw new Failure(`${path} is a backup of another cluster.`);
      const isBetween = part.kind === "head" ? at > 0 : part.kind === "end" && at < paths.length - 1;
      if (!isBetween) yield part;
      if (part.kind === "head") head = part;
      if (part.kind === "end") reached = part.index;
    }
  }
}

/** Reads a whole file. Throws `Failure`. */
export async function endsOf(path: string): Promise<Ends> {
  let head: Head | null = null;
  let end: End | null = null;
  for await (const part of partsOfFile(path, null)) {
    if (part.kind === "head") head = part;
    if (part.kind === "end") end = part;
  }
  if (head === null || end === null) throw new Failure(`${path} is empty.`);
  return { head, end };
}

async function* partsOfFile(path: string, after: Index | null): AsyncGenerator<Part> {
  try {
    yield* partsOf(createReadStream(path), after);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new Failure(`${path} can't be used. ${error.message}`);
  }
}
