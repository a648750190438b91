/** `timberline logs`. Commands that drop records or make them public ask for confirmation first. */
import type { LogCreated, LogDescription, LogSettings } from "../../../client/log-description.ts";
import type { Retention } from "../../../log/settings.ts";
import { fixedKeys, mapSettings, type Setting, settingsTable } from "../../../log/settings.ts";
import { FORCED_TRIM_WARNING } from "../../../wording/handlers.ts";
import { retentionText, settingRows, signedPermissions } from "../../../wording/settings.ts";
import { formatBytes, formatTime, relativeTime } from "../../../wording/text.ts";
import {
  argument,
  type CommandParameter,
  command,
  commandSet,
  logArgument,
  option,
  parseDurationArgument,
  parseTimeArgument,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes, usageError } from "../failure.ts";
import { askToConfirm, formatPairs, printOutput, say } from "../output.ts";

const readers: Record<Setting["type"], ((text: string) => unknown) | undefined> = {
  count: wholeNumberParser(1),
  seconds: (text) => Math.ceil(parseDurationArgument(text) / 1_000),
  time: parseTimeArgument,
  mediaType: (text) => text.toLowerCase(),
  boolean: undefined,
  retention: undefined,
  archive: undefined,
};

const settingFlags = mapSettings<{ [Key in keyof LogSettings]-?: CommandParameter<LogSettings[Key]> }>(
  ({ flag, type }) => flag && option(...flag, readers[type]),
);

