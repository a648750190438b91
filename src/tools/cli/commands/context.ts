import { argument, command, commandSet, globalOptions, option, secretFrom } from "../command.ts";
import { type Contexts, contextNamed, readContexts, writeContexts } from "../connect.ts";
import { misuse } from "../failure.ts";
import { printOutput, table } from "../output.ts";

const saved = argument("<name>", "one of `context ls`");

export const context = commandSet("Save clusters under names, and choose among them.", {
  add: command({
    about: "Save the cluster of --url, and use it from now on.",
    example: "prod --url https://log.example --token-stdin < token.txt",
    takes: {
      name: argument("<name>", "a name of your choice"),
      stdin: option("--token-stdin", "read its token from the standard input, not from TIMBERLINE_TOKEN"),
    },
    async run({ name, stdin }) {
      const { url } = globalOptions;
      if (url === undefined) throw misuse("--url is missing: the address of the cluster.");
      const token = await secretFrom(process.env.TIMBERLINE_TOKEN, stdin);
      await save({
        current: name,
        contexts: { ...readContexts().contexts, [name]: { url, token } },
      });
    },
  }),

  use: command({
    about: "Use this cluster when no other is named.",
    example: "prod",
    takes: { name: saved },
    async run({ name }) {
      contextNamed(name);
      await save({ ...readContexts(), current: name });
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
    if (listed.length === 0) return "There are none. `timberline context add NAME --url URL` saves one.";
    const rows = listed.map(({ name, url, hasToken, isCurrent }) => [
      isCurrent ? "*" : "",
      name,
      url,
      hasToken ? "yes" : "no",
    ]);
    return table(["", "name", "url", "token"], rows);
  });
}
