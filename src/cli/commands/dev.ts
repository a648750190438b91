import { type Command, InvalidArgumentError, Option } from "commander";
import { asksForToken } from "../../http/auth/asks-for-token.ts";
import { variableNames } from "../../local/manifest.ts";
import { localData, targetOf } from "../connect.ts";
import { name, whole } from "../options.ts";
import { answer, quoted, say } from "../output.ts";
import { makeProject } from "../project.ts";

type Vars = Readonly<Record<string, string>>;

interface DevOptions {
  readonly port?: number;
  readonly data: string;
  readonly nodes?: string;
  readonly auth?: true;
  readonly var?: Vars;
}

/** `timberline dev`: a cluster on this machine. */
export function devCommand(program: Command): void {
  program
    .command("dev")
    .description("Run a cluster on this machine until it is interrupted. Its logs are kept.")
    .option(
      "--port <N>",
      "port on 127.0.0.1; 0: any free one (default: 8787, or a free one if that is in use)",
      whole(0, 65_535),
    )
    .option("--data <DIR>", "the directory of the cluster's state", name, localData)
    .addOption(
      new Option("--nodes <N>", "how many nodes, at the first start (default: 3)").choices(["3", "5"]),
    )
    .option("--auth", "ask for a token, as in production; the first start makes one that may do everything")
    .option(
      "--var <NAME=VALUE>",
      "set a variable of the Worker; without =VALUE, the value comes from the environment. May be given several times",
      variable,
    )
    .action(async (options: DevOptions, command: Command) => {
      refuseBadAuthorization(options, command);
      // Loaded on demand: only this command needs this code, which requires a newer Node.
      const { serve } = await import("../../local/serve.ts");
      await serve({
        port: options.port ?? null,
        data: options.data,
        nodes: options.nodes === undefined ? null : Number(options.nodes),
        makesToken: options.auth === true,
        vars: options.var ?? {},
        isTarget,
      });
    });
}

function isTarget(url: string): boolean {
  try {
    return targetOf({}).url === url;
  } catch {
    // Commands speak to another cluster of this project, and that cluster is stopped.
    return false;
  }
}

function refuseBadAuthorization({ auth, var: vars = {} }: DevOptions, command: Command): void {
  if (auth === true && vars.ADMIN_TOKEN !== undefined)
    command.error("--auth creates an ADMIN_TOKEN: use only one of the two");
  if (asksForToken(vars) && !vars.ADMIN_TOKEN && auth !== true)
    command.error("Add --auth: creating the cluster needs an admin token");
  if (process.env.ADMIN_TOKEN && vars.ADMIN_TOKEN === undefined && auth !== true)
    say("ADMIN_TOKEN of the environment is not used. Add --auth to ask for a token.");
}

function variable(text: string, others: Vars = {}): Vars {
  const [, name = "", given] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  if (!variableNames.includes(name))
    throw new InvalidArgumentError(`NAME is one of ${variableNames.join(", ")}.`);
  if (given !== undefined && /^(ADMIN_TOKEN|JWT_SECRET)/.test(name))
    throw new InvalidArgumentError(
      `Other users of this machine can see it. Set ${name} in the environment, and give only --var ${name}.`,
    );
  const value = given ?? process.env[name];
  if (value === undefined) throw new InvalidArgumentError(`The environment has no ${name}.`);
  return { ...others, [name]: value };
}

/** `timberline init`: a project that deploys. */
export function initCommand(program: Command): void {
  program
    .command("init")
    .description("Make a project that runs a cluster here, and deploys it to your Cloudflare account.")
    .argument("[dir]", "its directory, which is made if it does not exist", ".")
    .action(async (directory: string, _options: object, command: Command) => {
      makeProject(directory);
      await answer(command, { directory }, nextSteps);
    });
}

function nextSteps({ directory }: { readonly directory: string }): string {
  const enter = directory === "." ? "" : `  cd ${quoted(directory)}\n`;
  return `Made a project in ${directory}. Start a cluster on this machine:

${enter}  npm install
  npm start

Then, in another terminal, append a record and follow the log:

${enter}  echo 'first light' | npx timberline append hello
  npx timberline tail hello -f

http://127.0.0.1:8787 in a browser shows the log and the nodes.
README.md says how to deploy it.`;
}