export const logs = commandSet("List, create, change and delete logs.", {
  ls: command({
    about: "List logs by name, by size or by last change. On a terminal, public logs are marked.",
    example: "orders/",
    takes: {
      given: argument("[prefix]", "list only names with this prefix (default: all that the token allows)"),
      sort: option("--sort <BY>", "list the largest or the most recently changed logs first", [
        "size",
        "change",
      ]),
    },
    async run({ given, sort }) {
      const { target, timberline } = connect();
      const prefix = given ?? signedPermissions(target.token ?? "")?.prefix ?? "";
      const logs = timberline.logs({ prefix });
      let hasSome = false;
      for await (const log of sort === undefined ? logs : await sorted(logs, sort)) {
        hasSome = true;
        // When piped, print the bare name so that the next program can use it.
        const tag = log.public && process.stdout.isTTY ? "  (public)" : "";
        await printOutput(
          log,
          ({ name }) => (sort === undefined ? name : `${reason(log, sort)}  ${name}`) + tag,
        );
      }
      if (!hasSome)
        say(prefix === "" ? "There are no logs." : `There are no logs whose names begin with ${prefix}`);
    },
  }),

  create: command({
    about: "Create a log, or change the retention and visibility of an existing one.",
    example: "metrics --keep-for 7d",
    takes: {
      name: logArgument,
      yes: yesOption,
      ageMs: option("--keep-for <TIME>", "trim older records, for example 7d", parseDurationArgument),
      records: option("--keep-records <N>", "keep the newest N records", wholeNumberParser(1)),
      bytes: option("--keep-bytes <N>", "keep at least the newest N bytes", wholeNumberParser(1)),
      keepAll: option("--keep-all", "remove these limits"),
      afterAgeMs: option(
        "--archive-after <TIME>",
        "archive older records, for example 7d",
        parseDurationArgument,
      ),
      afterBytes: option(
        "--archive-bytes <N>",
        "archive the records before the newest N bytes",
        wholeNumberParser(1),
      ),
      ...settingFlags,
      isPrivate: option("--private", "make a public log private again"),
    },
    async run({ name, yes, keepAll, ageMs = null, records = null, bytes = null, ...others }) {
      const { afterAgeMs = null, afterBytes = null, isPrivate, ...given } = others;
      const fixed = mapSettings<LogSettings>(({ isChangeable }, key) =>
        isChangeable ? undefined : given[key],
      );
      const limits = { ageMs, records, bytes };
      const archive = { afterAgeMs, afterBytes };
      if (keepAll && hasBound(limits)) throw usageError("--keep-all can't be used with a limit.");
      if (given.public && isPrivate) throw usageError("--public can't be used with --private.");
      const log = connect().timberline.log(name);
      // Changeable settings go in a second request. If the log already exists, a new retention could drop its
      // records, so the user has to confirm first.
      const found = await log.create(fixed);
      const retention =
        keepAll || found.created ? limits : withOtherLimits(limits, found.retention ?? limits);
      const all = {
        ...given,
        ...(isPrivate && { public: false }),
        ...(keepAll || hasBound(limits) ? { retention } : {}),
        ...(hasBound(archive) ? { archive } : {}),
      };
      const isComplete = Object.keys(all).every((key) => key in fixed);
      if (!isDescribed(found)) {
        if (!found.created && Object.keys(all).length > 0)
          throw usageError(`${name} exists. To check or change its settings, the token needs "read".`);
        if (!isComplete) await log.create(all);
        return printOutput(found, ({ created }) => (created ? "Created." : "The log already exists."));
      }
      if (!found.created) assertHas(found, fixed);
      const kept = retentionText(found.retention);
      const warning =
        `${name} exists, and keeps ${kept}. ` +
        `With a limit of ${retentionText(retention)} it drops older records, for good.`;
      if (mayDrop(found, retention)) await askToConfirm(warning, yes);
      if (given.public && !found.public && !found.created)
        await askToConfirm(`${name} exists. This lets everybody read its records and its snapshot.`, yes);
      const now = isComplete ? found : { ...found, ...(await log.create(all)) };
      const before = retentionText(now.retention) === kept ? "" : ` Until now it kept ${kept}.`;
      const what = found.created ? "Created." : `The log already exists.${before}`;
      await printOutput({ ...now, created: found.created }, (shown) => `${what}\n${logText(shown)}`);
    },
  }),

  describe: command({
    about: "Show the state and the settings of a log.",
    example: "orders",
    takes: { log: logArgument },
    run: async ({ log }) => printOutput(await connect().timberline.log(log).describe(), logText),
  }),

  fork: command({
    about:
      "Create a log that starts with the records of another. Later appends to either don't affect the other.",
    example: "orders orders-trial --until 100",
    takes: {
      source: argument("<source>", "the log to fork"),
      name: argument("<fork>", "the new log"),
      until: option(
        "--until <SEQ>",
        "include only the records before this sequence number",
        wholeNumberParser(),
      ),
    },
    run: async ({ source, name, ...options }) =>
      printOutput(await connect().timberline.log(source).fork(name, options), ({ created, tail }) =>
        created
          ? `${name} begins with the ${tail} records of ${source}.`
          : `${name} has already been forked. It ends at ${tail}.`,
      ),
  }),

  rm: command({
    about: "Delete a log with all its records.",
    example: "orders-trial",
    takes: { log: logArgument, yes: yesOption },
    async run({ log, yes }) {
      await askToConfirm(`This deletes the log ${log} with all its records, for good.`, yes);
      await connect().timberline.log(log).delete();
      await printOutput({ name: log, deleted: true }, () => `Deleted ${log}.`);
    },
  }),

  trim: command({
    about: "Drop the records before a sequence number. This can't be undone.",
    example: "orders 1000",
    takes: {
      log: logArgument,
      before: argument("<seq>", "the first record to keep", wholeNumberParser()),
      force: option("--force", "drop even records that a handler with state has not handled"),
      yes: yesOption,
    },
    async run({ log, before, force, yes }) {
      const loss = force ? ` ${FORCED_TRIM_WARNING}` : "";
      await askToConfirm(`This drops all records of ${log} before ${before}, for good.${loss}`, yes);
      const changed = await connect().timberline.log(log).trim(before, { force });
      await printOutput(changed, ({ earliest }) => `${log} begins at ${earliest} now.`);
    },
  }),

  close: command({
    about: "Close a log, so that it accepts no more records and readers see its end. This can't be undone.",
    example: "orders-2025",
    takes: { log: logArgument, yes: yesOption },
    async run({ log, yes }) {
      await askToConfirm(`This permanently closes ${log}. It will never accept another record.`, yes);
      const changed = await connect().timberline.log(log).close();
      await printOutput(changed, ({ tail }) => `${log} is closed. It ends at ${tail}.`);
    },
  }),

  fence: command({
    about: "Set the fencing token: appends with another token are refused from now on.",
    example: "orders writer-2 --expected writer-1",
    takes: {
      log: logArgument,
      token: argument("[token]", "the new token; omit it to clear the token"),
      expected: option("--expected <TOKEN>", "change it only if this is the current token"),
    },
    async run({ log, token = null, ...condition }) {
      const has = token === null ? "no fencing token" : `the fencing token ${token}`;
      await printOutput(
        await connect().timberline.log(log).fence(token, condition),
        () => `${log} has ${has} now.`,
      );
    },
  }),
});

