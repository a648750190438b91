import type { Quota } from "../../log/documents.ts";
import { configurationHash, LINKS_MAX, PREFIX_LINKS_MAX, SUBSCRIPTIONS_MAX } from "./configuration.ts";
import { firstLinks, isMatched, linked, unlinked } from "./links.ts";
import { type Creation, type OperationReply, replyOf } from "./operation.ts";
import { refusal, type SubscriptionRefusal } from "./refusal.ts";
import { attemptsMax, busy, type Registry } from "./registry.ts";
import type { Ack, Subscription } from "./state.ts";
import type { Backing } from "./store.ts";
import type { StreamLookup } from "./stream-lookup.ts";
import { accepted, begun, refused } from "./worker-transitions.ts";

interface Made {
  readonly subscription: Subscription;
  readonly isNew: boolean;
}

/** Creates subscriptions, and links their streams (Durable Streams §6). */
export class Control {
  readonly #registry: Registry;
  readonly #streams: StreamLookup;
  readonly #backing: Backing;
  readonly #now: () => number;

  constructor(registry: Registry, streams: StreamLookup, backing: Backing, now: () => number) {
    this.#backing = backing;
    this.#registry = registry;
    this.#streams = streams;
    this.#now = now;
  }

  /** Returns the subscription and whether it is new, or a refusal (§6.2). Throws the problem `too-many-requests`. */
  async put(operation: Creation): Promise<Made | SubscriptionRefusal> {
    const hash = await configurationHash(operation.configuration);
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const result = (await this.#existing(operation.id, hash)) ?? (await this.#make(operation, hash));
      if (result !== null) return result;
    }
    throw busy();
  }

