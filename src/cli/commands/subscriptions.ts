import type { Command } from "commander";
import { isProblem } from "../../client/errors.ts";
import type {
  SubscriptionListed,
  SubscriptionSettings,
  SubscriptionState,
} from "../../client/subscription.ts";
import { exactSpan } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { duration } from "../options.ts";
import { addYes, answer, confirm, pairs, type Sure, table } from "../output.ts";

interface CreateOptions {
  readonly pattern?: string;
  readonly log?: readonly string[];
  readonly fromBeginning?: true;
  readonly webhook?: string;
  readonly wakeLog?: string;
  readonly lease?: number;
  readonly description?: string;
}

/** `timberline subscriptions`: what wakes workers when logs have new records. */
export function subscriptionsCommand(program: Command): void {
  const subscriptions = program
    .command("subscriptions")
    .description("Wake a webhook, or workers, when logs have new records.");
  subscriptions
    .command("ls")
    .description("List the subscriptions that your token may read.")
    .action(async (_: object, command: Command) =>
      answer(command, await connect(command).timberline.subscriptions(), listText),
    );
  subscriptions
    .command("get")
    .description("Show a subscription: whom it wakes, and how far each log is done.")
    .argument("<id>", "the id of the subscription")
    .action(async (id: string, _: object, command: Command) =>
      answer(command, await connect(command).timberline.subscription(id).get(), stateText),
    );
  subscriptions
    .command("create")
    .description("Create a subscription. It wakes for records that are appended from now on.")
    .argument("<id>", "the id of the subscription")
    .option("--pattern <PATTERN>", "logs by their names: `*` is one part between slashes, `**` any number")
    .option("--log <LOG...>", "logs by name")
    .option("--from-beginning", "also for records that are there already")
    .option("--webhook <URL>", "call this address")
    .option("--wake-log <LOG>", "or: write to this log, which workers follow")
    .option(
      "--lease <TIME>",
      "how long a worker may take before others get the work (default: 30s)",
      duration,
    )
    .option("--description <TEXT>", "a note for people")
    .action(create);
  addYes(subscriptions.command("rm"))
    .description("Delete a subscription. The logs stay as they are.")
    .argument("<id>", "the id of the subscription")
    .action(remove);
}

async function create(id: string, options: CreateOptions, command: Command): Promise<void> {
  const { log: logs, fromBeginning, webhook, wakeLog, ...settings } = options;
  if (settings.pattern === undefined && logs === undefined)
    command.error("error: Name its logs with --pattern or --log.");
  if ((webhook === undefined) === (wakeLog === undefined))
    command.error("error: Say whom it wakes: either --webhook or --wake-log.");
  const woken = webhook === undefined ? { wakeLog: wakeLog ?? "" } : { webhook };
  const wanted: SubscriptionSettings = {
    ...settings,
    ...(logs === undefined ? {} : { logs }),
    ...(fromBeginning ? { from: {} } : {}),
    ...woken,
  };
  await answer(command, await connect(command).timberline.subscription(id).create(wanted), stateText);
}

async function remove(id: string, sure: Sure, command: Command): Promise<void> {
  await confirm(`This deletes the subscription ${id}, and how far its workers were.`, sure);
  const subscription = connect(command).timberline.subscription(id);
  // Deleting succeeds even for a mistyped id, so read first. But a token may allow deleting without allowing reading.
  await subscription.get().catch((error: unknown) => {
    if (!isProblem(error, "forbidden")) throw error;
  });
  await subscription.delete();
  await answer(command, { id, deleted: true }, () => `Deleted ${id}.`);
}

function listText(subscriptions: readonly SubscriptionListed[]): string {
  if (subscriptions.length === 0) return "There are no subscriptions.";
  const rows = subscriptions.map((one) => [one.id, one.pattern ?? "", wokenBy(one), one.status]);
  return table(["subscription", "pattern", "wakes", "state"], rows);
}

function wokenBy({ webhook, wakeLog }: SubscriptionListed): string {
  return webhook === null ? `workers that follow ${wakeLog}` : webhook.url;
}

const stateTexts: Record<SubscriptionState["status"], string> = {
  active: "active",
  failed: "The last delivery failed, or its wake ended without progress. It is tried again.",
  stopped:
    "It failed too often, so only new records wake. To try again at once, create it again with the same settings.",
};

function stateText(state: SubscriptionState): string {
  const { id, pattern, leaseTtlMs, status, logs, logsComplete } = state;
  const facts = {
    subscription: id,
    wakes: wokenBy(state),
    state: stateTexts[status],
    lease: exactSpan(leaseTtlMs),
    pattern: pattern ?? "none",
    logs: `${logs.length}${logsComplete ? "" : ", and more than a subscription can have"}`,
  };
  return [pairs(facts), ...logs.map(({ name, from }) => `  ${name}, done up to ${from}`)].join("\n");
}
