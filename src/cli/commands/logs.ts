import { type Command, Option } from "commander";
import type { LogCreated, LogDescription, LogSettings, Retention } from "../../client/log-description.ts";
import { archiveText, retentionText, signedPermissions } from "../../wording/settings.ts";
import { distance, exactSpan, size, time } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { exitCodes, Failure } from "../failure.ts";
import { duration, instant, whole } from "../options.ts";
import { addYes, answer, confirm, pairs, type Sure, say } from "../output.ts";

interface CreateOptions extends Sure {
  readonly keepAll?: true;
  readonly keepFor?: number;
  readonly keepRecords?: number;
  readonly keepBytes?: number;
  readonly archiveAfter?: number;
  readonly archiveBytes?: number;
  readonly ttl?: number;
  readonly expires?: number;
  readonly contentType?: string;
}

/** `timberline logs`: everything about logs except their records. */
export function logsCommand(program: Command): void {
  const logs = program.command("logs").description("List, create, change and delete logs.");
  logs
    .command("ls")
    .description("List logs by name, by size or by last change.")
    .argument("[prefix]", "only names that begin like this; without it all that the token allows")
    .addOption(
      new Option(
        "--sort <BY>",
        "put the largest logs first, or the logs that changed last, and show that value",
      ).choices(["size", "change"]),
    )
    .action(list);
  addYes(logs.command("create"))
    .description("Create a log, or change how much an existing log keeps.")
    .argument("<log>", "the name of the log")
    .option("--keep-for <TIME>", "trim older records, for example 7d", duration)
    .option("--keep-records <N>", "keep the newest N records", whole(1))
    .option("--keep-bytes <N>", "keep at least the newest N bytes", whole(1))
    .addOption(
      new Option("--keep-all", "remove these limits").conflicts(["keepFor", "keepRecords", "keepBytes"]),
    )
    .option("--archive-after <TIME>", "move older records to the archive, for example 7d", duration)
    .option(
      "--archive-bytes <N>",
      "move records to the archive that come before the newest N bytes",
      whole(1),
    )
    .option("--ttl <TIME>", "delete the log when it was not used for this long, for example 1h", duration)
    .option("--expires <WHEN>", "delete the log then, for example 2030-12-31T08:00Z", instant)
    .option("--content-type <TYPE>", "the media type of all records")
    .action(create);
  logs
    .command("describe")
    .description("Show the state and the settings of a log.")
    .argument("<log>", "the name of the log")
    .action(describe);
  logs
    .command("fork")
    .description("Make a log that begins with the records of another one. From there, each goes its own way.")
    .argument("<source>", "the log whose records it begins with")
    .argument("<fork>", "the new log")
    .option("--until <SEQ>", "only the records before this sequence number", whole())
    .action(fork);
  logChangeCommands(logs);
}

interface ListOptions {
  readonly sort?: "size" | "change";
}

async function list(given: string | undefined, { sort }: ListOptions, command: Command): Promise<void> {
  const { target, timberline } = connect(command);
  const prefix = given ?? signedPermissions(target.token ?? "")?.prefix ?? "";
  const logs = timberline.logs({ prefix });
  let hasSome = false;
  for await (const log of sort === undefined ? logs : await sorted(logs, sort)) {
    hasSome = true;
    await answer(command, log, ({ name }) => (sort === undefined ? name : `${reason(log, sort)}  ${name}`));
  }
  if (!hasSome)
    say(prefix === "" ? "There are no logs." : `There are no logs whose names begin with ${prefix}`);
}

async function sorted(logs: AsyncIterable<LogDescription>, by: "size" | "change"): Promise<LogDescription[]> {
  const all: LogDescription[] = [];
  for await (const log of logs) all.push(log);
  const rankOf = ({ bytes, timestamp }: LogDescription): number => (by === "size" ? bytes : timestamp);
  return all.sort((a, b) => rankOf(b) - rankOf(a));
}

/** The value by which a log was sorted. */
const reason = ({ bytes, timestamp }: LogDescription, by: "size" | "change"): string =>
  (by === "size" ? size(bytes) : distance(timestamp)).padStart(10);

async function create(name: string, options: CreateOptions, command: Command): Promise<void> {
  const { keepFor: ageMs = null, keepRecords: records = null, keepBytes: bytes = null } = options;
  const { archiveAfter: afterAgeMs = null, archiveBytes: afterBytes = null } = options;
  const retention = { ageMs, records, bytes };
  const archive = { afterAgeMs, afterBytes };
  const rules = {
    ...(options.keepAll || hasBound(retention) ? { retention } : {}),
    ...(hasBound(archive) ? { archive } : {}),
  };
  const fixed = fixedSettings(options);
  const log = connect(command).timberline.log(name);
  // The rules are set in a second request, because they may drop records if the log exists.
  const found = await log.create(fixed);
  if (!found.created) assertHas(found, fixed);
  const kept = retentionText(found.retention);
  if (mayDrop(found, retention))
    await confirm(
      `${name} exists, and keeps ${kept}. With a limit of ${retentionText(retention)} it drops older records, for good.`,
      options,
    );
  const now = Object.keys(rules).length === 0 ? found : await log.create({ ...fixed, ...rules });
  const before = retentionText(now.retention) === kept ? "" : ` Until now it kept ${kept}.`;
  const what = found.created ? "Created." : `It existed already.${before}`;
  await answer(command, { ...now, created: found.created }, (shown) => `${what}\n${logText(shown)}`);
}

