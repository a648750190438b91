import { costMs, type Pace, resultCostMs } from "../../transport/pace.ts";
import type { Names } from "../../transport/protocol.ts";
import { literalPrefix } from "./configuration.ts";
import type { ChangedLogs } from "./known.ts";
import { type EndsByPath, hasRoomAgain, isMatched, isPending, type Look, type StreamEnds } from "./links.ts";
import type { Registry } from "./registry.ts";
import type { Subscription, SubscriptionConfiguration } from "./state.ts";
import type { Backing } from "./store.ts";

const namesMax = 1_000;
const endsMax = 1_000;

/** Looks up the streams of one cluster for its subscriptions, and charges their tenants for it. */
export class StreamLookup {
  readonly #backing: Backing;
  readonly #pace: Pace;
  readonly #registry: Registry;

  constructor(backing: Backing, pace: Pace, registry: Registry) {
    this.#backing = backing;
    this.#pace = pace;
    this.#registry = registry;
  }

  /**
   * The bounds of these streams. `tenant` pays for each stream, even a missing one. Reading them does not renew a time to live.
   */
  async ends(tenant: string, paths: readonly string[]): Promise<EndsByPath> {
    this.#pace.charge(tenant, paths.length * costMs.row);
    const ends = new Map<string, StreamEnds>();
    for (let at = 0; at < paths.length; at += endsMax) {
      const result = await this.#backing.query({ kind: "ends", names: paths.slice(at, at + endsMax) });
      for (const stream of result.ends) ends.set(stream.name, stream);
    }
    return ends;
  }

  /** All streams that the pattern matches. */
  async matching(tenant: string, configuration: SubscriptionConfiguration): Promise<readonly string[]> {
    if (configuration.pattern === null) return [];
    const prefix = literalPrefix(configuration.pattern);
    const matching: string[] = [];
    for (let after: string | null = null; ; ) {
      const result: Names = await this.#backing.query({ kind: "names", prefix, after, limit: namesMax });
      this.#pace.charge(tenant, costMs.request + resultCostMs(result));
      matching.push(...result.names.filter((name) => isMatched(configuration, name)));
      if (result.names.length < namesMax) return matching;
      after = result.names.at(-1) ?? null;
    }
  }

  /** Whether any of these streams has unacknowledged records for a subscription. */
  async havePending(
    { prefix, configuration, links }: Subscription,
    paths: ReadonlySet<string>,
  ): Promise<boolean> {
    const ends = await this.ends(prefix, [...paths]);
    const isNew = ({ fresh, tail }: StreamEnds, path: string) =>
      tail > fresh && isMatched(configuration, path);
    const byPath = new Map(links.map((link) => [link.path, link]));
    return [...ends].some(([path, stream]) => {
      const link = byPath.get(path);
      return link === undefined ? isNew(stream, path) : isPending(link, stream);
    });
  }

  /**
   * Looks at the linked streams and at the unlinked streams in `news`. It looks at every match of the pattern if `news` is "all",
   * or if streams were left out for lack of room and there is room again.
   */
  async look(subscription: Subscription, news: ChangedLogs, payer = subscription.prefix): Promise<Look> {
    const look = await this.#look(subscription, news, payer);
    return look.isWhole || !hasRoomAgain(subscription, look) ? look : this.#look(subscription, "all", payer);
  }

  async #look(subscription: Subscription, news: ChangedLogs, payer: string): Promise<Look> {
    const { configuration, links } = subscription;
    const isLinked = new Set(links.map(({ path }) => path));
    const isWhole = news === "all";
    const matching = isWhole ? await this.matching(payer, configuration) : [...news];
    const found = matching.filter((path) => !isLinked.has(path) && isMatched(configuration, path));
    const ends = await this.ends(payer, [...isLinked, ...found]);
    return { found, ends, isWhole, linksMax: this.#registry.linksMax(subscription) };
  }
}
