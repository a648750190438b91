import { encodeSection, type Head, type Section } from "../../../core/backup/sections.ts";
import { continues, decodeLogEntry } from "../../../core/log/entry-codec.ts";
import type { ArchiveEntry } from "../../../core/log/types.ts";
import type { Entry, Index, NodeId } from "../../../core/raft/types.ts";
import type { QueryAnswer, Rows } from "../../../protocol/transport/requests.ts";
import {
  askShard,
  type Freshness,
  newest,
  notOlderThan,
  type RequestContext,
} from "../../../routing/context.ts";

/** The maximum number of rows of one section. */
export const sectionLimits = { bytesMax: 1_048_576, countMax: 5_000 };

/**
 * The maximum number of queries of one request. Each is a subrequest, and the free plan allows 1,000. A
 * segment that was begun is still read to its end.
 */
const QUERIES_MAX = 900;

/** A page of rows, the node that served it, and the highest index that this node could serve. */
export type RowsPage = Pick<QueryAnswer<Rows>, "result" | "index"> & { readonly node: NodeId };

/**
 * Reads the backup of one shard from its nodes, page by page, while the shard keeps accepting writes. The
 * backup is complete once a page reaches its node's commit index.
 *
 * A page omits rows that a later committed entry has made obsolete, so the backup must also contain that
 * entry. If the next page came from a node that lags, the backup could end too early, and have neither. So no
 * page may come from a node that is behind the previous one.
 */
export class BackupSource {
  /** Each query has a deadline of its own. */
  protected readonly context: () => RequestContext;
  protected queries = 0;
  /**
   * The backup must reach at least this index. Suppose that a trim commits after we read a segment's row, but
   * before we read its records. The backup then lacks those records, so it must also contain the trim.
   */
  protected endMin = 0;

  constructor(context: () => RequestContext) {
    this.context = context;
  }

  /**
   * Reads the first page. This read is linearizable, so the backup has every write acknowledged before it.
   */
  firstAfter(after: Index): Promise<RowsPage> {
    return this.rowsAfter(after, newest);
  }

  protected async rowsAfter(after: Index, consistency: Freshness): Promise<RowsPage> {
    this.queries += 1;
    const page = await askShard(this.context(), { kind: "rows", after, ...sectionLimits }, consistency);
    // A follower may know only of the commit of a transaction's first entries. A backup that ended there
    // would have a handler's outputs without its position.
    const last = page.result.entries.at(-1);
    if (last !== undefined && continues(last)) this.endMin = Math.max(this.endMin, last.index + 1);
    return page;
  }

  /**
   * Yields the sections after an index, starting with the page `first`. If it runs out of queries, it stops
   * without an `end` section, and the client asks for the rest.
   */
  async *sectionsAfter(
    after: Index,
    first: RowsPage,
    head: Pick<Head, "since" | "salvagedFrom">,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    yield encodeSection({ kind: "head", shard: this.context().shard.name, ...head });
    let reached = after;
    let page = first;
    for (;;) {
      for await (const section of this.sectionsOf(page, reached)) {
        yield encodeSection(section);
        if (section.kind === "rows") reached = section.upTo;
        if (section.kind === "rows" && reached < page.index && this.queries >= QUERIES_MAX) return;
      }
      const endMin = Math.max(page.index, this.endMin);
      if (reached === endMin) break;
      page = await this.rowsAfter(reached, notOlderThan(endMin));
    }
    for await (const section of this.ending(page)) yield encodeSection(section);
  }

  /** The sections after the last page. */
  protected async *ending({ index, result: { slots } }: RowsPage): AsyncGenerator<Section, void> {
    yield { kind: "end", index, at: this.context().api.world.now(), slots };
  }

  /**
   * Yields the sections for a page of rows. The records of a segment come just before its row. So a backup
   * with the row always has the records too, and a fork's records come after the rows of its source.
   */
  protected async *sectionsOf({ result, index }: RowsPage, after: Index): AsyncGenerator<Section, void> {
    const { entries, upTo, isArchived } = result;
    let reached = after;
    let begin = 0;
    for (const [at, entry] of entries.entries()) {
      const archive = isArchived ? archiveIn(entry) : null;
      if (archive === null) continue;
      const earlier = entries.slice(begin, at);
      const last = earlier.at(-1)?.index ?? reached;
      if (last > reached) yield { kind: "rows", after: reached, upTo: last, entries: earlier };
      yield* this.archived(archive, index);
      yield { kind: "rows", after: last, upTo: entry.index, entries: [entry] };
      reached = entry.index;
      begin = at + 1;
    }
    if (reached < upTo) yield { kind: "rows", after: reached, upTo, entries: entries.slice(begin) };
  }

  /** The records of a segment. `index` is that of the page with its row. */
  protected async *archived({ log, segment }: ArchiveEntry, index: Index): AsyncGenerator<Section, void> {
    const { from, until } = segment;
    for (let next = from; next < until; ) {
      this.queries += 1;
      const query = { kind: "archived", log, from: next, until, bytesMax: sectionLimits.bytesMax } as const;
      const answer = await askShard(this.context(), query, notOlderThan(index));
      const { result } = answer;
      this.endMin = Math.max(this.endMin, answer.index);
      if (result.entries.length > 0) yield { kind: "archived", entries: result.entries };
      next = result.next;
    }
  }
}

function archiveIn({ kind, data }: Entry): ArchiveEntry | null {
  const logged = kind === "command" ? decodeLogEntry(data) : null;
  return logged?.kind === "archive" ? logged : null;
}
