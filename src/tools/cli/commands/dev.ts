import { InvalidArgumentError } from "commander";
import { requiresToken } from "../../../protocol/auth/asks-for-token.ts";
import { isLocalVariable, variableNames } from "../../local/variables.ts";
import { clusterAddressOf, LOCAL_DATA, projectFolder } from "../address.ts";
import { command, option, parseNonEmpty, parseShardCount, wholeNumberParser } from "../command.ts";
import { CliError, usageError } from "../failure.ts";
import { say } from "../output.ts";
import { ownDevCommand } from "../project.ts";

type Vars = Readonly<Record<string, string>>;

export const dev = command({
  about: "Run a local cluster. Its logs are kept between runs.",
  example: "--port 8788 --auth",
  takes: {
    port: option(
      "--port <N>",
      "the port on 127.0.0.1, or 0 for any free port (default: 8787, or a free port if that is in use)",
      wholeNumberParser(0, 65_535),
    ),
    data: option("--data <DIR>", "where to store the cluster's data", parseNonEmpty, LOCAL_DATA),
    worker: option("--worker <FILE>", "run your own Worker, with its routes and handlers", parseNonEmpty),
    path: option("--path <PATH>", "where that Worker mounts the API (default: /)", parseNonEmpty),
    nodes: option("--nodes <N>", "the number of nodes in a new cluster (default: 3)", ["1", "3", "5"]),
    shards: option(
      "--shards <N>",
      "the number of shards in a new cluster: 1, 2, 4, 8 or 16 (default: 1)",
      parseShardCount,
    ),
    distant: option(
      "--distant",
      "simulate the latency between regions, use production timeouts, and allow simulated region hangs",
    ),
    auth: option("--auth", "require a token, as in production; the first run generates an admin token"),
    vars: option(
      "--var <NAME=VALUE>",
      "set a Worker variable; omit =VALUE to read it from the environment (repeatable)",
      variable,
    ),
  },
  async run({ port = null, data, worker, path, nodes, shards, distant, auth = false, vars: given = {} }) {
    const own = data === LOCAL_DATA ? ownDevCommand(projectFolder()) : null;
    if (own !== null)
      throw new CliError(
        `This project's Worker contains its cluster: start it with \`${own}\`. ` +
          "For a second cluster, with other logs and without your routes, add --data with a new directory.",
      );
    const vars: Vars = {
      ...given,
      ...(shards && { TIMBERLINE_SHARDS: String(shards) }),
      ...(distant && { TIMBERLINE_DISTANT: "on" }),
    };
    if (auth && vars.TIMBERLINE_ADMIN_TOKEN !== undefined)
      throw usageError("--auth creates a TIMBERLINE_ADMIN_TOKEN: use only one of the two.");
    if (!auth && requiresToken(vars) && !vars.TIMBERLINE_ADMIN_TOKEN)
      throw usageError("Add --auth: creating the cluster needs an admin token.");
    if (!auth && process.env.TIMBERLINE_ADMIN_TOKEN && vars.TIMBERLINE_ADMIN_TOKEN === undefined)
      say("Ignoring TIMBERLINE_ADMIN_TOKEN from the environment. Add --auth to require a token.");
    // Loaded on demand: only this command needs this code, which requires a newer Node.
    const { serveLocally } = await import("../../local/serve.ts");
    await serveLocally({
      worker: { entryPoint: worker, path },
      port,
      data,
      nodes: nodes ? Number(nodes) : null,
      generatesToken: auth,
      vars,
      isTarget,
    });
  },
});

function isTarget(url: string): boolean {
  try {
    return clusterAddressOf({}).url === url;
  } catch {
    // The CLI defaults to another cluster of this project, which is not running.
    return false;
  }
}

/** Parses one `--var`. Commander passes the variables that were parsed before it as `others`. */
function variable(text: string, others: Vars = {}): Vars {
  const [, name = "", given] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  if (!isLocalVariable(name))
    throw new InvalidArgumentError(`NAME must be one of ${variableNames.join(", ")}.`);
  if (given !== undefined && /^(TIMBERLINE_ADMIN_TOKEN|TIMBERLINE_JWT_SECRET)/.test(name))
    // Commander would print the secret with an `InvalidArgumentError`.
    throw usageError(
      "Other users of this machine can see arguments. " +
        `Set ${name} in the environment, and pass only --var ${name}.`,
    );
  const value = given ?? process.env[name];
  if (value === undefined) throw new InvalidArgumentError(`The environment has no ${name}.`);
  // Validate the count now: it is saved in the data directory, where a bad value would stick.
  if (name === "TIMBERLINE_SHARDS") parseShardCount(value);
  return { ...others, [name]: value };
}