const hasBound = (rule: object): boolean => Object.values(rule).some((bound) => bound !== null);

/** The settings that a log gets only when it is created. */
function fixedSettings({ ttl, expires, contentType }: CreateOptions): LogSettings {
  return {
    ...(ttl === undefined ? {} : { ttlS: Math.ceil(ttl / 1_000) }),
    ...(expires === undefined ? {} : { expiresAt: expires }),
    ...(contentType === undefined ? {} : { contentType: contentType.toLowerCase() }),
  };
}

function assertHas(log: LogCreated, fixed: LogSettings): void {
  const names = ["ttlS", "expiresAt", "contentType"] as const;
  if (names.every((name) => fixed[name] === undefined || fixed[name] === log[name])) return;
  throw new Failure(
    `Nothing was done: ${log.name} exists with other settings, and --ttl, --expires and --content-type can't be changed.`,
    exitCodes.refused,
  );
}

/** Whether the log has records, and one of the wanted limits is lower than the current one. */
function mayDrop({ earliest, tail, retention }: LogCreated, wanted: Retention): boolean {
  const bounds = ["ageMs", "records", "bytes"] as const;
  return (
    tail > earliest && bounds.some((bound) => (wanted[bound] ?? Infinity) < (retention[bound] ?? Infinity))
  );
}

async function describe(name: string, _: object, command: Command): Promise<void> {
  await answer(command, await connect(command).timberline.log(name).describe(), logText);
}

async function fork(
  source: string,
  name: string,
  { until }: { readonly until?: number },
  command: Command,
): Promise<void> {
  const options = until === undefined ? {} : { until };
  const forked = await connect(command).timberline.log(source).fork(name, options);
  const text = forked.created
    ? `${name} begins with the ${forked.tail} records of ${source}.`
    : `${name} is this fork already. It ends at ${forked.tail}.`;
  await answer(command, forked, () => text);
}

/** The commands below `timberline logs` that change a log. */
function logChangeCommands(logs: Command): void {
  addYes(logs.command("rm"))
    .description("Delete a log with all its records.")
    .argument("<log>", "the name of the log")
    .action(remove);
  addYes(logs.command("trim"))
    .description("Drop the records before a sequence number. That can't be undone.")
    .argument("<log>", "the name of the log")
    .argument("<seq>", "the first record that stays", whole())
    .action(trim);
  addYes(logs.command("close"))
    .description(
      "Close a log: it takes no more records, and its readers learn that it ends. That can't be undone.",
    )
    .argument("<log>", "the name of the log")
    .action(close);
  logs
    .command("fence")
    .description("Set the fencing token: appends with another token are refused from now on.")
    .argument("<log>", "the name of the log")
    .argument("[token]", "the new token; without it the log has none")
    .option("--expected <TOKEN>", "only if this is the token now")
    .action(fence);
}

async function remove(name: string, sure: Sure, command: Command): Promise<void> {
  await confirm(`This deletes the log ${name} with all its records, for good.`, sure);
  await connect(command).timberline.log(name).delete();
  await answer(command, { name, deleted: true }, () => `Deleted ${name}.`);
}

async function trim(name: string, before: number, sure: Sure, command: Command): Promise<void> {
  await confirm(`This drops all records of ${name} before ${before}, for good.`, sure);
  const changed = await connect(command).timberline.log(name).trim(before);
  await answer(command, changed, ({ earliest }) => `${name} begins at ${earliest} now.`);
}

async function close(name: string, sure: Sure, command: Command): Promise<void> {
  await confirm(`This closes ${name} for good: it never takes another record.`, sure);
  const changed = await connect(command).timberline.log(name).close();
  await answer(command, changed, ({ tail }) => `${name} is closed. It ends at ${tail}.`);
}

async function fence(
  name: string,
  token: string | undefined,
  condition: { readonly expected?: string },
  command: Command,
): Promise<void> {
  const changed = await connect(command)
    .timberline.log(name)
    .fence(token ?? null, condition);
  const has = token === undefined ? "no fencing token" : `the fencing token ${token}`;
  await answer(command, changed, () => `${name} has ${has} now.`);
}

/** A log's description for people. Settings that are not set are left out. */
function logText(log: LogDescription): string {
  const records = log.tail - log.earliest;
  const range = records === 0 ? "none" : `${records}, from ${log.earliest} to ${log.tail - 1}`;
  const facts = {
    log: log.name,
    records: `${range} (${size(log.bytes)})`,
    created: time(log.createdAt),
    changed: time(log.timestamp),
    restored:
      log.restored?.whole === false
        ? "not whole yet: it takes no records. Run the same restore or import again, or delete it"
        : null,
    closed: log.closed ? "yes: no more records will come" : null,
    keeps: retentionText(log.retention),
    archives: archiveText(log.archive),
    archived: log.archived > (log.fork?.until ?? log.earliest) ? `records before ${log.archived}` : null,
    type: log.contentType,
    "fencing token": log.fencingToken,
    "fork of": log.fork && `${log.fork.source}, up to ${log.fork.until}`,
    expires: log.expiresAt && time(log.expiresAt),
    "time to live": log.ttlS && `${exactSpan(log.ttlS * 1_000)} after its last use`,
  };
  return pairs(
    Object.fromEntries(Object.entries(facts).filter((fact): fact is [string, string] => Boolean(fact[1]))),
  );
}
