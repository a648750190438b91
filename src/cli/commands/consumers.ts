import type { Command } from "commander";
import type { ConsumerState } from "../../client/consumer.ts";
import { trimmedText } from "../../wording/settings.ts";
import { time } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { whole } from "../options.ts";
import { addYes, answer, confirm, type Sure, say, table } from "../output.ts";

/** `timberline consumers`: the stored positions in a log. */
export function consumersCommand(program: Command): void {
  const consumers = program
    .command("consumers")
    .description("Show and move the consumers of a log: the positions that its workers share.");
  consumers
    .command("ls")
    .description("List the consumers of a log.")
    .argument("<log>", "the name of the log")
    .action(list);
  consumers
    .command("get")
    .description("Show a consumer: its position, and the worker that has it.")
    .argument("<log>", "the name of the log")
    .argument("<consumer>", "the name of the consumer")
    .action(async (log: string, name: string, _: object, command: Command) =>
      show(command, log, await connect(command).timberline.log(log).consumer(name).get()),
    );
  consumers
    .command("move")
    .description("Let the work go on at another record.")
    .argument("<log>", "the name of the log")
    .argument("<consumer>", "the name of the consumer")
    .argument("<seq>", "the next record that it gets", whole())
    .option("--create", "make the consumer if there is none")
    .action(move);
  addYes(consumers.command("rm"))
    .description("Delete a consumer. Its workers begin again at the log's first record.")
    .argument("<log>", "the name of the log")
    .argument("<consumer>", "the name of the consumer")
    .action(remove);
}

/** Lists the consumers, each with the records that are left up to the log's tail. */
async function list(name: string, _: object, command: Command): Promise<void> {
  const log = connect(command).timberline.log(name);
  const { earliest, tail } = await log.describe();
  const consumers: (ConsumerState & { readonly left: number })[] = [];
  for await (const consumer of log.consumers())
    consumers.push({ ...consumer, left: Math.max(0, tail - consumer.position) });
  await answer(command, consumers, (shown) => {
    if (shown.length === 0) return `${name} has no consumers.`;
    const rows = shown.map(({ lease, left, ...consumer }) => [
      ...[consumer.name, consumer.position, left],
      lease === null ? "" : leaseText(lease),
    ]);
    return table(["consumer", "position", "records left", "worker"], rows);
  });
  warnOfTrimmed(consumers, earliest);
}

function warnOfTrimmed(consumers: readonly ConsumerState[], earliest: number): void {
  const warning = trimmedText(consumers, earliest);
  if (warning !== null) say(warning);
}

async function move(
  log: string,
  name: string,
  seq: number,
  { create }: { readonly create?: true },
  command: Command,
): Promise<void> {
  const consumer = connect(command).timberline.log(log).consumer(name);
  // Throws `consumer-not-found` for a mistyped name.
  if (create !== true) await consumer.get();
  await show(command, log, await consumer.move(seq));
}

async function show(command: Command, log: string, consumer: ConsumerState): Promise<void> {
  await answer(command, consumer, ({ name, position, lease }) => {
    const worker = lease === null ? "No worker has it." : `Its worker is ${leaseText(lease)}.`;
    return `${name} goes on at record ${position}. ${worker}`;
  });
  // The command has succeeded, even if its token may not read the log.
  const described = await connect(command)
    .timberline.log(log)
    .describe()
    .catch(() => null);
  warnOfTrimmed([consumer], described?.earliest ?? 0);
}

async function remove(log: string, name: string, sure: Sure, command: Command): Promise<void> {
  await confirm(`This deletes the consumer ${name} of ${log} with its position, for good.`, sure);
  await connect(command).timberline.log(log).consumer(name).delete();
  await answer(command, { name, deleted: true }, () => `Deleted ${name}.`);
}

function leaseText({ holder, until }: NonNullable<ConsumerState["lease"]>): string {
  return `${holder}, until ${time(until)}`;
}
