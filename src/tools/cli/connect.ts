/** Decides which cluster a command talks to and with which token, and stores the user's named contexts. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import type { ClusterStatus } from "../../client/cluster-status.ts";
import { Connection } from "../../client/connection.ts";
import { isProblem, type Problem } from "../../client/errors.ts";
import type { Attempt } from "../../client/options.ts";
import { Timberline } from "../../client/timberline.ts";
import { healthOf } from "../../wording/health.ts";
import { lacksMajority } from "../../wording/members.ts";
import { addressIn, readJson, replaceJson } from "../local/data-lock.ts";
import { type GlobalOptions, globalOptions } from "./command.ts";
import { CliError, sentenceOf } from "./failure.ts";
import { say } from "./output.ts";

/** The connections of a command to its cluster. */
export interface Client {
  readonly target: ClusterAddress;
  readonly timberline: Timberline;
  /** A raw connection, for commands that must pass records through without parsing them. */
  readonly connection: Connection;
}

/** Creates a client for the selected cluster, without sending a request. */
export function connect(given: GlobalOptions = globalOptions): Client {
  const target = clusterAddressOf(given);
  const options = { ...target, onAttempt: reportRetries(target) };
  return { target, timberline: new Timberline(options), connection: new Connection(options) };
}

/** Fetches the status without retries or messages. Returns null on any failure. */
export function tryStatus(target: ClusterAddress): Promise<ClusterStatus | null> {
  const cluster = new Timberline({ ...target, retryForMs: 0 }).cluster();
  return cluster.status().catch(() => null);
}

/** Temporary problems, after which the client tries again. */
const transientProblems: readonly Problem["kind"][] = [
  "unreachable",
  "unexpected-answer",
  "no-leader",
  "unavailable",
  "outcome-unknown",
  "too-many-requests",
];

/**
 * Tells the user, once per outage, that the command is retrying. It waits for the second attempt before
 * saying so, because the client doesn't always retry a write whose outcome is unknown. The exception is a
 * lost majority, which is reported after the first attempt.
 */
function reportRetries(target: ClusterAddress): (attempt: Attempt) => void {
  let isReported = false;
  let before: unknown;
  let limited = 0;
  const explain = async (): Promise<void> => {
    const status = await tryStatus(target);
    const isOver = before === undefined;
    if (status === null || isOver || isReported || !lacksMajority(status)) return;
    say(`${healthOf(status).text} Trying again.`);
    isReported = true;
  };
  return ({ error, attempt }) => {
    const repeated = attempt === 1 ? undefined : before;
    // An account limit ends most commands. Seeing it twice means that a live reader or a consumer is
    // retrying.
    limited = isProblem(error, "account-limit") ? limited + 1 : 0;
    if (limited === 2) say(`${sentenceOf(error)} Trying again.`);
    before = error;
    if (attempt === 1 && isProblem(error, "no-leader")) void explain();
    if (attempt === 1) return;
    const isTransient = isProblem(error, ...transientProblems);
    if (isTransient && !isReported && isProblem(repeated, ...transientProblems))
      say(`${repeated.problem.detail} Trying again.`);
    isReported = isTransient;
  };
}

/** Where `timberline dev` keeps its cluster, below the folder in which it is started. */
export const LOCAL_DATA = ".timberline";

/** The cluster that a command talks to. */
export interface ClusterAddress {
  readonly url: string;
  readonly token: string | undefined;
}

/**
 * The target of a command. For the address and the token, options come first, then the environment, then the
 * current context.
 */
export function clusterAddressOf({ url, context }: GlobalOptions): ClusterAddress {
  const given = context === undefined ? url || process.env.TIMBERLINE_URL || undefined : undefined;
  const name = given === undefined ? (context ?? readContexts().current) : null;
  const chosen = name === null ? undefined : contextNamed(name);
  const fromEnvironment = process.env.TIMBERLINE_TOKEN || undefined;
  return {
    // A getter, because `localUrl` throws for a stopped cluster, and not every command needs the address.
    get url() {
      return given ?? chosen?.url ?? localUrl();
    },
    // A context's token is sent only to that context's address.
    token: context === undefined ? (fromEnvironment ?? chosen?.token) : (chosen?.token ?? fromEnvironment),
  };
}

/**
 * The address of this project's `timberline dev` cluster, or the default local address if it has none. Throws
 * `CliError` if that cluster is stopped: another project's cluster may be using the port by now, and the
 * command would change the wrong logs.
 */
function localUrl(): string {
  for (const folder of new Set([process.cwd(), projectFolder()])) {
    const data = join(folder, LOCAL_DATA);
    const url = addressIn(data);
    if (typeof url === "string") return url;
    if (url === null)
      throw new CliError(
        `The cluster in ${data} is not running. \`timberline dev\` starts it. ` +
          "To use another cluster, pass its --url.",
      );
  }
  if (runsUnderCfAndVite(projectFolder()))
    throw new CliError(
      "This project runs on Vite's port. Start it with `cf dev`, and pass the address of its API, such as " +
        "--url http://localhost:5173/api/log. Set TIMBERLINE_TOKEN to your local TIMBERLINE_ADMIN_TOKEN. " +
        "`timberline context add` saves both.",
    );
  return "http://127.0.0.1:8787";
}

/** Vite picks its own port, so a cluster at the default address would belong to another project. */
function runsUnderCfAndVite(folder: string): boolean {
  const mentions = (file: string, text: string): boolean =>
    existsSync(join(folder, file)) && readFileSync(join(folder, file), "utf8").includes(text);
  return (
    mentions("cloudflare.config.ts", "TimberlineNode") && mentions("package.json", "@cloudflare/vite-plugin")
  );
}

/** The nearest folder with a package.json, or else the working directory. */
export function projectFolder(): string {
  let folder = process.cwd();
  while (!existsSync(join(folder, "package.json")))
    if (dirname(folder) === folder) return process.cwd();
    else folder = dirname(folder);
  return folder;
}

/** The targets that the user has saved under names. */
export interface Contexts {
  /** The default context, if there is one. */
  readonly current: string | null;
  readonly contexts: Readonly<Record<string, ClusterAddress>>;
}

/** The file of the contexts, in the usual folder for settings. */
function contextsFile(): string {
  const settings = process.env.XDG_CONFIG_HOME || join(homedir(), ".config");
  return join(settings, "timberline", "config.json");
}

export function readContexts(): Contexts {
  return readJson<Contexts>(contextsFile()) ?? { current: null, contexts: {} };
}

/** Saves the contexts. Only the owner can read the file, because it may contain tokens. */
export function writeContexts(contexts: Contexts): void {
  const file = contextsFile();
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  replaceJson(file, contexts, 0o600);
}

/** A context by its name. Throws `CliError` if there is none. */
export function contextNamed(name: string): ClusterAddress {
  const { contexts } = readContexts();
  const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (context !== undefined) return context;
  const names = Object.keys(contexts);
  const others =
    names.length === 0 ? "`timberline context add` creates one." : `There are ${names.join(", ")}.`;
  throw new CliError(`There is no context ${name}. ${others}`);
}
