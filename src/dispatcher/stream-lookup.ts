import { slotOf } from "../core/log/slot.ts";
import { Problem } from "../protocol/http/problem.ts";
import { literalPrefix } from "../protocol/subscriptions/glob.ts";
import {
  type EndsByPath,
  hasFreeLinks,
  isMatched,
  isPending,
  type Scan,
  type StreamEnds,
} from "../protocol/subscriptions/links.ts";
import type { Subscription, SubscriptionConfiguration } from "../protocol/subscriptions/state.ts";
import { costMs, type RateLimiter, resultCostMs } from "../protocol/transport/rate-limiter.ts";
import type { Names } from "../protocol/transport/requests.ts";
import { inEach } from "../routing/context.ts";
import type { ChangedLogs } from "./known.ts";
import type { Registry } from "./registry.ts";
import type { ShardReader } from "./shard-reader.ts";

const namesMax = 1_000;
const endsMax = 1_000;

/** The problem of a shard that did not answer, if there is one. */
type Failed = Promise<Problem | undefined>;

/** The matching streams of the shards that have answered. */
interface Matches {
  readonly paths: readonly string[];
  readonly problem?: Problem | undefined;
}

/** Looks up the streams of one cluster for its subscriptions, and charges their tenants for it. */
export class StreamLookup {
  readonly #reader: ShardReader;
  readonly #limiter: RateLimiter;
  readonly #registry: Registry;

  constructor(reader: ShardReader, limiter: RateLimiter, registry: Registry) {
    this.#reader = reader;
    this.#limiter = limiter;
    this.#registry = registry;
  }

  /**
   * The bounds of these streams. `tenant` pays for each stream, even a missing one. Reading them does not renew a time to live.
   * Throws if a stream may be in a shard that does not answer.
   */
  async ends(tenant: string, paths: readonly string[]): Promise<EndsByPath> {
    const { ends, gap } = await this.#ends(tenant, paths);
    if (gap !== undefined) throw gap.problem;
    return ends;
  }

  /**
   * Asks the shard of each name. A fork lives with its source, and a split may have moved any stream. So then the other shards are
   * asked for the missing names, also the shards that the answers have named.
   */
  async #ends(tenant: string, paths: readonly string[]): Promise<Pick<Scan, "ends" | "gap">> {
    const { shards } = this.#reader;
    const ends = new Map<string, StreamEnds>();
    const homeOf = (slot: number) => shards.findLast((shard) => shard <= slot);
    const homes = paths.map((path) => (shards.length === 1 ? 0 : homeOf(slotOf(path))));
    const atHome = await this.#inEachShard((shard) => {
      const names = paths.filter((_, at) => homes[at] === shard);
      return this.#addEnds(tenant, names, shard, ends);
    });
    const elsewhere = await this.#inEachShard((shard) => {
      const names = paths.filter((path, at) => !ends.has(path) && homes[at] !== shard);
      return this.#addEnds(tenant, names, shard, ends);
    });
    const problem = atHome ?? elsewhere;
    const missing = new Set(paths.filter((path) => !ends.has(path)));
    return { ends, gap: problem && missing.size > 0 ? { paths: missing, problem } : undefined };
  }

  async #addEnds(
    tenant: string,
    names: readonly string[],
    shard: number,
    ends: Map<string, StreamEnds>,
  ): Failed {
    this.#limiter.charge(tenant, names.length * costMs.row);
    for (let at = 0; at < names.length; at += endsMax) {
      // The cost of a step includes only the calls to the first shard.
      if (shard > 0) this.#limiter.charge(tenant, costMs.request);
      const result = await this.#reader.ask({ kind: "ends", names: names.slice(at, at + endsMax) }, shard);
      if (result instanceof Problem) return result;
      for (const stream of result.ends) ends.set(stream.name, stream);
    }
    return undefined;
  }

  /** All streams that the pattern matches. Throws if a shard does not answer. */
  async matching(tenant: string, configuration: SubscriptionConfiguration): Promise<readonly string[]> {
    const { paths, problem } = await this.#matching(tenant, configuration);
    if (problem !== undefined) throw problem;
    return paths;
  }

  async #matching(tenant: string, configuration: SubscriptionConfiguration): Promise<Matches> {
    if (configuration.pattern === null) return { paths: [] };
    const prefix = literalPrefix(configuration.pattern);
    const paths: string[] = [];
    const problem = await this.#inEachShard(async (shard) => {
      for (let after: string | null = null; ; ) {
        const query = { kind: "names", prefix, limit: namesMax } as const;
        const result: Names | Problem = await this.#reader.ask({ ...query, after }, shard);
        if (result instanceof Problem) return result;
        this.#limiter.charge(tenant, costMs.request + resultCostMs(result));
        paths.push(...result.names.filter((name) => isMatched(configuration, name)));
        if (result.names.length < namesMax) return undefined;
        after = result.names.at(-1) ?? null;
      }
    });
    // A stream that a split has just moved may be in two lists.
    return { paths: [...new Set(paths)].sort(), problem };
  }

  async #inEachShard(work: (shard: number) => Failed): Failed {
    const problems = await inEach(() => this.#reader.shards, work);
    return problems.find((problem) => problem !== undefined);
  }

  /** Whether any of these streams may have unacknowledged records for a subscription. */
  async havePending(
    { prefix, configuration, links }: Subscription,
    paths: ReadonlySet<string>,
  ): Promise<boolean> {
    const { ends, gap } = await this.#ends(prefix, [...paths]);
    if (gap !== undefined) return true;
    const isNew = ({ fresh, tail }: StreamEnds, path: string) =>
      tail > fresh && isMatched(configuration, path);
    const byPath = new Map(links.map((link) => [link.path, link]));
    return [...ends].some(([path, stream]) => {
      const link = byPath.get(path);
      return link === undefined ? isNew(stream, path) : isPending(link, stream);
    });
  }

  /**
   * Scans the linked streams and the unlinked streams in `notified`. It scans every match of the pattern if `notified` is "all",
   * or if streams were left out for lack of room and there is room again. A scan with a gap is repeated later.
   */
  async scan(subscription: Subscription, notified: ChangedLogs, tenant = subscription.prefix): Promise<Scan> {
    const first = await this.#scan(subscription, notified, tenant);
    const isEnough = notified === "all" || !hasFreeLinks(subscription, first);
    const scan = isEnough ? first : await this.#scan(subscription, "all", tenant);
    if (scan.gap !== undefined) this.#registry.scanAgain(subscription.id);
    return scan;
  }

  async #scan(subscription: Subscription, notified: ChangedLogs, tenant: string): Promise<Scan> {
    const { configuration, links } = subscription;
    const isLinked = new Set(links.map(({ path }) => path));
    const { paths, problem }: Matches =
      notified === "all" ? await this.#matching(tenant, configuration) : { paths: [...notified] };
    const found = paths.filter((path) => !isLinked.has(path) && isMatched(configuration, path));
    const { ends, gap = problem && { paths: new Set(), problem } } = await this.#ends(tenant, [
      ...isLinked,
      ...found,
    ]);
    const isWhole = notified === "all" && gap === undefined;
    return { found, ends, gap, isWhole, linksMax: this.#registry.linksMax(subscription) };
  }
}
