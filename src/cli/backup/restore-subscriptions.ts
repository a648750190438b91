import type { Contents, FoundLog } from "../../backup/contents.ts";
import { TimberlineError } from "../../client/errors.ts";
import type { Subscription, SubscriptionSettings } from "../../client/subscription.ts";
import type { Timberline } from "../../client/timberline.ts";
import {
  decodeSubscription,
  type Link,
  type SubscriptionConfiguration,
} from "../../streams/subscriptions/state.ts";
import { Failure, sentenceOf } from "../failure.ts";

type LogsByName = ReadonlyMap<string, FoundLog>;

/**
 * Makes the subscriptions of a backup again, each as far as it was. Its logs must be there. A subscription whose id is taken
 * stays as it is. Throws `Failure` if some were refused, after all others.
 */
export async function restoreSubscriptions(
  timberline: Timberline,
  { subscriptions, logs }: Contents,
): Promise<void> {
  const taken = new Set((await timberline.subscriptions()).map(({ id }) => id));
  const byName = new Map(logs.map((log) => [log.name, log]));
  const refused: string[] = [];
  for (const [id, document] of subscriptions) {
    if (taken.has(id)) continue;
    const { configuration, links } = decodeSubscription(document);
    try {
      await make(timberline.subscription(id), configuration, links, byName);
    } catch (error) {
      if (!(error instanceof TimberlineError && [400, 409].includes(error.problem.status))) throw error;
      refused.push(`${id} (${sentenceOf(error)})`);
    }
  }
  if (refused.length > 0)
    throw new Failure(`The logs are there, but not these subscriptions: ${refused.join(", ")}.`);
}

async function make(
  subscription: Subscription,
  configuration: SubscriptionConfiguration,
  links: readonly Link[],
  logs: LogsByName,
): Promise<void> {
  const from = new Map(links.map((link) => [link.path, firstOpen(link, logs.get(link.path))]));
  // They were unlinked since. The settings still name them, and must stay the same for a program that sends them at each start.
  const unlinked = configuration.streams.filter((path) => !from.has(path));
  for (const path of unlinked) from.set(path, logs.get(path)?.tail ?? 0);
  await subscription.create({ ...settingsOf(configuration), from: Object.fromEntries(from) });
  for (const path of unlinked) await subscription.unlink(path);
}

function settingsOf(configuration: SubscriptionConfiguration): SubscriptionSettings {
  const { pattern, streams: logs, webhookUrl, wakeStream, leaseTtlMs: lease, description } = configuration;
  const woken = webhookUrl === null ? { wakeLog: wakeStream ?? "" } : { webhook: webhookUrl };
  return {
    ...(pattern === null ? {} : { pattern }),
    ...(description === null ? {} : { description }),
    ...woken,
    logs,
    lease,
  };
}

/** The first record of a log that is not done. If the log was made again since, that is its first one. */
function firstOpen({ log, acked }: Link, found: FoundLog | undefined): number {
  if (found === undefined) return 0;
  return log === null || log === found.id ? Math.min(acked, found.tail) : found.state.start;
}
