import { createReadStream } from "node:fs";
import { BackupError } from "../../../core/backup/frames.ts";
import { BackupPosition, type Section, sectionsOf, type WholeShard } from "../../../core/backup/sections.ts";
import { formatTime } from "../../../wording/text.ts";
import { CliError } from "../failure.ts";

/**
 * The sections of a backup, which may be in several files: in each file, each shard continues where it ends
 * in the previous file. All files must be complete. Throws `CliError`, which names the file.
 */
export async function* sectionsIn(paths: readonly string[]): AsyncGenerator<Section> {
  let earlier: readonly WholeShard[] = [];
  for (const path of paths) {
    const position: BackupPosition = new BackupPosition(earlier);
    for await (const section of sectionsOfFile(path, position)) {
      if (section.kind === "head" && !position.continuesEarlier(section))
        throw new CliError(
          `${path} does not continue the file before it: one is a salvage, or from another cluster.`,
        );
      yield section;
    }
    earlier = position.shards;
  }
}

/** Reads a whole file. Throws `CliError`. */
export async function shardsInFile(path: string): Promise<readonly WholeShard[]> {
  const position = new BackupPosition(null);
  for await (const _ of sectionsOfFile(path, position));
  return position.shards;
}

/** The point in time of a backup, for JSON output. With several shards, `at` is that of the oldest. */
export function momentOf(shards: readonly WholeShard[]) {
  const { index = 0, at = 0 } = shards[0]?.end ?? {};
  return shards.length === 1 ? { index, at } : { shards: shards.length, at };
}

/** Formats the time range from a backup's first shard to its last. */
export function timeOf(shards: readonly WholeShard[]): string {
  const times = shards.map(({ end }) => formatTime(end.at));
  return [...new Set([times[0], times.at(-1)])].join(" to ");
}

async function* sectionsOfFile(path: string, position: BackupPosition): AsyncGenerator<Section> {
  try {
    yield* sectionsOf(createReadStream(path), position);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new CliError(`${path} can't be used. ${error.message}`);
  }
}
