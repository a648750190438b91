import { InvalidArgumentError } from "commander";
import { asksForToken } from "../../../protocol/auth/asks-for-token.ts";
import { isLocalVariable, variableNames } from "../../local/variables.ts";
import { command, name, option, shardCount, whole } from "../command.ts";
import { clusterAddressOf, LOCAL_DATA, projectFolder } from "../connect.ts";
import { CliError, misuse } from "../failure.ts";
import { say } from "../output.ts";
import { ownDevCommand } from "../project.ts";

type Vars = Readonly<Record<string, string>>;

export const dev = command({
  about: "Run a cluster on this machine until it is interrupted. Its logs are kept.",
  example: "--port 8788 --auth",
  takes: {
    port: option(
      "--port <N>",
      "port on 127.0.0.1; 0: any free one (default: 8787, or a free one if that is in use)",
      whole(0, 65_535),
    ),
    data: option("--data <DIR>", "the directory of the cluster's state", name, LOCAL_DATA),
    worker: option("--worker <FILE>", "run your own Worker, with its routes and handlers", name),
    path: option("--path <PATH>", "where that Worker mounts the API (default: /)", name),
    nodes: option("--nodes <N>", "how many nodes, at the first start (default: 3)", ["1", "3", "5"]),
    shards: option(
      "--shards <N>",
      "how many shards share the logs, at the first start: 1, 2, 4, 8 or 16 (default: 1)",
      shardCount,
    ),
    distant: option(
      "--distant",
      "put the nodes as far apart as their regions, with the timing of production; a region can then hang",
    ),
    auth: option(
      "--auth",
      "ask for a token, as in production; the first start makes one that may do everything",
    ),
    vars: option(
      "--var <NAME=VALUE>",
      "set a variable of the Worker; without =VALUE, the value comes from the environment. May be given several times",
      variable,
    ),
  },
  async run({ port = null, data, worker, path, nodes, shards, distant, auth = false, vars: given = {} }) {
    const own = data === LOCAL_DATA ? ownDevCommand(projectFolder()) : null;
    if (own !== null)
      throw new CliError(
        `This project's Worker contains its cluster: start it with \`${own}\`. For a second cluster, with other logs and without your routes, add --data with a new directory.`,
      );
    const vars: Vars = {
      ...given,
      ...(shards && { TIMBERLINE_SHARDS: String(shards) }),
      ...(distant && { TIMBERLINE_DISTANT: "on" }),
    };
    if (auth && vars.TIMBERLINE_ADMIN_TOKEN !== undefined)
      throw misuse("--auth creates a TIMBERLINE_ADMIN_TOKEN: use only one of the two.");
    if (!auth && asksForToken(vars) && !vars.TIMBERLINE_ADMIN_TOKEN)
      throw misuse("Add --auth: creating the cluster needs an admin token.");
    if (!auth && process.env.TIMBERLINE_ADMIN_TOKEN && vars.TIMBERLINE_ADMIN_TOKEN === undefined)
      say("TIMBERLINE_ADMIN_TOKEN of the environment is not used. Add --auth to ask for a token.");
    // Loaded on demand: only this command needs this code, which requires a newer Node.
    const { serveLocally } = await import("../../local/serve.ts");
    await serveLocally({
      worker: { entryPoint: worker, path },
      port,
      data,
      nodes: nodes ? Number(nodes) : null,
      makesToken: auth,
      vars,
      isTarget,
    });
  },
});

function isTarget(url: string): boolean {
  try {
    return clusterAddressOf({}).url === url;
  } catch {
    // Commands speak to another cluster of this project, and that cluster is stopped.
    return false;
  }
}

/** Reads one variable. Commander passes the `others` of earlier options. */
function variable(text: string, others: Vars = {}): Vars {
  const [, name = "", given] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  if (!isLocalVariable(name)) throw new InvalidArgumentError(`NAME is one of ${variableNames.join(", ")}.`);
  if (given !== undefined && /^(TIMBERLINE_ADMIN_TOKEN|TIMBERLINE_JWT_SECRET)/.test(name))
    // Commander would print the secret with an `InvalidArgumentError`.
    throw misuse(
      `Other users of this machine can see it. Set ${name} in the environment, and give only --var ${name}.`,
    );
  const value = given ?? process.env[name];
  if (value === undefined) throw new InvalidArgumentError(`The environment has no ${name}.`);
  // The data directory keeps this number, so a wrong one must not get there.
  if (name === "TIMBERLINE_SHARDS") shardCount(value);
  return { ...others, [name]: value };
}
