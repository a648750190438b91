import type { Command } from "commander";
import { allLogs, type Contents, contentsOf, oneLog, type Selection } from "../../backup/contents.ts";
import { type Moment, theEnd } from "../../backup/moment.ts";
import type { End } from "../../backup/parts.ts";
import { stepsOf } from "../../backup/replay.ts";
import { isIncomplete } from "../../log/state.ts";
import { count, time } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { exitCodes } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { assertLasting } from "../files/inputs.ts";
import { answer } from "../output.ts";
import { resumable } from "../resumable.ts";
import { partsIn } from "./parts-in.ts";
import { restoreSubscriptions } from "./restore-subscriptions.ts";
import { sendSteps } from "./send-steps.ts";
import { assertThere, tailsOf } from "./tails-of.ts";

export interface RestoreOptions {
  readonly verify?: true;
  readonly log?: string;
  readonly as?: string;
  readonly until?: Moment;
  readonly keepAll?: true;
  readonly subscriptions?: true;
}

/** Brings back what the options choose, to the cluster that they name. */
export async function restore(
  paths: readonly string[],
  options: RestoreOptions,
  command: Command,
): Promise<void> {
  const { log, as = log, until = theEnd, verify, keepAll = false, subscriptions = false } = options;
  if (as !== undefined && log === undefined)
    throw new Failure("--as needs --log, which names the log.", exitCodes.wrongUsage);
  if (subscriptions && log !== undefined)
    throw new Failure("--subscriptions is for the whole cluster, and not for --log.", exitCodes.wrongUsage);
  for (const path of paths) await assertLasting(path);
  const contents = await contentsOf(partsIn(paths), until);
  const files = paths.join(" with ");
  const selection = log === undefined || as === undefined ? allLogs(contents) : oneLog(contents, log, as);
  if (selection === null)
    throw new Failure(`${files} has no log ${log} as of ${momentText(until, contents.end)}.`);
  const found = summaryOf(contents, selection);
  const rest = log === undefined ? subscriptionsText(found, subscriptions) : "";
  const aged = keepAll ? "" : agedText(selection);
  const text = (): string => `${textOf(found, momentText(until, contents.end))}${aged}${rest}`;
  if (verify) {
    await answer(command, found, () => `${files} is whole. ${text()}`);
    return;
  }
  const client = connect(command);
  const from = `${nameOf(contents, until)}${as === log ? "" : ` ${log}`}`;
  const wanted = new Set(selection.targets.map(({ name }) => name));
  const tails = await tailsOf(client.timberline, from, wanted, as ?? null);
  const steps = stepsOf(() => partsIn(paths), selection, { from, until, keepsAll: keepAll, tails });
  await resumable(async () => {
    await sendSteps(client, steps, "Restoring", found.records);
    if (log === undefined)
      for (const [prefix, limits] of contents.limits) await client.timberline.cluster().limit(prefix, limits);
    if (subscriptions) await restoreSubscriptions(client.timberline, contents);
  });
  await assertThere(client.timberline, lastingNames(selection, keepAll), as ?? null);
  await answer(command, found, () => `${restoredText(as ?? client.target.cluster, found)} ${text()}`);
  if (found.incomplete.length > 0) process.exitCode = exitCodes.failed;
}

/** The logs that are there after a restore. Those whose time is over are deleted at once. */
function lastingNames({ targets }: Selection, keepsAll: boolean): readonly string[] {
  const now = Date.now();
  const lasting = targets.filter(
    ({ log, state }) => !log.deleted && (keepsAll || state.expiresAt === null || state.expiresAt > now),
  );
  return lasting.map(({ name }) => name);
}

/** Names the file and the moment, so that only the same restore goes on with a log. One under another name adds its own. */
function nameOf({ head, end }: Contents, { index, time: last }: Moment): string {
  const moment = [index, last].filter(Number.isFinite).join("");
  return `${head.cluster}@${end.index}/${end.at}${moment === "" ? "" : `<${moment}`}`;
}

function summaryOf({ head, end, subscriptions }: Contents, { targets }: Selection) {
  const logs = targets.filter(({ log }) => !log.deleted);
  const records = logs.reduce((sum, { log }) => sum + Math.max(0, log.tail - log.state.earliest), 0);
  const incomplete = logs.filter(({ log }) => isIncomplete(log)).map(({ name }) => name);
  const { index, at } = end;
  const facts = { logs: logs.length, records, incomplete, subscriptions: [...subscriptions.keys()] };
  return { cluster: head.cluster, index, at, ...facts };
}

type Summary = ReturnType<typeof summaryOf>;

const restoredText = (name: string, { incomplete }: Summary): string =>
  incomplete.length === 0 ? `${name} has it all.` : `${name} has all that the backup has.`;

/** The moment as of which a backup is restored. */
const momentText = ({ index, time: last }: Moment, { at }: End): string =>
  Number.isFinite(index) ? `index ${index}` : time(Math.min(last, at));

function textOf({ cluster, logs, records, incomplete }: Summary, moment: string): string {
  const lines = [
    `${count(logs, "log")} with ${count(records, "record")} of ${cluster} as of ${moment}.`,
    incomplete.length > 0 &&
      `These logs were not whole yet when the backup was made, and take no records: ${incomplete.join(", ")}. Delete them, and bring them back from the file that they came from.`,
  ];
  return lines.filter(Boolean).join("\n");
}

/** Names the logs that may lose records as soon as they are restored. */
function agedText({ targets }: Selection): string {
  const now = Date.now();
  const aged = targets.filter(({ log, state: { createdAt, retention, expiresAt } }) => {
    const firstLoss = Math.min(createdAt + (retention.ageMs ?? Infinity), expiresAt ?? Infinity);
    return !log.deleted && firstLoss <= now;
  });
  if (aged.length === 0) return "";
  return `\nBy their settings, these logs at once drop the records that are too old by now: ${aged.map(({ name }) => name).join(", ")}. To keep them, restore with --keep-all, under another name or into a new cluster.`;
}

function subscriptionsText({ subscriptions }: Summary, areRestored: boolean): string {
  if (subscriptions.length === 0) return "";
  const verb = areRestored
    ? "Its subscriptions too"
    : "Its subscriptions come back only with --subscriptions";
  return `\n${verb}: ${subscriptions.join(", ")}.`;
}
