import { type CopyPosition, isCopyStart } from "../../../backup/changes.ts";
import { encodeSection, type HeadSection, type Section } from "../../../backup/sections.ts";
import { coversAllSlots, SLOTS, type Slots } from "../../../log/slot.ts";
import type { LogId, Segment } from "../../../log/types.ts";
import type { BackupQuery, BackupResult } from "../../../protocol/transport/backup.ts";
import type { QueryAnswer } from "../../../protocol/transport/requests.ts";
import type { NodeId } from "../../../raft/types.ts";
import {
  type Freshness,
  linearizableRead,
  notOlderThan,
  queryShard,
  type RequestContext,
  toQueryRequest,
} from "../../../routing/context.ts";

/** About the size of one section. */
export const SECTION_BYTES = 1_048_576;

/**
 * The maximum number of queries of one request. Each is a subrequest, and the free plan allows 1,000. A
 * segment that was begun is still read to its end.
 */
const QUERIES_MAX = 900;

/**
 * The shards take turns, and share this time by their slots. Suppose that each was read to its end instead.
 * By the time of the hold, the first one would have dropped the entries that the backup has yet to read.
 */
const ROUND_MS = 20_000;

/** A part of the copy, the node that served it, and the highest index that this node could serve. */
export type ServedPart = Pick<QueryAnswer<BackupResult>, "result" | "index"> & { readonly node: NodeId };

/** Reads the backup of one shard from its nodes, part by part, while the shard keeps accepting writes. */
export class BackupSource {
  /** Each query has a deadline of its own. */
  protected readonly context: () => RequestContext;
  protected readonly withMoved: boolean = false;
  protected queries = 0;
  /**
   * The backup must reach at least this index. Suppose that a trim commits after we read a segment's key, but
   * before we read its records. The backup then lacks those records, so it must also contain the trim.
   */
  protected endMin = 0;

  constructor(context: () => RequestContext) {
    this.context = context;
  }

  /** This read is linearizable, so the backup has every write acknowledged before it. */
  firstPart(from: CopyPosition): Promise<ServedPart> {
    return this.part(from, linearizableRead);
  }

  protected async part(from: CopyPosition, consistency: Freshness): Promise<ServedPart> {
    this.queries += 1;
    const query = { kind: "backup", from, bytesMax: SECTION_BYTES, withMoved: this.withMoved } as const;
    const part = await queryShard(this.context(), query, consistency);
    this.endMin = Math.max(this.endMin, part.index);
    return continues(part) || isCopyStart(from) ? part : ((await this.#fromOthers(query, part.node)) ?? part);
  }

  /**
   * Asks the other members for a part. Only the node that served the last part has pinned its log, so the
   * scan must not start over just because another node has answered once.
   */
  async #fromOthers(query: BackupQuery, asked: NodeId): Promise<ServedPart | undefined> {
    const { api, scope, shard } = this.context();
    const request = toQueryRequest(query, notOlderThan(query.from.index));
    const others = api.membership.present(shard).members.filter(({ id }) => id !== asked);
    this.queries += others.length;
    const answers = await Promise.allSettled(
      others.map(async ({ id }) => ({ ...(await api.router.toNode(scope, shard, id, request)), node: id })),
    );
    return answers.flatMap((one) => (one.status === "fulfilled" ? one.value : [])).find(continues);
  }

  /**
   * Yields the sections of the shard's turn, starting with the part `first`. If it runs out of queries, it
   * stops without an `end` section, and the client asks for the rest.
   */
  async *sections(
    first: ServedPart,
    head: Pick<HeadSection, "since" | "salvagedFrom">,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { api, shard } = this.context();
    const beganAt = api.world.now();
    yield encodeSection({ kind: "head", shard: shard.name, ...head });
    for (let part = first; ; ) {
      for await (const section of this.#sectionsOf(part)) yield encodeSection(section);
      const { to } = part.result.changes;
      // A node applies only whole transactions, so its own index is never inside one.
      const isCurrent = to.key === null && to.index === part.index;
      const isOver = api.world.now() - beganAt >= this.turnMs(part.result.slots);
      // A node that lags may not know of a split yet, and would name the wrong slots.
      if (part.index >= this.endMin && (isCurrent || isOver)) {
        for await (const section of this.ending(part, isCurrent)) yield encodeSection(section);
        return;
      }
      if (this.queries >= QUERIES_MAX) return;
      part = await this.part(to, notOlderThan(Math.max(part.index, this.endMin)));
    }
  }

  protected turnMs(slots: Slots): number {
    return coversAllSlots(slots) ? Number.POSITIVE_INFINITY : (ROUND_MS * (slots.until - slots.from)) / SLOTS;
  }

  /** The changes come last, because an interrupted download resumes after them. */
  async *#sectionsOf(part: ServedPart): AsyncGenerator<Section, void> {
    const { changes, archived, losses } = part.result;
    yield* losses;
    if (archived !== null) yield* this.archived(archived.log, archived.segment, part);
    yield changes;
  }

  /** The sections after the last part. */
  protected async *ending({ result }: ServedPart, isCurrent: boolean): AsyncGenerator<Section, void> {
    const at = this.context().api.world.now();
    yield { kind: "end", index: result.changes.to.index, at, slots: result.slots, isCurrent };
  }

  /** The records of the segment that a part adds. */
  protected async *archived(
    log: LogId,
    { from, until }: Segment,
    { index }: ServedPart,
  ): AsyncGenerator<Section, void> {
    for (let next = from; next < until; ) {
      this.queries += 1;
      const query = { kind: "archived", log, from: next, until, bytesMax: SECTION_BYTES } as const;
      const answer = await queryShard(this.context(), query, notOlderThan(index));
      const { batches } = answer.result;
      if (batches[0]?.start !== next) this.endMin = Math.max(this.endMin, answer.index);
      if (batches.length > 0) yield { kind: "archived", log, batches };
      next = answer.result.next;
    }
  }
}

const continues = ({ result }: ServedPart): boolean => !isCopyStart(result.changes.from);
