import type { Command } from "commander";
import type { Region } from "../../client/cluster-status.ts";
import { time } from "../../wording/text.ts";
import {
  type Context,
  type Contexts,
  connect,
  contextNamed,
  readContexts,
  writeContexts,
} from "../connect.ts";
import { type GlobalOptions, secretFrom } from "../options.ts";
import { answer, confirmByName, regionHelp, regions, say, table, warnOfRegions } from "../output.ts";

/** `timberline clusters`: several clusters in one deployment. */
export function clustersCommand(program: Command): void {
  const clusters = program
    .command("clusters")
    .description("List, create and delete the clusters of a deployment. Each has its own nodes and logs.");
  clusters
    .command("ls")
    .description("List clusters.")
    .option("--deleted", "only deleted ones that can still be taken back")
    .action(list);
  clusters
    .command("create")
    .description("Create a cluster. Then use it with --cluster.")
    .argument("<name>", "the name of the new cluster: a-z, 0-9 and -, at most 63 characters")
    .argument("[regions...]", "where its 1, 3, 5 or 7 nodes live; by default the regions of main", regions)
    .addHelpText("after", regionHelp)
    .action(create);
  clusters
    .command("rm")
    .alias("delete")
    .description("Delete a cluster with all its logs. It can be taken back for a week, by default.")
    .argument("<name>", "the name of the cluster")
    .option("--confirm <NAME>", "the cluster's name, instead of typing it")
    .action(remove);
  clusters
    .command("undelete")
    .description("Take a deleted cluster back, with all that it had.")
    .argument("<name>", "the name of the cluster")
    .action(undelete);
}

async function list({ deleted = false }: { readonly deleted?: boolean }, command: Command): Promise<void> {
  const clusters = await connect(command).timberline.clusters({ deleted });
  const rows = clusters.map(({ name, regions: places, erasedAt }) => [
    name,
    places.join(" "),
    ...(erasedAt === undefined ? [] : [time(erasedAt)]),
  ]);
  const headings = ["name", "regions at first", ...(deleted ? ["erased at"] : [])];
  await answer(command, clusters, () => table(headings, rows));
}

async function remove(
  name: string,
  { confirm }: { readonly confirm?: string },
  command: Command,
): Promise<void> {
  const { timberline } = connect(command);
  if (name !== "main") {
    say(`This deletes the cluster ${name} with all its logs. Backups stay.`);
    await confirmByName(name, confirm);
  }
  const deleted = await timberline.cluster(name).delete({ confirm: name });
  const { erasedAt = 0 } = deleted;
  const text = `${name} is deleted. Until ${time(erasedAt)}, \`timberline clusters undelete ${name}\` takes it back.`;
  await answer(command, deleted, () => text);
}

async function undelete(name: string, _: object, command: Command): Promise<void> {
  const cluster = await connect(command).timberline.cluster(name).undelete();
  await answer(command, cluster, () => `${name} serves again.`);
}

async function create(
  name: string,
  places: readonly Region[] | undefined,
  _: object,
  command: Command,
): Promise<void> {
  const options = places === undefined || places.length === 0 ? {} : { regions: places };
  const cluster = await connect(command).timberline.cluster(name).create(options);
  warnOfRegions(cluster.regions);
  await answer(
    command,
    cluster,
    () => `${name} runs in ${cluster.regions.join(", ")}. Use it with --cluster ${name}.`,
  );
}

/** `timberline context`: clusters that a user comes back to. */
export function contextCommand(program: Command): void {
  const context = program.command("context").description("Save clusters under names, and choose among them.");
  context
    .command("add")
    .description("Save the cluster of --url (and --cluster), and use it from now on.")
    .argument("<name>", "a name of your choice")
    .option("--token-stdin", "read its token from the standard input; without this it is TIMBERLINE_TOKEN")
    .action(add);
  context
    .command("use")
    .description("Use this cluster when no other is named.")
    .argument("<name>", "one of `context ls`")
    .action(async (name: string, _: object, command: Command) => {
      contextNamed(name);
      await keep({ ...readContexts(), current: name }, command);
    });
  context
    .command("ls")
    .description("List the contexts.")
    .action((_: object, command: Command) => listContexts(readContexts(), command));
  context
    .command("rm")
    .description("Forget a cluster and its token. Nothing happens to the cluster.")
    .argument("<name>", "one of `context ls`")
    .action(async (name: string, _: object, command: Command) => {
      contextNamed(name);
      const { current, contexts } = readContexts();
      const { [name]: _forgotten, ...others } = contexts;
      await keep({ current: current === name ? null : current, contexts: others }, command);
    });
}

async function add(name: string, options: { readonly tokenStdin?: true }, command: Command): Promise<void> {
  const { url, cluster } = command.optsWithGlobals<GlobalOptions>();
  if (url === undefined) command.error("error: --url is missing: the address of the cluster");
  const token = await secretFrom(process.env.TIMBERLINE_TOKEN, options.tokenStdin);
  const context: Context = {
    url,
    ...(cluster === undefined ? {} : { cluster }),
    ...(token === undefined ? {} : { token }),
  };
  await keep({ current: name, contexts: { ...readContexts().contexts, [name]: context } }, command);
}

async function keep(contexts: Contexts, command: Command): Promise<void> {
  writeContexts(contexts);
  await listContexts(contexts, command);
}

/** Lists the contexts, without their tokens. */
async function listContexts({ current, contexts }: Contexts, command: Command): Promise<void> {
  const listed = Object.entries(contexts).map(([name, { url, cluster = "main", token }]) => ({
    ...{ name, url, cluster },
    hasToken: token !== undefined,
    isCurrent: name === current,
  }));
  await answer(command, listed, () => {
    if (listed.length === 0) return "There are none. `timberline context add NAME --url URL` notes one.";
    const rows = listed.map(({ name, url, cluster, hasToken, isCurrent }) => [
      isCurrent ? "*" : "",
      ...[name, url, cluster, hasToken ? "yes" : "no"],
    ]);
    return table(["", "name", "url", "cluster", "token"], rows);
  });
}
