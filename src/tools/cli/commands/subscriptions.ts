import { isProblem } from "../../../client/errors.ts";
import type { SubscriptionListed, SubscriptionState } from "../../../client/subscription.ts";
import { wokenBy } from "../../../client/wording/subscriptions.ts";
import { exactSpan } from "../../../client/wording/text.ts";
import { argument, command, commandSet, duration, option, yes } from "../command.ts";
import { connect } from "../connect.ts";
import { misuse } from "../failure.ts";
import { answer, confirm, pairs, table } from "../output.ts";

const id = argument("<id>", "the id of the subscription");

export const subscriptions = commandSet("Wake a webhook, or workers, when logs have new records.", {
  ls: command({
    about: "List the subscriptions that your token may read.",
    run: async () => answer(await connect().timberline.subscriptions(), listText),
  }),

  get: command({
    about: "Show a subscription: whom it wakes, and how far each log is done.",
    example: "mailer",
    takes: { id },
    run: async ({ id }) => answer(await connect().timberline.subscription(id).get(), stateText),
  }),

  create: command({
    about: "Create a subscription. It wakes for records that are appended from now on.",
    example: "mailer --pattern 'mail/*' --webhook https://mailer.example/hook",
    takes: {
      id,
      pattern: option(
        "--pattern <PATTERN>",
        "logs by name: `*` is one part between slashes, `**` any number",
      ),
      logs: option("--log <LOG...>", "logs by name"),
      fromBeginning: option("--from-beginning", "also for records that are there already"),
      webhook: option("--webhook <URL>", "call this address"),
      wakeLog: option("--wake-log <LOG>", "or: write to this log, which workers follow"),
      lease: option(
        "--lease <TIME>",
        "how long a worker may take before others get the work (default: 30s)",
        duration,
      ),
      description: option("--description <TEXT>", "a note for people"),
    },
    async run({ id, fromBeginning, webhook, wakeLog, ...settings }) {
      if ((settings.pattern ?? settings.logs) === undefined)
        throw misuse("Name its logs with --pattern or --log.");
      if ((webhook === undefined) === (wakeLog === undefined))
        throw misuse("Say whom it wakes: either --webhook or --wake-log.");
      const woken = webhook === undefined ? { wakeLog: wakeLog ?? "" } : { webhook };
      const wanted = { ...settings, ...woken, ...(fromBeginning && { from: {} }) };
      await answer(await connect().timberline.subscription(id).create(wanted), stateText);
    },
  }),

  rm: command({
    about: "Delete a subscription. The logs stay as they are.",
    example: "mailer",
    takes: { id, yes },
    async run({ id, yes }) {
      await confirm(`This deletes the subscription ${id}, and how far its workers were.`, yes);
      const subscription = connect().timberline.subscription(id);
      // Deleting succeeds even for a mistyped id, so read first. But a token may allow deleting without allowing reading.
      await subscription.get().catch((error: unknown) => {
        if (!isProblem(error, "forbidden")) throw error;
      });
      await subscription.delete();
      await answer({ id, deleted: true }, () => `Deleted ${id}.`);
    },
  }),
});

function listText(subscriptions: readonly SubscriptionListed[]): string {
  if (subscriptions.length === 0) return "There are no subscriptions.";
  const rows = subscriptions.map((one) => [one.id, one.pattern ?? "", wokenBy(one), one.status]);
  return table(["subscription", "pattern", "wakes", "state"], rows);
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
