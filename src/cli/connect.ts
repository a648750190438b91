import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { Command } from "commander";
import type { ClusterStatus } from "../client/cluster-status.ts";
import { Connection } from "../client/connection.ts";
import { isProblem, type Problem } from "../client/errors.ts";
import type { Attempt } from "../client/options.ts";
import { Timberline } from "../client/timberline.ts";
import { addressIn } from "../local/data-lock.ts";
import { healthOf, lacksMajority } from "../wording/health.ts";
import { Failure, sentenceOf } from "./failure.ts";
import type { GlobalOptions } from "./options.ts";
import { say } from "./output.ts";

/** What a command speaks to its cluster with. */
export interface Client {
  readonly target: Target;
  readonly timberline: Timberline;
  /** For records, whose text is to stay as it is. */
  readonly connection: Connection;
  /** For what is below `clusters/NAME`, whichever cluster it is. */
  readonly main: Connection;
}

/** The cluster that the options, the environment or the context name. No request is sent. */
export function connect(command: Command): Client {
  const target = targetOf(command.optsWithGlobals<GlobalOptions>());
  // Asks once, and says nothing itself.
  const observer = new Timberline({ ...target, retryForMs: 0 }).cluster();
  const options = { ...target, onAttempt: tellTrouble(() => observer.status()) };
  return {
    target,
    timberline: new Timberline(options),
    connection: new Connection(options),
    main: new Connection({ ...options, cluster: "main" }),
  };
}

/** Problems that pass, so that the client tries again. */
const passing: readonly Problem["kind"][] = [
  "unreachable",
  "unexpected-answer",
  "no-leader",
  "busy",
  "archive-unavailable",
  "members-silent",
  "upgrade-under-way",
  "timeout",
  "outcome-unknown",
  "too-many-requests",
  "too-many-readers",
];

/**
 * Says once that there is no answer, or no leader, until there is one again. Only the next attempt shows that there was one:
 * a write that may have happened is not always sent again. If too few nodes answer, it says so after the first attempt.
 */
function tellTrouble(look: () => Promise<ClusterStatus>): (attempt: Attempt) => void {
  let isTold = false;
  let before: unknown;
  let limited = 0;
  const explain = async (): Promise<void> => {
    const status = await look().catch(() => null);
    const isOver = before === undefined;
    if (status === null || isOver || isTold || !lacksMajority(status)) return;
    say(`${healthOf(status).text} Trying again.`);
    isTold = true;
  };
  return ({ error, attempt }) => {
    const repeated = attempt === 1 ? undefined : before;
    // A command ends at a limit of the account. Only a tail or a consumer goes on, with new requests.
    limited = isProblem(error, "account-limit") ? limited + 1 : 0;
    if (limited === 2) say(`${sentenceOf(error)} Trying again.`);
    before = error;
    if (attempt === 1 && isProblem(error, "no-leader", "timeout")) void explain();
    if (attempt === 1) return;
    const isPassing = isProblem(error, ...passing);
    if (isPassing && !isTold && isProblem(repeated, ...passing))
      say(`${repeated.problem.detail} Trying again.`);
    isTold = isPassing;
  };
}

/** Where `timberline dev` keeps its cluster, below the folder in which it is started. */
export const localData = ".timberline";

/** The cluster that a command speaks to. */
export interface Target {
  readonly url: string;
  readonly cluster: string;
  readonly token: string | undefined;
}

/** The options count before the environment, and that before the current context: for the address, and for the token. */
export function targetOf({ url, cluster, context }: GlobalOptions): Target {
  const given = context === undefined ? url || process.env.TIMBERLINE_URL || undefined : undefined;
  const chosen = given === undefined ? chosenContext(context) : undefined;
  const fromEnvironment = process.env.TIMBERLINE_TOKEN || undefined;
  return {
    // Only a request needs a cluster that runs.
    get url() {
      return given ?? chosen?.url ?? localUrl();
    },
    cluster: cluster ?? chosen?.cluster ?? "main",
    // A context's token is for its address alone.
    token: context === undefined ? (fromEnvironment ?? chosen?.token) : (chosen?.token ?? fromEnvironment),
  };
}

/**
 * The cluster that `timberline dev` runs for this project. If it does not run, another one may have its address by now, so this
 * throws `Failure`. Without such a cluster it is the usual address on this machine.
 */
function localUrl(): string {
  for (const folder of new Set([process.cwd(), projectFolder()])) {
    const data = join(folder, localData);
    const url = addressIn(data);
    if (typeof url === "string") return url;
    if (url === null)
      throw new Failure(
        `The cluster in ${data} does not run. \`timberline dev\` starts it. To speak to another one, give its --url.`,
      );
  }
  return "http://127.0.0.1:8787";
}

/** The nearest folder with a package; without one this folder. */
function projectFolder(): string {
  let folder = process.cwd();
  while (!existsSync(join(folder, "package.json")))
    if (dirname(folder) === folder) return process.cwd();
    else folder = dirname(folder);
  return folder;
}

function chosenContext(name: string | undefined): Context | undefined {
  const chosen = name ?? readContexts().current;
  return chosen === null ? undefined : contextNamed(chosen);
}

/** A cluster that a user comes back to. */
export interface Context {
  readonly url: string;
  readonly cluster?: string;
  readonly token?: string;
}

export interface Contexts {
  /** The one that counts if none is named; null: none. */
  readonly current: string | null;
  readonly contexts: Readonly<Record<string, Context>>;
}

/** Where contexts are kept, as other programs keep their settings. */
function contextsFile(): string {
  const settings = process.env.XDG_CONFIG_HOME || join(homedir(), ".config");
  return join(settings, "timberline", "config.json");
}

export function readContexts(): Contexts {
  const file = contextsFile();
  try {
    return JSON.parse(readFileSync(file, "utf8")) as Contexts;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { current: null, contexts: {} };
    throw new Failure(`${file} can't be read: ${(error as Error).message}`);
  }
}

/** Only its owner can read the file, because it may have tokens. A crash leaves the old one or the new one. */
export function writeContexts(contexts: Contexts): void {
  const file = contextsFile();
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const next = `${file}.${process.pid}`;
  writeFileSync(next, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600 });
  renameSync(next, file);
}

/** A context by its name. Throws `Failure` if there is none. */
export function contextNamed(name: string): Context {
  const { contexts } = readContexts();
  const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (context !== undefined) return context;
  const names = Object.keys(contexts);
  const others =
    names.length === 0 ? "`timberline context add` makes one." : `There are ${names.join(", ")}.`;
  throw new Failure(`There is no context ${name}. ${others}`);
}