async function sorted(logs: AsyncIterable<LogDescription>, by: "size" | "change"): Promise<LogDescription[]> {
  const all: LogDescription[] = [];
  for await (const log of logs) all.push(log);
  const rankOf = ({ bytes, timestamp }: LogDescription): number => (by === "size" ? bytes : timestamp);
  return all.sort((a, b) => rankOf(b) - rankOf(a));
}

/** The value by which a log was sorted. */
const reason = ({ bytes, timestamp }: LogDescription, by: "size" | "change"): string =>
  (by === "size" ? formatBytes(bytes) : relativeTime(timestamp)).padStart(10);

const hasBound = (rule: object): boolean => Object.values(rule).some((bound) => bound !== null);

/** A flag changes only its own limit, but the API replaces them all. */
const withOtherLimits = (given: Retention, old: Retention): Retention => ({
  ageMs: given.ageMs ?? old.ageMs,
  records: given.records ?? old.records,
  bytes: given.bytes ?? old.bytes,
});

function assertHas(log: LogCreated, fixed: LogSettings): void {
  if (fixedKeys.every((key) => fixed[key] === undefined || fixed[key] === log[key])) return;
  const flags = fixedKeys.flatMap((key) => settingsTable[key].flag?.[0].split(" ", 1) ?? []);
  throw new CliError(
    `Nothing was done: ${log.name} exists with other settings, and ` +
      `${new Intl.ListFormat("en-GB").format(flags)} can't be changed.`,
    exitCodes.refused,
  );
}

/** Whether the log has records, and one of the wanted limits is lower than the current one. */
function mayDrop({ earliest, tail, retention }: LogDescription, wanted: Retention): boolean {
  const bounds = ["ageMs", "records", "bytes"] as const;
  return (
    tail > earliest && bounds.some((bound) => (wanted[bound] ?? Infinity) < (retention[bound] ?? Infinity))
  );
}

/** Formats a log's description, leaving out the settings that are not set. */
function logText(log: LogDescription): string {
  const records = log.tail - log.earliest;
  const range = records === 0 ? "none" : `${records}, from ${log.earliest} to ${log.tail - 1}`;
  return formatPairs({
    log: log.name,
    records: `${range} (${formatBytes(log.bytes)})`,
    created: formatTime(log.createdAt),
    changed: formatTime(log.timestamp),
    restored:
      log.restored?.whole === false &&
      "incomplete, so it refuses appends. Run the same restore or import again, or delete it",
    closed: log.closed ? "yes: no more records will come" : null,
    ...Object.fromEntries(settingRows(log).map(([label, text]) => [label.toLowerCase(), text])),
    archived: log.archived > (log.fork?.until ?? log.earliest) ? `records before ${log.archived}` : null,
    "fencing token": log.fencingToken,
    "fork of": log.fork && `${log.fork.source}, up to ${log.fork.until}`,
  });
}

/** A token without `read` learns only whether the log is new. */
function isDescribed(log: LogCreated): log is LogCreated & LogDescription {
  return log.tail !== undefined;
}
