/** Decides which cluster a command talks to and with which token, and stores the user's named contexts. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { isLoopback } from "../../protocol/http/origins.ts";
import { readClusterAddress, readJson, replaceJson } from "../local/data-lock.ts";
import type { GlobalOptions } from "./command.ts";
import { CliError } from "./failure.ts";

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
export function clusterAddressOf(options: GlobalOptions): ClusterAddress {
  const { context } = options;
  const { given, name } = choiceOf(options);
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

/** The address that the user has given, or else the name of a context. Neither means the local cluster. */
function choiceOf({ url, context }: GlobalOptions) {
  const given = context === undefined ? url || process.env.TIMBERLINE_URL || undefined : undefined;
  return { given, name: given === undefined ? (context ?? readContexts().current) : null };
}

/**
 * The line that names a command's cluster, or null for one on this machine. A context is always named: it
 * applies in every project, and its port may be a tunnel.
 */
export function clusterLine(options: GlobalOptions): string | null {
  const { given, name } = choiceOf(options);
  if (name !== null) return `Cluster: ${name} (${contextNamed(name).url})`;
  return given === undefined || isLoopback(given) ? null : `Cluster: ${given}`;
}

/**
 * The address of this project's `timberline dev` cluster, or the default local address if it has none. Throws
 * `CliError` if that cluster is stopped: another project's cluster may be using the port by now, and the
 * command would change the wrong logs.
 */
function localUrl(): string {
  for (const folder of new Set([process.cwd(), projectFolder()])) {
    const data = join(folder, LOCAL_DATA);
    const url = readClusterAddress(data);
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
