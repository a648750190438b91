/**
 * Deploys and removes the trial Worker with Wrangler. This runs in the user's real account, so it must never
 * touch another Worker, and must remove its own even after a failure.
 */
import { exec } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { randomId } from "../../../client/appending.ts";
import { backoffMs, pause, unlessAborted } from "../../../client/pause.ts";
import { COMPATIBILITY_DATE, howToInstall, manifest } from "../../local/manifest.ts";
import { bearerHeaders } from "../../local/requests.ts";
import { trialObjects } from "../../rehearsal/protocol.ts";
import type { BilledWork } from "../cost.ts";
import { CliError, describeError } from "../failure.ts";
import { say } from "../output.ts";
import { CloudflareApi } from "./account.ts";
import { type Deployment, findTool, runExecutable, type Secrets, type TrialWorker } from "./trial.ts";

const WRANGLER_TIMEOUT_MS = 300_000;
const REMOVAL_ATTEMPTS = 3;

const LOGIN_ADVICE =
  "Run `npx wrangler login`, or set CLOUDFLARE_API_TOKEN. A rehearsal can't use the login of `cf`. ";

/** The variables that would make wrangler deploy under another name. */
const renaming = /^(WRANGLER_CI_|CLOUDFLARE_ENV$)/i;

/** What `wrangler whoami --json` prints. */
interface Login {
  readonly accounts: readonly { readonly id: string; readonly name: string }[];
  readonly email?: string;
}

/** The trial Worker in a Cloudflare account. Its name is random, so that it can't overwrite a real Worker. */
export class CloudflareDeployment implements Deployment {
  readonly title = "At Cloudflare";
  readonly name = `timberline-rehearsal-${randomId()}`;
  readonly #removal = `npx wrangler delete --name ${this.name}`;
  readonly #directory: string;
  readonly #outputFile: string;
  readonly #secrets: Secrets;
  #tool = findTool("wrangler");
  #accountId = "";
  #mayExist = false;

  constructor(directory: string, secrets: Secrets) {
    this.#directory = directory;
    this.#outputFile = join(directory, "output.ndjson");
    this.#secrets = secrets;
  }

