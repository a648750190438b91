/**
 * `timberline restore`. The file is read and verified in full before anything is sent. Each restored log
 * remembers its restore, so the same command resumes an unfinished one, and no log is ever overwritten.
 */

import { randomInt } from "node:crypto";
import {
  type BackupContents,
  type RestoreSelection,
  selectAllLogs,
  selectOneLog,
} from "../../../backup/contents.ts";
import { generateRestoreSteps } from "../../../backup/replay.ts";
import { SEE_UPGRADING } from "../../../base/other-format.ts";
import type { Timberline } from "../../../client/timberline.ts";
import { handlersOf, readBackup, suspectHandlers } from "../../../handlers/backup/read-backup.ts";
import { shardIdOf } from "../../../log/slot.ts";
import { isBeingRestored } from "../../../log/state.ts";
import { formatCount, formatList } from "../../../wording/text.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes, usageError } from "../failure.ts";
import { assertRegularFile } from "../files/inputs.ts";
import { askToConfirm, printOutput, runResumable, withProgress } from "../output.ts";
import { assertPaused, assertRestored, assertUnfinished, findRestore } from "./earlier-runs.ts";
import { suspectText } from "./salvage.ts";
import { backupTimeJson, backupTimeText, readFileSections } from "./sections-in.ts";
import { sendControls, sendSteps } from "./send-steps.ts";

interface RestoreOptions {
  readonly verify?: true;
  readonly log?: string;
  readonly as?: string;
  readonly keepAll?: true;
  readonly yes?: true;
}

/** Restores a whole backup, or the log that the options select. */
export async function restoreBackup(path: string, options: RestoreOptions): Promise<void> {
  const { log, as = log, verify, keepAll = false } = options;
  if (as !== undefined && log === undefined) throw usageError("--as needs --log, which names the log.");
  await assertRegularFile(path);
  const contents = await readBackup(readFileSections(path));
  const selection =
    log === undefined || as === undefined ? selectAllLogs(contents) : selectOneLog(contents, log, as);
  if (selection === null)
    throw new CliError(`${path} has no log ${log} as of ${backupTimeText(contents.shards)}.`);
  const found = summaryOf(contents, selection);
  const warnings = warningsOf(found, selection, options);
  const text = (): string => [headline(found, backupTimeText(contents.shards)), ...warnings].join("\n");
  if (verify) return printOutput(found, () => `${path} is intact. ${text()}${formatText(found)}`);
  const { timberline, connection } = connect();
  if (log !== undefined) await confirmLostStates(timberline, selection, options);
  const source = `${nameOf(contents)}${as === log ? "" : ` ${log}`}`;
  const wanted = new Set(selection.targets.map(({ name }) => name));
  const restore = await findRestore(timberline, source, wanted, as ?? null);
  const { from, tails } = restore;
  const epoch = randomInt(2 ** 47);
  const steps = generateRestoreSteps(() => readFileSections(path), selection, {
    from,
    epoch,
    keepsAll: keepAll,
    tails,
  });
  const controls = log === undefined ? contents.controls : [];
  // A run may have stopped after its last log, with the handlers still paused. This undoes no later pause.
  if (restore.isFinished) await sendControls(connection, controls, "end");
  assertUnfinished(restore);
  await runResumable(() => sendControls(connection, controls, "begin"));
  if (log === undefined && tails.size === 0) await assertPaused(timberline, contents.controls);
  await runResumable(async () => {
    if (log === undefined)
      for (const [prefix, limits] of contents.limits) await timberline.cluster().limit(prefix, limits);
    await withProgress("Restoring", (progress) => sendSteps(connection, steps, progress, found.records));
    await sendControls(connection, controls, "end");
  });
  await assertRestored(timberline, survivingNames(selection, keepAll), restore);
  await printOutput(found, () => `${restoredText(as ?? "The cluster", found)} ${text()}`);
  if (found.incomplete.length > 0) process.exitCode = exitCodes.failed;
}

/** A single log brings no handlers with it. One that is deployed later would compute its state again. */
async function confirmLostStates(
  client: Timberline,
  { targets }: RestoreSelection,
  { yes }: RestoreOptions,
): Promise<void> {
  const found = targets.flatMap(({ log }) => (log.deleted ? [] : handlersOf(log)));
  const stored = found.filter(
    ({ control, values }) => control.hasState && values.some(([kind]) => kind === "state"),
  );
  if (stored.length === 0 || yes) return;
  const known = new Set((await client.handlers()).map(({ name }) => name));
  const lost = stored.map(({ name }) => name).filter((name) => !known.has(name));
  if (lost.length === 0) return;
  await askToConfirm(
    `The cluster lacks the ${formatList("handler", lost)}, whose state in this log would be left out. ` +
      "To keep it, deploy that code first.",
    yes,
  );
}