  /**
   * The existing subscription; null if there is none. If it has failed, it is retried at once: its program was probably fixed
   * and restarted.
   */
  async #existing(id: string, hash: string): Promise<Made | SubscriptionRefusal | null> {
    const there = this.#registry.find(id)?.stored.subscription;
    if (there === undefined) return null;
    if (there.configurationHash !== hash) return exists(id);
    if (there.retry === null) return { subscription: there, isNew: false };
    const resumed = await this.#registry.change(id, (subscription) =>
      accepted({ ...subscription, retry: null }),
    );
    this.#lookSoon(id);
    return resumed && { subscription: resumed.subscription, isNew: false };
  }

  /** Creates the subscription. Null if another writer was faster. */
  async #make(operation: Creation, hash: string): Promise<Made | SubscriptionRefusal | null> {
    const quotas = await this.#quotasOf(operation);
    const links = this.#lacksRoom(operation, quotas) ?? (await this.#firstLinks(operation));
    if ("code" in links) return links;
    if (links.length > this.#registry.linksMax(operation)) return tooManyStreams();
    const full = this.#lacksRoom(operation, quotas);
    if (full !== null) return full;
    const subscription = this.#fresh(operation, hash, links);
    if (!(await this.#registry.add(subscription))) return null;
    this.#lookSoon(operation.id);
    return { subscription, isNew: true };
  }

  async #quotasOf({ prefix, limits }: Creation): Promise<readonly Quota[]> {
    const stored =
      prefix === "" ? [] : (await this.#backing.query({ kind: "quotas", tenant: prefix })).quotas;
    return limits === undefined ? stored : [...stored, { prefix, ...limits }];
  }

  /** The refusal if the tenant may have no more subscriptions; null: it may. */
  #lacksRoom({ id, prefix }: Creation, quotas: readonly Quota[]): SubscriptionRefusal | null {
    const owners = this.#registry.others(id).map((other) => other.prefix);
    if (owners.filter((owner) => owner === prefix).length >= SUBSCRIPTIONS_MAX)
      return tooMany(SUBSCRIPTIONS_MAX);
    for (const { prefix: within, subscriptions: max } of quotas)
      if (max !== null && owners.filter((owner) => owner.startsWith(within)).length >= max)
        return tooMany(max);
    return null;
  }

  /** Links more streams, at their tails (§6.4). */
  async link(id: string, paths: readonly string[], payer: string): Promise<OperationReply> {
    const transition = await this.#registry.change(id, async (subscription) => {
      const after = linked(subscription, paths, await this.#streams.ends(payer, [...new Set(paths)]));
      const hasRoom = after.links.length <= this.#registry.linksMax(subscription);
      const why = foreign(subscription, paths) ?? (hasRoom ? null : tooManyStreams());
      return why === null ? accepted(after) : refused(subscription, why);
    });
    // Records that were appended between the read of the tail and the link have caused no wake.
    this.#lookSoon(id);
    return replyOf(id, transition);
  }

  async unlink(id: string, path: string): Promise<OperationReply> {
    const transition = await this.#registry.change(id, (subscription) =>
      accepted(unlinked(subscription, path)),
    );
    if (transition?.subscription.lacksRoom) this.#lookSoon(id);
    return replyOf(id, transition);
  }

  async #firstLinks(operation: Creation) {
    const { configuration, acks } = operation;
    if (acks) return this.#begun(operation, acks);
    const found = await this.#streams.matching(operation);
    const ends = await this.#streams.ends(operation.prefix, [
      ...new Set([...configuration.streams, ...found]),
    ]);
    return firstLinks(configuration, { found, ends });
  }

  /**
   * The first links of a creation with `acks`. The acknowledged streams come first. Other matching streams that do not fit are
   * left for later looks.
   */
  async #begun(operation: Creation, acks: readonly Ack[]) {
    const { configuration } = operation;
    const listed = acks.map(({ stream }) => stream);
    const matching = await this.#streams.matching(operation);
    const streams = [...configuration.streams, ...listed.filter((path) => !isMatched(configuration, path))];
    const ends = await this.#streams.ends(operation.prefix, [
      ...new Set([...streams, ...listed, ...matching]),
    ]);
    const there = acks.filter(({ stream }) => ends.has(stream));
    const found = [...new Set([...there.map(({ stream }) => stream), ...matching])];
    const room = Math.max(0, this.#registry.linksMax(operation) - streams.length);
    return begun(
      firstLinks({ ...configuration, streams }, { found: found.slice(0, room), ends }),
      there,
      ends,
    );
  }

  #fresh(
    { id, prefix, limits, configuration, streamRoot }: Creation,
    hash: string,
    links: Subscription["links"],
  ): Subscription {
    return {
      ...{ id, prefix, configuration, streamRoot, links, ...(limits && { limits }) },
      ...{ incarnation: crypto.randomUUID(), configurationHash: hash, createdAt: this.#now() },
      ...{ lacksRoom: false, generation: 0, wake: null, retry: null },
    };
  }

  #lookSoon(id: string): void {
    const known = this.#registry.find(id);
    known?.addNews("all");
    if (known !== null) this.#registry.arm(known);
  }
}

/** Why these streams can't be linked to a subscription; null: they can. */
function foreign(
  { prefix, configuration: { wakeStream } }: Subscription,
  paths: readonly string[],
): SubscriptionRefusal | null {
  if (paths.includes(wakeStream ?? ""))
    return refusal("INVALID_REQUEST", "Its own wake stream would wake it.");
  // A stream outside the prefix would lock the creator out of the subscription.
  if (paths.every((path) => path.startsWith(prefix))) return null;
  return refusal("INVALID_REQUEST", `Its creator may only use streams whose names begin with "${prefix}".`);
}

function exists(id: string): SubscriptionRefusal {
  return refusal("SUBSCRIPTION_ALREADY_EXISTS", `The subscription ${id} has another configuration.`);
}

function tooMany(max: number): SubscriptionRefusal {
  return refusal("QUOTA_EXCEEDED", `Tokens for the same logs have at most ${max} subscriptions.`);
}

function tooManyStreams(): SubscriptionRefusal {
  return refusal(
    "INVALID_REQUEST",
    `A subscription has at most ${LINKS_MAX} streams, and all of one prefix have ${PREFIX_LINKS_MAX}, or fewer with long names.`,
  );
}
