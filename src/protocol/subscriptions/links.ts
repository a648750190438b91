import type { Problem } from "../http/problem.ts";
import { isStreamPath } from "./configuration.ts";
import { matchesGlob } from "./glob.ts";
import type { Link, Subscription, SubscriptionConfiguration } from "./state.ts";

/** The bounds of a stream, as sequence numbers. Its records run from `earliest` up to, but not including, `tail`. */
export interface StreamEnds {
  /** The incarnation of the stream. */
  readonly log: number;
  /** Where this incarnation began. */
  readonly start: number;
  /** Where its new records begin: restored records do not count as new. */
  readonly fresh: number;
  readonly earliest: number;
  readonly tail: number;
}

/** The bounds of streams, by path. Streams that do not exist are left out. */
export type EndsByPath = ReadonlyMap<string, StreamEnds>;

/** What a scan has missed, because a shard did not answer. */
interface Gap {
  /** The streams that were not found, and may be in that shard. They count as unchanged, never as deleted. */
  readonly paths: ReadonlySet<string>;
  readonly problem: Problem;
}

/** The state of a subscription's streams, at one moment for each shard. */
export interface Scan {
  /** The ends of its links and of `found`. */
  readonly ends: EndsByPath;
  /** The unlinked streams that were looked up and that its pattern matches. */
  readonly found: readonly string[];
  /** Whether all streams that the pattern matches were looked up. */
  readonly isWhole: boolean;
  /** How many links the subscription may have. */
  readonly linksMax: number;
  /** Undefined: all shards that were asked have answered. */
  readonly gap?: Gap | undefined;
}

/** Whether the pattern matches a stream. It never matches the wake stream, or the subscription would wake itself. */
export function isMatched({ pattern, wakeStream }: SubscriptionConfiguration, path: string): boolean {
  return pattern !== null && path !== wakeStream && isStreamPath(path) && matchesGlob(pattern, path);
}

/** The first links: the named and the matching streams, all at their tails (§6.2). */
export function firstLinks(
  configuration: SubscriptionConfiguration,
  { ends, found }: Pick<Scan, "ends" | "found">,
): readonly Link[] {
  const explicit = new Set(configuration.streams);
  const paths = [...new Set([...explicit, ...found])];
  return sorted(paths.map((path) => linkAtTail(path, explicit.has(path), ends.get(path))));
}

/** Whether a stream has records of its own, restored or new, that can still be read. */
export function hasRecords(ends: StreamEnds | undefined): boolean {
  return ends !== undefined && ends.tail > Math.max(ends.start, ends.earliest);
}

/** Links streams by name, at their tails if they are not linked yet (§6.4). */
export function linked(subscription: Subscription, paths: readonly string[], ends: EndsByPath): Subscription {
  const added = new Set(paths);
  const there = subscription.links.map((link) =>
    added.has(link.path) && !link.isExplicit ? { ...link, isExplicit: true } : link,
  );
  for (const { path } of there) added.delete(path);
  const links = [...added].map((path) => linkAtTail(path, true, ends.get(path)));
  const isSame = links.length === 0 && there.every((link, at) => link === subscription.links[at]);
  return isSame ? subscription : { ...subscription, links: sorted([...there, ...links]) };
}

/** Removes a link by name. A stream that the pattern matches stays linked (§6.4). */
export function unlinked(subscription: Subscription, path: string): Subscription {
  const link = subscription.links.find((candidate) => candidate.path === path);
  if (link === undefined || !link.isExplicit) return subscription;
  const others = subscription.links.filter((candidate) => candidate !== link);
  const stays = isMatched(subscription.configuration, path) ? [{ ...link, isExplicit: false }] : [];
  return { ...subscription, links: sorted([...others, ...stays]) };
}

/**
 * Links the streams in `scan.found` that have records, from their beginning, because these records are new. A deleted stream is
 * unlinked, unless it was linked by name. Streams that do not fit are left out, and `overflows` is set.
 */
export function relinked(subscription: Subscription, scan: Scan): Subscription {
  const { ends, found, isWhole, linksMax } = scan;
  const { overflows } = subscription;
  const there = kept(subscription, scan).map((link) => inPresentIncarnation(link, ends.get(link.path)));
  const fresh = found.flatMap((path) => {
    const stream = ends.get(path);
    if (stream === undefined) return [];
    const link = linkAt(path, false, stream, overflows === "since-creation" ? stream.start : stream.fresh);
    return isPending(link, stream) ? [link] : [];
  });
  const room = Math.max(0, linksMax - there.length);
  const links = fresh.length === 0 ? there : sorted([...there, ...fresh.slice(0, room)]);
  const areAllLinked = isWhole && fresh.length <= room;
  return { ...subscription, links, overflows: areAllLinked ? false : overflows || fresh.length > room };
}

/** Whether streams were left out for lack of room, and there is room now. */
export function hasFreeLinks(subscription: Subscription, scan: Scan): boolean {
  return subscription.overflows !== false && kept(subscription, scan).length < scan.linksMax;
}

/** The links of streams that exist or may exist, or that were linked by name. */
function kept({ links }: Subscription, { ends, gap }: Scan): readonly Link[] {
  return links.filter(({ path, isExplicit }) => isExplicit || ends.has(path) || gap?.paths.has(path));
}

/** The links as a wake reports them: with their current tails, and without trimmed records, which nobody can read. */
export function asReported(links: readonly Link[], ends: EndsByPath): readonly Link[] {
  return links.map((link) => {
    const { earliest, tail } = ends.get(link.path) ?? { earliest: 0, tail: link.acked };
    return { ...link, acked: Math.max(link.acked, earliest), tail };
  });
}

/** Acknowledges everything that the wake in flight has reported. */
export function allAcked(links: readonly Link[]): readonly Link[] {
  return links.map((link) => (link.tail > link.acked ? { ...link, acked: link.tail } : link));
}

/** Whether a stream has records that were not acknowledged. */
export function isPending(link: Link, ends: StreamEnds | undefined): boolean {
  return ends !== undefined && ends.tail > Math.max(inPresentIncarnation(link, ends).acked, ends.earliest);
}

/** Whether a stream has records that no wake has reported, and that were not acknowledged. */
export function hasUnreported(links: readonly Link[], ends: EndsByPath): boolean {
  return links.some((link) => {
    const stream = ends.get(link.path);
    return isPending(link, stream) && (stream?.tail ?? 0) > link.tail;
  });
}

/** Whether the cursor is in an earlier incarnation of the stream. A fork may reuse positions of an earlier stream with its name. */
export function isOfEarlierIncarnation({ log }: Link, ends: StreamEnds): boolean {
  return log !== null && log !== ends.log;
}

/**
 * Moves a link into the current incarnation of its stream. If the link comes from an earlier incarnation, or from before the stream existed,
 * all new records are pending.
 */
function inPresentIncarnation(link: Link, ends: StreamEnds | undefined): Link {
  if (ends === undefined || link.log === ends.log) return link;
  return { ...link, log: ends.log, acked: ends.fresh, tail: ends.fresh };
}

function linkAtTail(path: string, isExplicit: boolean, ends: StreamEnds | undefined): Link {
  return linkAt(path, isExplicit, ends, ends?.tail ?? 0);
}

function linkAt(path: string, isExplicit: boolean, ends: StreamEnds | undefined, acked: number): Link {
  return { path, isExplicit, acked, log: ends?.log ?? null, tail: acked };
}

function sorted(links: readonly Link[]): readonly Link[] {
  return links.toSorted((a, b) => (a.path < b.path ? -1 : 1));
}