/** The logs that exist after a restore. Expired logs are deleted immediately. */
function survivingNames({ targets }: RestoreSelection, keepsAll: boolean): readonly string[] {
  const now = Date.now();
  const lasting = targets.filter(
    ({ log, state }) => !log.deleted && (keepsAll || state.expiresAt === null || state.expiresAt > now),
  );
  return lasting.map(({ name }) => name);
}

/**
 * Identifies the backup, so that only the same restore can resume a log. With `--as`, the caller appends the
 * log's original name.
 */
function nameOf({ cluster, shards }: BackupContents): string {
  const entries = shards.reduce((sum, { end }) => sum + end.index, 0);
  return `${cluster}@${entries}/${shards.at(-1)?.end.at}`;
}

function summaryOf({ cluster, shards }: BackupContents, { targets }: RestoreSelection) {
  const logs = targets.filter(({ log }) => !log.deleted);
  const records = logs.reduce((sum, { log }) => sum + Math.max(0, log.tail - log.state.earliest), 0);
  const incomplete = logs.filter(({ log }) => isBeingRestored(log)).map(({ name }) => name);
  const lost = shards
    .filter(({ head }) => head.salvagedFrom === "nobody")
    .map(({ head }) => shardIdOf(head.shard));
  const suspect = logs.filter(({ log }) => log.isSuspect).map(({ name }) => name);
  const format = shards[0]?.head.earlyFormat;
  const facts = {
    logs: logs.length,
    records,
    incomplete,
    ...(lost.length > 0 && { lost }),
    ...(suspect.length > 0 && { suspect }),
    ...(format !== undefined && { format }),
  };
  return { cluster, ...backupTimeJson(shards), ...facts };
}

type Summary = ReturnType<typeof summaryOf>;

const restoredText = (name: string, { incomplete, lost, suspect }: Summary): string =>
  incomplete.length === 0 && !lost && !suspect
    ? `${name} is fully restored.`
    : `${name} now has everything in the backup.`;

/** Builds with different formats have had the same version number, so a backup is how to tell them apart. */
const formatText = ({ format }: Summary): string =>
  format === undefined
    ? ""
    : `\nIt has the earlier backup format ${format}. Before you deploy over its cluster, ${SEE_UPGRADING}.`;

const headline = ({ cluster, logs, records }: Summary, moment: string): string =>
  `${formatCount(logs, "log")} with ${formatCount(records, "record")} of ${cluster} as of ${moment}.`;

/** Warnings about anything that won't be restored the way the user might expect. */
function warningsOf(
  summary: Summary,
  { targets }: RestoreSelection,
  options: RestoreOptions,
): readonly string[] {
  const { incomplete, lost, suspect } = summary;
  const names = (some: typeof targets): string => some.map(({ name }) => name).join(", ");
  const hidden = targets.filter(({ log, name }) => log.isHidden && !log.deleted && name === log.name);
  const gaps = targets.flatMap(({ log, name, state }) => (log.hasGap ? `${name} at ${state.earliest}` : []));
  const aged = targets.filter(({ log, state: { createdAt, retention, expiresAt } }) => {
    const firstLoss = Math.min(createdAt + (retention.ageMs ?? Infinity), expiresAt ?? Infinity);
    return !options.keepAll && !log.deleted && firstLoss <= Date.now();
  });
  const logs = targets.map(({ log }) => log);
  const paused = options.log === undefined ? [...suspectHandlers(logs)] : [];
  return [
    suspect && suspectText(suspect),
    paused.length > 0 && `These handlers stay paused until you resume them: ${paused.join(", ")}.`,
    incomplete.length > 0 &&
      "These logs were still incomplete when the backup was taken, and refuse appends: " +
        `${incomplete.join(", ")}. Delete them, and restore them from their original file.`,
    lost &&
      `The salvage lacks all logs of shard ${lost.join(" and ")}. ` +
        "Restore them from your last backup, each with --log.",
    hidden.length > 0 &&
      `These logs are renamed, because another shard had a log with the same name: ${names(hidden)}.`,
    gaps.length > 0 && `These logs begin after records that the salvage lacks: ${gaps.join(", ")}.`,
    aged.length > 0 &&
      `The settings of these logs will immediately drop records that are now too old: ${names(aged)}. ` +
        "To keep them, restore with --keep-all, under another name or into a new cluster.",
  ].filter((line) => typeof line === "string");
}
