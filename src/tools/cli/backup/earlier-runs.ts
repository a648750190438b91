/** Checks the cluster's logs before and after a restore or an import. */

import { isProblem } from "../../../client/errors.ts";
import type { LogDescription } from "../../../client/log-description.ts";
import type { Timberline } from "../../../client/timberline.ts";
import { formatRestoreId, parseRestoreId } from "../../../log/restore-id.ts";
import { formatList } from "../../../wording/text.ts";
import { CliError, exitCodes } from "../failure.ts";

/** A restore, and what its earlier runs have done. */
export interface FoundRestore {
  /** See `RestoreId`. */
  readonly from: string;
  /** The name of a single log, or null for the whole cluster. */
  readonly only: string | null;
  /** The tails of the logs that it has begun, by name. */
  readonly tails: ReadonlyMap<string, number>;
  /** Whether all those logs are whole. Anything may have changed in them since. */
  readonly isFinished: boolean;
}

/**
 * Returns the restore of `source` that has created the cluster's logs, or else a new one.
 *
 * Throws `CliError` if a `wanted` log exists, and is not from that restore. The first run for a whole cluster
 * throws if the cluster has any log at all.
 */
export async function findRestore(
  timberline: Timberline,
  source: string,
  wanted: ReadonlySet<string>,
  only: string | null,
): Promise<FoundRestore> {
  const tails = new Map<string, number>();
  const others: string[] = [];
  let from: string | undefined;
  let areWhole = true;
  for await (const { name, tail, restored } of existingLogs(timberline, only)) {
    const id = restored && parseRestoreId(restored.from);
    if (id?.source === source && (only !== null || id.extent === "cluster")) from ??= restored?.from;
    if (restored !== undefined && restored.from === from) {
      tails.set(name, tail);
      areWhole &&= restored.whole;
    } else others.push(name);
  }

  const conflict = tails.size === 0 ? others[0] : others.find((name) => wanted.has(name));
  if (conflict !== undefined) throw conflictError(conflict, only);
  // Suppose that the restore of a cluster has only begun this log. If we finished it, all logs would be
  // whole, and that restore could never bring the others.
  // The id of an early restore is only its source, and does not say whether it was one of a cluster.
  const isOfCluster = from !== undefined && from !== source && parseRestoreId(from).extent === "cluster";
  if (only !== null && !areWhole && isOfCluster)
    throw new CliError(
      `Nothing was done: ${only} belongs to an unfinished restore of the cluster. To resume that, run the ` +
        "command without --log.",
      exitCodes.refused,
    );
  from ??= formatRestoreId({ source, extent: only === null ? "cluster" : "log", beganAt: Date.now() });
  return { from, only, tails, isFinished: tails.size > 0 && areWhole };
}

const NEW_CLUSTER =
  "For an empty cluster, give the Worker's variable TIMBERLINE_CLUSTER a new name, and deploy.";

function conflictError(name: string, only: string | null): CliError {
  const reason =
    only === null
      ? `the cluster has a log ${name} that this restore did not create. ${NEW_CLUSTER} With one shard, ` +
        "you can delete that log instead. Single logs can be restored under other names, with --log and --as."
      : `there is a log ${name} already. Choose another name.`;
  return new CliError(`Nothing was done: ${reason}`, exitCodes.refused);
}

/** Throws `CliError` if a restore has nothing left to resume. */
export function assertUnfinished({ isFinished, only }: FoundRestore): void {
  if (!isFinished) return;
  const advice =
    only === null
      ? `${NEW_CLUSTER} To get one log back, delete it and restore it with --log.`
      : "To load it again, choose another name, or delete the log first.";
  throw new CliError(
    `No log was changed: ${only ?? "the cluster"} was already loaded from this file, and may have changed ` +
      `since. ${advice}`,
    exitCodes.refused,
  );
}

/**
 * Throws `CliError` if one of the backup's handlers still runs. Suppose that this cluster has had the handler
 * since the backup, and its logs were deleted. Its control is then newer than the backup's pause, so it would
 * emit into logs that are not restored yet.
 */
export async function assertPaused(
  timberline: Timberline,
  controls: ReadonlyMap<string, unknown>,
): Promise<void> {
  if (controls.size === 0) return;
  const running = (await timberline.handlers())
    .filter(({ name, status }) => controls.has(name) && ["active", "failing", "stopped"].includes(status))
    .map(({ name }) => name);
  if (running.length === 0) return;
  throw new CliError(
    `No log was changed. Pause the ${formatList("handler", running)} until the restore is done, or use a ` +
      `new cluster. ${NEW_CLUSTER}`,
    exitCodes.refused,
  );
}

/** Throws `CliError` unless each of these logs exists, and comes from this restore. */
export async function assertRestored(
  timberline: Timberline,
  names: readonly string[],
  { from, only }: FoundRestore,
): Promise<void> {
  const missing = new Set(names);
  for await (const { name, restored } of existingLogs(timberline, only))
    if (restored?.from === from) missing.delete(name);
  if (missing.size === 0) return;
  throw new CliError(
    `These logs were deleted, and did not come back: ${[...missing].join(", ")}. ` +
      `${only === null ? "Restore each with --log" : "Run the command again"}. If that fails too, an ` +
      "earlier run's clock was ahead of this machine's, so choose another name.",
  );
}

async function* existingLogs(timberline: Timberline, only: string | null): AsyncGenerator<LogDescription> {
  try {
    yield* only === null ? timberline.logs() : [await timberline.log(only).describe()];
  } catch (error) {
    if (!isProblem(error, "log-not-found")) throw error;
  }
}
