import { type Contexts, contextNamed, readContexts, writeContexts } from "../address.ts";
import { argument, command, commandSet, globalOptions, option, readSecret } from "../command.ts";
import { usageError } from "../failure.ts";
import { formatTable, printOutput, say, shellQuote } from "../output.ts";

const saved = argument("<name>", "a name from `context ls`");

export const context = commandSet("Save the addresses and tokens of clusters, and switch between them.", {
  add: command({
    about: "Save the cluster at --url, for use with --context.",
    example: "prod --url https://log.example --token-stdin < token.txt",
    takes: {
      name: argument("<name>", "a name of your choice"),
      stdin: option("--token-stdin", "read the token from standard input instead of TIMBERLINE_TOKEN"),
    },
    async run({ name, stdin }) {
      const { url } = globalOptions;
      if (url === undefined) throw usageError("--url is missing. Pass the address of the cluster.");
      const token = await readSecret(process.env.TIMBERLINE_TOKEN, stdin);
      const { current, contexts } = readContexts();
      await save({ current, contexts: { ...contexts, [name]: { url, token } } });
      if (name !== current) say(`To use it, add --context ${shellQuote(name)} to a command.`);
    },
  }),

  use: command({
    about: "Make a saved cluster the default, in all projects.",
    example: "prod",
    takes: { name: saved },
    async run({ name }) {
      contextNamed(name);
      await save({ ...readContexts(), current: name });
    },
  }),

  ls: command({ about: "List the contexts.", run: () => listContexts(readContexts()) }),

  rm: command({
    about: "Remove a saved address and token. The cluster itself is not affected.",
    example: "prod",
    takes: { name: saved },
    async run({ name }) {
      contextNamed(name);
      const { current, contexts } = readContexts();
      const { [name]: _forgotten, ...others } = contexts;
      await save({ current: current === name ? null : current, contexts: others });
    },
  }),
});

async function save(contexts: Contexts): Promise<void> {
  writeContexts(contexts);
  await listContexts(contexts);
}

/** Lists the contexts, without their tokens. */
async function listContexts({ current, contexts }: Contexts): Promise<void> {
  const listed = Object.entries(contexts).map(([name, { url, token }]) => ({
    name,
    url,
    hasToken: token !== undefined,
    isCurrent: name === current,
  }));
  await printOutput(listed, () => {
    if (listed.length === 0)
      return "There are no contexts. Save one with `timberline context add NAME --url URL`.";
    const rows = listed.map(({ name, url, hasToken, isCurrent }) => [
      isCurrent ? "*" : "",
      name,
      url,
      hasToken ? "yes" : "no",
    ]);
    return formatTable(["", "name", "url", "token"], rows);
  });
}
