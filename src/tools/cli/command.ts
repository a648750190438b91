/**
 * A typed layer over Commander: a command declares its arguments and options once, and `run` receives their
 * parsed values with inferred types. The options and parsers that commands share are here too.
 */
import { text } from "node:stream/consumers";
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import type { Region } from "../../client/cluster-status.ts";
import { parseDuration } from "../../client/options.ts";
import type { Start } from "../../client/reading.ts";
import { shardCounts } from "../../log/slot.ts";
import { parseInstant } from "../../protocol/http/instant.ts";
import { isShardSize, NODES_MAX } from "../../protocol/platform/placement.ts";
import { fallbackRegions, regionNames } from "../../wording/settings.ts";
import { CliError } from "./failure.ts";

/** Configures an empty Commander command with its help, inputs and action. */
type Definition = (command: Command) => void;

/** An argument or an option, and how its value is found once the command line is parsed. */
export interface CommandParameter<T> {
  readonly declared: Argument | Option;
  valueIn(command: Command): T;
}

type Inputs = Readonly<Record<string, CommandParameter<unknown>>>;

/** The values of inputs, under the same keys. An input that the user has left out has no key. */
type Values<Takes extends Inputs, All = { [Key in keyof Takes]: ReturnType<Takes[Key]["valueIn"]> }> = {
  readonly [Key in keyof All as undefined extends All[Key] ? never : Key]: All[Key];
} & { readonly [Key in keyof All]?: NonNullable<All[Key]> };

/** Defines a command. Its name is its key in a `commandSet`. */
export function command<Takes extends Inputs>(spec: {
  readonly about: string;
  /** More help, below the options. */
  readonly notes?: string;
  /** What follows the command's name in the example of the help. */
  readonly example?: string;
  /** The arguments in their order, and the options. */
  readonly takes?: Takes;
  run(values: Values<Takes>): Promise<void>;
}): Definition {
  const inputs = Object.entries(spec.takes ?? {});
  return (own) => {
    for (const [, { declared }] of inputs)
      if (declared instanceof Option) own.addOption(declared);
      else own.addArgument(declared);
    if (spec.notes !== undefined) own.addHelpText("after", `\n${spec.notes}`);
    addExample(own, spec.example);
    own.description(spec.about).action(() => {
      const values = inputs.map(([key, input]) => [key, input.valueIn(own)]);
      return spec.run(Object.fromEntries(values.filter(([, value]) => value !== undefined)));
    });
  };
}

/** Defines a command with subcommands, which the help lists in this order. `fallback` is the default one. */
export function commandSet(
  about: string,
  commands: Readonly<Record<string, Definition>>,
  fallback?: string,
): Definition {
  return (parent) => {
    parent.description(about);
    for (const [name, define] of Object.entries(commands))
      define(parent.command(name, { isDefault: name === fallback }));
  };
}

export function addExample(command: Command, example = ""): void {
  const pathOf = (one: Command | null): string => (one === null ? "" : `${pathOf(one.parent)}${one.name()} `);
  command.addHelpText("after", `\nExample:\n  ${pathOf(command)}${example}`.trimEnd());
}

/** A function that parses a string, or a list of the allowed strings. */
type Parser<T> = ((text: string) => T) | readonly T[];

function setParser(input: Argument | Option, parse: Parser<unknown> | undefined): void {
  if (Array.isArray(parse)) input.choices(parse);
  if (typeof parse !== "function") return;
  const collect = (text: string, earlier: unknown): unknown => [earlier ?? [], parse(text)].flat();
  input.argParser(input.variadic ? collect : parse);
}

/** The value of an input with this syntax. `a...` gives a list. */
type Value<Syntax, T> = Syntax extends `${string}...${string}` ? readonly T[] : T;

/** An argument: `<required>` or `[optional]`. */
export function argument<Syntax extends string, const T = string>(
  syntax: Syntax,
  about: string,
  parse?: Parser<T>,
): NoInfer<
  CommandParameter<Value<Syntax, Syntax extends `<${string}` | `${string}...]` ? T : T | undefined>>
> {
  const declared = new Argument(syntax, about);
  setParser(declared, parse);
  return {
    declared,
    valueIn: (command) => command.processedArgs[command.registeredArguments.indexOf(declared)],
  };
}

/** An option: `--flag` or `--name <VALUE>`. `fallback` is its default, as a user would write it. */
export function option<
  Syntax extends string,
  const T = string,
  Fallback extends string | undefined = undefined,
>(
  syntax: Syntax,
  about: string,
  parse?: Parser<T>,
  fallback?: Fallback,
): NoInfer<
  CommandParameter<(Syntax extends `${string}>` ? Value<Syntax, T> : true) | Extract<Fallback, undefined>>
> {
  const declared = new Option(syntax, about);
  setParser(declared, parse);
  if (fallback !== undefined) declared.default(declared.parseArg?.(fallback, undefined), fallback);
  return { declared, valueIn: (command) => command.getOptionValue(declared.attributeName()) };
}

export const logArgument = argument("<log>", "the name of the log");

/** The option of a command that destroys something. */
export const yesOption = option("-y, --yes", "skip the confirmation prompt");

/** The option of a command about the nodes of one shard. */
export const shardOption = option(
  "--shard <ID>",
  "the shard to use, if the cluster has several",
  parseShardId,
);

/** The option of a command about the files of an existing project. */
export const basePathOption = option(
  "--path <PATH>",
  "where your existing Worker mounts the API",
  basePath,
  "/api/log",
);

