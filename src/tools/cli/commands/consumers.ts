import type { ConsumerState } from "../../../client/consumer.ts";
import type { Log } from "../../../client/log.ts";
import { trimmedConsumersWarning } from "../../../wording/settings.ts";
import { formatTime } from "../../../wording/text.ts";
import {
  argument,
  command,
  commandSet,
  logArgument,
  option,
  wholeNumberParser,
  yesOption,
} from "../command.ts";
import { connect } from "../connect.ts";
import { askToConfirm, formatTable, printOutput, say } from "../output.ts";

const name = argument("<consumer>", "the name of the consumer");

export const consumers = commandSet("Manage a log's consumers: named positions that workers share.", {
  ls: command({
    about: "List the consumers of a log.",
    example: "orders",
    takes: { name: logArgument },
    async run({ name }) {
      const log = connect().timberline.log(name);
      const { earliest, tail } = await log.describe();
      const consumers: (ConsumerState & { readonly left: number })[] = [];
      for await (const consumer of log.consumers())
        consumers.push({ ...consumer, left: Math.max(0, tail - consumer.position) });
      await printOutput(consumers, (shown) => {
        if (shown.length === 0) return `${name} has no consumers.`;
        const rows = shown.map((one) => [one.name, one.position, one.left, leaseText(one.lease)]);
        return formatTable(["consumer", "position", "records left", "worker"], rows);
      });
      say(trimmedConsumersWarning(consumers, earliest));
    },
  }),

  get: command({
    about: "Show a consumer's position and the worker that holds its lease.",
    example: "orders billing",
    takes: { log: logArgument, name },
    async run({ log, name }) {
      const owner = connect().timberline.log(log);
      await show(owner, await owner.consumer(name).get());
    },
  }),

  move: command({
    about: "Move a consumer to another position.",
    example: "orders billing 1000",
    takes: {
      log: logArgument,
      name,
      seq: argument("<seq>", "the next record to process, or earliest", (text) =>
        text === "earliest" ? text : wholeNumberParser()(text),
      ),
      create: option("--create", "create the consumer if it doesn't exist"),
    },
    async run({ log, name, seq, create }) {
      const owner = connect().timberline.log(log);
      // Throws `not-found` for a mistyped name.
      if (!create) await owner.consumer(name).get();
      await show(owner, await owner.consumer(name).move(seq));
    },
  }),

  rm: command({
    about: "Delete a consumer. Its workers fail, and new ones start over.",
    example: "orders billing",
    takes: { log: logArgument, name, yes: yesOption },
    async run({ log, name, yes }) {
      await askToConfirm(`This deletes the consumer ${name} of ${log} with its position, for good.`, yes);
      await connect().timberline.log(log).consumer(name).delete();
      await printOutput({ name, deleted: true }, () => `Deleted ${name}.`);
    },
  }),
});

async function show(log: Log, consumer: ConsumerState): Promise<void> {
  await printOutput(consumer, ({ name, position, lease }) => {
    const worker = lease === null ? "No worker holds its lease." : `Its worker is ${leaseText(lease)}.`;
    return `${name} continues at record ${position}. ${worker}`;
  });
  // The command has succeeded, even if its token isn't allowed to read the log.
  const described = await log.describe().catch(() => null);
  say(trimmedConsumersWarning([consumer], described?.earliest ?? 0));
}

const leaseText = (lease: ConsumerState["lease"]): string =>
  lease === null ? "" : `${lease.holder}, until ${formatTime(lease.until)}`;
