import { misplacedText } from "../../wording/settings.ts";
import { time } from "../../wording/text.ts";
import {
  argument,
  command,
  globalOptions,
  group,
  groupCount,
  option,
  region,
  regionHelp,
  secretFrom,
} from "../command.ts";
import { type Contexts, connect, contextNamed, readContexts, writeContexts } from "../connect.ts";
import { misuse } from "../failure.ts";
import { answer, confirmByName, say, table } from "../output.ts";

const name = argument("<name>", "the name of the cluster");

export const clusters = group("List, create and delete clusters. Each has its own nodes and logs.", {
  ls: command({
    about: "List clusters.",
    takes: { deleted: option("--deleted", "only deleted ones that can still be taken back") },
    async run({ deleted = false }) {
      const clusters = await connect().timberline.clusters({ deleted });
      const hasGroups = clusters.some(({ groups }) => groups !== undefined);
      const rows = clusters.map(({ name, regions, groups = 1, erasedAt }) => [
        name,
        regions.join(" "),
        ...(hasGroups ? [groups] : []),
        ...(erasedAt === undefined ? [] : [time(erasedAt)]),
      ]);
      await answer(clusters, () =>
        table(
          [
            "name",
            "regions at first",
            ...(hasGroups ? ["groups at first"] : []),
            ...(deleted ? ["erased at"] : []),
          ],
          rows,
        ),
      );
    },
  }),

  create: command({
    about: "Create a cluster. Then use it with --cluster.",
    notes: regionHelp,
    example: "eu weur eeur enam",
    takes: {
      name: argument("<name>", "the name of the new cluster: a-z, 0-9 and -, at most 63 characters"),
      regions: argument("[regions...]", "where its 1, 3, 5 or 7 nodes live; by default as in main", region),
      groups: option(
        "--groups <N>",
        "how many Raft groups share its logs: 1, 2, 4, 8 or 16. They can split later (default: 1)",
        groupCount,
      ),
    },
    async run({ name, regions, groups }) {
      const options = { ...(regions.length > 0 && { regions }), ...(groups && { groups }) };
      const made = await connect().timberline.cluster(name).create(options);
      say(misplacedText(made.regions));
      const where =
        made.regions.join(", ") + (made.groups === undefined ? "" : `, with ${made.groups} groups`);
      await answer(made, () => `${name} runs in ${where}. Use it with --cluster ${name}.`);
    },
  }),

  rm: command({
    about: "Delete a cluster with all its logs. It can be taken back for a week, by default.",
    alias: "delete",
    example: "eu",
    takes: { name, confirm: option("--confirm <NAME>", "the cluster's name, instead of typing it") },
    async run({ name, confirm }) {
      const cluster = connect().timberline.cluster(name);
      if (name !== "main") {
        say(`This deletes the cluster ${name} with all its logs. Backups stay.`);
        await confirmByName(name, confirm);
      }
      const deleted = await cluster.delete({ confirm: name });
      const text = `${name} is deleted. Until ${time(deleted.erasedAt ?? 0)}, \`timberline clusters undelete ${name}\` takes it back.`;
      await answer(deleted, () => text);
    },
  }),

  undelete: command({
    about: "Take a deleted cluster back, with all that it had.",
    example: "eu",
    takes: { name },
    run: async ({ name }) =>
      answer(await connect().timberline.cluster(name).undelete(), () => `${name} serves again.`),
  }),
});

const saved = argument("<name>", "one of `context ls`");

export const context = group("Save clusters under names, and choose among them.", {
  add: command({
    about: "Save the cluster of --url (and --cluster), and use it from now on.",
    example: "prod --url https://log.example --token-stdin < token.txt",
    takes: {
      name: argument("<name>", "a name of your choice"),
      stdin: option("--token-stdin", "read its token from the standard input, not from TIMBERLINE_TOKEN"),
    },
    async run({ name, stdin }) {
      const { url, cluster } = globalOptions;
      if (url === undefined) throw misuse("--url is missing: the address of the cluster.");
      const token = await secretFrom(process.env.TIMBERLINE_TOKEN, stdin);
      await keep({
        current: name,
        contexts: { ...readContexts().contexts, [name]: { url, cluster, token } },
      });
    },
  }),

  use: command({
    about: "Use this cluster when no other is named.",
    example: "prod",
    takes: { name: saved },
    async run({ name }) {
      contextNamed(name);
      await keep({ ...readContexts(), current: name });
    },
  }),

  ls: command({ about: "List the contexts.", run: () => listContexts(readContexts()) }),

  rm: command({
    about: "Forget a cluster and its token. Nothing happens to the cluster.",
    example: "prod",
    takes: { name: saved },
    async run({ name }) {
      contextNamed(name);
      const { current, contexts } = readContexts();
      const { [name]: _forgotten, ...others } = contexts;
      await keep({ current: current === name ? null : current, contexts: others });
    },
  }),
});

async function keep(contexts: Contexts): Promise<void> {
  writeContexts(contexts);
  await listContexts(contexts);
}

/** Lists the contexts, without their tokens. */
async function listContexts({ current, contexts }: Contexts): Promise<void> {
  const listed = Object.entries(contexts).map(([name, { url, cluster = "main", token }]) => ({
    ...{ name, url, cluster },
    hasToken: token !== undefined,
    isCurrent: name === current,
  }));
  await answer(listed, () => {
    if (listed.length === 0) return "There are none. `timberline context add NAME --url URL` notes one.";
    const rows = listed.map(({ name, url, cluster, hasToken, isCurrent }) => [
      isCurrent ? "*" : "",
      ...[name, url, cluster, hasToken ? "yes" : "no"],
    ]);
    return table(["", "name", "url", "cluster", "token"], rows);
  });
}