function basePath(text: string): string {
  if (text === "/") return text;
  if (/^(\/(?!\.\.?(\/|$))[\w.~-]+)+\/?$/.test(text)) return text.replace(/\/$/, "");
  throw new InvalidArgumentError('Expected a path such as /api/log, with no segment "." or "..".');
}

export function parseShardId(text: string): string {
  if (/^(0|[0-9a-f]{0,3}[1-9a-f])$/.test(text)) return text;
  throw new InvalidArgumentError("Expected an ID such as 0, 8 or c, as shown by `timberline shards`.");
}

export function parseShardCount(text: string): (typeof shardCounts)[number] {
  const shards = shardCounts.find((count) => String(count) === text);
  if (shards !== undefined) return shards;
  throw new InvalidArgumentError(`Expected one of ${shardCounts.join(", ")}.`);
}

/** Options of every command. */
export interface GlobalOptions {
  readonly url?: string;
  readonly context?: string;
  readonly json?: true;
}

/** The global options of this run. They are set before its command begins. */
export const globalOptions: GlobalOptions = {};

/** Adds the global options. They may appear before or after the name of a command. */
export function addGlobalOptions(program: Command): void {
  program
    .option("--url <URL>", "the address of the cluster (or TIMBERLINE_URL)", address)
    .addOption(new Option("--context <NAME>", "use a cluster saved with `context add`").conflicts("url"))
    .option("--json", "print the output as JSON")
    .hook("preAction", () => void Object.assign(globalOptions, program.opts()));
}

/** Validates a URL up front. Later, a malformed one would look like an unreachable cluster. */
function address(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === "http:" || url?.protocol === "https:") return text;
  throw new InvalidArgumentError("Expected a URL that starts with http:// or https://.");
}

/** Returns a parser for whole numbers in a range. */
export function wholeNumberParser(min = 0, max: number = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= min && value <= max) return value;
    const bounds = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw new InvalidArgumentError(`Expected a whole number ${bounds}.`);
  };
}

/** Parses a duration such as `90s`, `15m`, `12h` or `7d` into milliseconds. */
export function parseDurationArgument(text: string): number {
  const ms = parseDuration(text) ?? 0;
  if (ms > 0 && Number.isSafeInteger(ms)) return ms;
  throw new InvalidArgumentError("Expected a duration such as 90s, 15m, 12h or 7d.");
}

/**
 * Parses a time into milliseconds since the epoch, as the API does. Short numbers are refused: they are
 * probably seconds or a date such as 20260131, and would silently mean a time in 1970.
 */
export function parseTimeArgument(text: string): number {
  const ms = /^\d{1,12}$/.test(text) ? null : parseInstant(text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError(
    "Expected a date and time with its offset, such as 2026-01-31T08:00Z or " +
      "2026-01-31T08:00+01:00, or ms since 1970.",
  );
}

/** Refuses an empty string, which usually comes from an unset shell variable. */
export function parseNonEmpty(text: string): string {
  if (text !== "") return text;
  throw new InvalidArgumentError("It must not be empty.");
}

/** Parses the path of a file to write. With `-`, a user means a pipe, and would get a file of that name. */
export function parseOutputPath(text: string): string {
  if (text !== "-") return parseNonEmpty(text);
  throw new InvalidArgumentError("It must name a file, and can't be the standard output.");
}

/** Parses a position in a log. */
export function parsePositionArgument(text: string): Start {
  if (text === "earliest" || text === "tail" || text === "snapshot") return text;
  if (/^-?\d+$/.test(text))
    return text.startsWith("-") ? { last: wholeNumberParser()(text.slice(1)) } : wholeNumberParser()(text);
  if (text.startsWith("time:")) return { time: parseTimeArgument(text.slice("time:".length)) };
  throw new InvalidArgumentError(
    "Expected a sequence number, earliest, tail, snapshot, -N for the last N records, or " +
      "time:2026-01-31T08:00Z.",
  );
}

export function parseRegion(text: string): Region {
  if (Object.hasOwn(regionNames, text)) return text as Region;
  throw new InvalidArgumentError(`The regions are ${Object.keys(regionNames).join(", ")}.`);
}

/** Parses the regions of a shard's nodes, written as in `TIMBERLINE_REGIONS`. */
export function parseRegionList(text: string): readonly Region[] {
  const regions = text.split(",").map((one) => parseRegion(one.trim()));
  if (isShardSize(regions.length)) return regions;
  throw new InvalidArgumentError(
    `Expected an odd number of regions, at most ${NODES_MAX}. For example: weur,eeur,enam.`,
  );
}

const noteOn = (region: string): string =>
  region in fallbackRegions ? ` (no objects there: the node starts in ${fallbackRegions[region]})` : "";

export const REGION_HELP = `Regions:\n${Object.entries(regionNames)
  .map(([region, name]) => `  ${region.padEnd(8)} ${name}${noteOn(region)}`)
  .join("\n")}`;

/**
 * Reads a secret from the standard input if `isInput`, or else from the environment. A secret in an argument
 * would be visible to other users of the machine, and would stay in the shell's history.
 */
export async function readSecret(
  variable: string | undefined,
  isInput: true | undefined,
): Promise<string | undefined> {
  if (isInput !== true) return variable || undefined;
  const secret = (await text(process.stdin)).trim();
  if (secret === "") throw new CliError("The standard input is empty, but a secret was expected.");
  return secret;
}