  /** Finds the account, and returns its name. It changes nothing. */
  async logIn(): Promise<string> {
    await this.#write("wrangler.json", { name: this.name });
    const { accounts, email } = JSON.parse(await this.#wrangler("whoami", "--json")) as Login;
    const wanted = process.env.CLOUDFLARE_ACCOUNT_ID;
    const [account, other] = accounts.filter(({ id }) => !wanted || id === wanted);
    if (account === undefined || other !== undefined) {
      const all = accounts.map(({ id, name }) => `${id} (${name})`).join(", ");
      throw new CliError(`Set CLOUDFLARE_ACCOUNT_ID to one of your accounts: ${all}.`);
    }
    if (email) this.#secrets.keep(email);
    this.#accountId = this.#secrets.keep(account.id);
    return account.name;
  }

  async open({ script, vars, token }: TrialWorker, signal: AbortSignal): Promise<string> {
    const account = await this.#account();
    const subdomain = await account.subdomain();
    // Wrangler might register a subdomain, which would stay after the rehearsal.
    if (subdomain === null)
      throw new Error("The account has no workers.dev subdomain. Choose one in Cloudflare's dashboard.");
    this.#secrets.keep(`${subdomain}.workers.dev`);
    if (await account.hasWorker(this.name)) throw new Error(`A Worker ${this.name} exists already.`);
    await writeFile(join(this.#directory, "worker.js"), script);
    await this.#write("wrangler.json", {
      ...trialConfig,
      name: this.name,
      account_id: this.#accountId,
      vars,
    });
    await this.#write("secrets.json", { TIMBERLINE_ADMIN_TOKEN: token });
    signal.throwIfAborted();
    say(`If this program is killed, remove the Worker yourself: ${this.#removal}`);
    // Even a failed deployment may have uploaded the Worker.
    this.#mayExist = true;
    await this.update();
    const lines = (await readFile(this.#outputFile, "utf8")).trim().split("\n");
    const url = lines.map((line) => JSON.parse(line)).find(({ type }) => type === "deploy")?.targets?.[0];
    if (typeof url !== "string") throw new Error("Wrangler did not report the Worker's address.");
    return url;
  }

  async update(): Promise<void> {
    await this.#wrangler("deploy", "--name", this.name, "--secrets-file", "secrets.json");
  }

  async billed(requests: number, signal: AbortSignal): Promise<BilledWork> {
    return unlessAborted((await this.#account()).billed(this.name, requests, signal), signal);
  }

  async processorUse() {
    return (await this.#account()).processorUse(this.name);
  }

  async close(): Promise<void> {
    for (let attempt = 1; this.#mayExist; attempt += 1) {
      try {
        // Without `--force` wrangler asks for confirmation. The objects and their storage are deleted with
        // the Worker.
        await this.#wrangler("delete", "--name", this.name, "--force");
        this.#mayExist = false;
      } catch (error) {
        this.#mayExist = await this.#account()
          .then((account) => account.hasWorker(this.name))
          .catch(() => true);
        if (this.#mayExist && attempt === REMOVAL_ATTEMPTS)
          throw new Error(
            `The Worker may still exist. Remove it: \`${this.#removal}\`. ${describeError(error)}`,
          );
        await pause(backoffMs(attempt + 2));
      }
    }
  }

  /** The account with a fresh token. The token of a login expires, so each use asks wrangler again. */
  async #account(): Promise<CloudflareApi> {
    const printed = await this.#wrangler("auth", "token", "--json");
    const { token, key, email } = credentialsIn(printed);
    const secret = this.#secrets.keep(token ?? key);
    const headers = token ? bearerHeaders(secret) : { "X-Auth-Key": secret, "X-Auth-Email": email };
    return new CloudflareApi(this.#accountId, headers);
  }

  /**
   * Runs Wrangler in a temporary directory, where it can't pick up the configuration of the user's own
   * Worker. It is detached so that Ctrl-C doesn't reach it: an interrupted upload could complete after the
   * removal, and leave the Worker behind.
   */
  async #wrangler(...args: readonly string[]): Promise<string> {
    this.#tool ??= await installWrangler(this.#directory);
    const env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !renaming.test(name))),
      WRANGLER_OUTPUT_FILE_PATH: this.#outputFile,
      // Wrangler logs everything it prints, including the account's token, so the log must be temporary.
      WRANGLER_LOG_PATH: join(this.#directory, "wrangler.log"),
      WRANGLER_LOG: "log",
    };
    const options = {
      cwd: this.#directory,
      env,
      detached: true,
      signal: AbortSignal.timeout(WRANGLER_TIMEOUT_MS),
    };
    const { isOk, stdout, stderr } = await runExecutable(
      this.#tool,
      [...args, "--config", "wrangler.json"],
      options,
    );
    if (isOk) return stdout;
    const advice = args[0] === "whoami" ? LOGIN_ADVICE : "";
    throw new CliError(`wrangler ${args[0]} failed. ${advice}${stderr}`.trim());
  }

  #write(name: string, json: object): Promise<void> {
    return writeFile(join(this.#directory, name), JSON.stringify(json), { mode: 0o600 });
  }
}

/**
 * Installs Wrangler for one rehearsal, and returns its package.json. A project of `cf` has none, and `cf`
 * can't take its place: it has no command that prints the token, which the bill's analytics need.
 */
async function installWrangler(cwd: string): Promise<string> {
  const wrangler = `wrangler@${manifest().devDependencies.wrangler}`;
  say(`Installing ${wrangler} in a temporary folder. A rehearsal uses Wrangler's login, not that of cf.`);
  const command = `npm install --prefix . --ignore-scripts --prefer-offline --no-audit --no-fund ${wrangler}`;
  try {
    await promisify(exec)(command, { cwd, timeout: WRANGLER_TIMEOUT_MS });
  } catch (error) {
    throw new CliError(`${describeError(error)}\nA rehearsal needs wrangler: ${howToInstall("wrangler")}`);
  }
  return join(cwd, "node_modules/wrangler/package.json");
}

/** Parses wrangler's credentials. The error of `JSON.parse` is hidden, because it would quote the token. */
function credentialsIn(printed: string): {
  readonly token?: string;
  readonly key: string;
  readonly email: string;
} {
  try {
    return JSON.parse(printed);
  } catch {
    throw new Error("`wrangler auth token --json` did not print JSON.");
  }
}

/**
 * The settings of a new project, but without the Worker's log, which would remain after the Worker is
 * removed.
 */
const trialConfig = {
  main: "worker.js",
  compatibility_date: COMPATIBILITY_DATE,
  // The last flag lets a handler fetch the Worker's own address.
  compatibility_flags: ["enable_request_signal", "no_web_socket_compression", "global_fetch_strictly_public"],
  version_metadata: { binding: "CF_VERSION_METADATA" },
  minify: true,
  workers_dev: true,
  preview_urls: false,
  observability: { enabled: false },
  durable_objects: {
    code_update_strategy: { mode: "deferred", max_delay: 30 },
    bindings: Object.entries(trialObjects).map(([name, className]) => ({ name, class_name: className })),
  },
  exports: {
    ...Object.fromEntries(
      Object.values(trialObjects).map((name) => [name, { type: "durable-object", storage: "sqlite" }]),
    ),
    TimberlineCache: { type: "worker", cache: { enabled: true } },
  },
};
