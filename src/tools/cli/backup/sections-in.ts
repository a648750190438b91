import { createReadStream } from "node:fs";
import { BackupError } from "../../../backup/frames.ts";
import { readSections, type Section, type WholeShard } from "../../../backup/sections.ts";
import { formatTime } from "../../../wording/text.ts";
import { CliError } from "../failure.ts";

/** The sections of a backup file, which must be complete. Throws `CliError`, which names the file. */
export async function* readFileSections(path: string): AsyncGenerator<Section> {
  try {
    yield* readSections(createReadStream(path));
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new CliError(`${path} can't be used. ${error.message}`);
  }
}

/** The point in time of a backup, for JSON output. With several shards, `at` is that of the oldest. */
export function backupTimeJson(shards: readonly WholeShard[]) {
  const { index = 0, at = 0 } = shards[0]?.end ?? {};
  return shards.length === 1 ? { index, at } : { shards: shards.length, at };
}

/** Formats the time range from a backup's first shard to its last. */
export function backupTimeText(shards: readonly WholeShard[]): string {
  const times = shards.map(({ end }) => formatTime(end.at));
  return [...new Set([times[0], times.at(-1)])].join(" to ");
}
