import { encodePart, type Part } from "../../backup/parts.ts";
import { groupQuery, naturalParameter } from "../../http/parameters.ts";
import { Problem } from "../../http/problem.ts";
import { streamOf } from "../../http/records-out/page-response.ts";
import { invalidParameter } from "../../http/validation.ts";
import { decodeLogEntry } from "../../log/entry-codec.ts";
import { BACKUPS_LOG } from "../../log/limits.ts";
import { isRefused } from "../../log/outcome.ts";
import { createCommand } from "../../log/state.ts";
import type { ArchiveEntry } from "../../log/types.ts";
import { type Entry, type Index, toIndex } from "../../raft/types.ts";
import { binary, queryWith, route } from "../../routing/api-route.ts";
import { askGroup, type Freshness, newest, notOlderThan, type Visit } from "../../routing/visit.ts";
import { callOf } from "../../routing/world.ts";
import type { QueryAnswer, Rows } from "../../transport/protocol.ts";
import { reachGroup } from "./surveys.ts";

const backupType = "application/vnd.timberline.backup";

const backupQuery = queryWith({
  after: naturalParameter().default(0).openapi({
    description: "Continues a backup that was cut off. Give the last index of its last whole part.",
    default: 0,
  }),
  ...groupQuery,
});

/** `GET …/clusters/{cluster}/backup`. */
export const backupCluster = route({
  summary: "Back up a cluster",
  description:
    "A backup has all that the cluster holds at one index, in parts with checksums. It is whole if it has its last part, `end`. Otherwise ask for the rest with `after`, and leave out the head that comes first: a long backup needs several requests. If the cluster has several groups, an answer has one group, and the backup is all groups in their order: each begins at the slot where the one before it ends.",
  allows: "admin",
  problems: ["group-not-found"],
  query: backupQuery,
  responses: {
    200: {
      description: "The backup, or its rest. `timberline backup` and `timberline restore` know the format.",
      content: { [backupType]: binary() },
    },
  },
  async handle({ c, api, query, visit }) {
    const after = toIndex(query.after);
    // The path is read only now: while the body is sent, the request no longer has its route's parameters.
    const { cluster } = await reachGroup(await visit(), query.group);
    const source = new BackupSource(() => ({ api, cluster, call: callOf(c, api.world, query.timeout_ms) }));
    const first = await source.firstAfter(after);
    if (after > first.index)
      throw invalidParameter("query", "after", `is beyond the last index, ${first.index}`);
    const since = await firstBackupAt(await visit());
    return c.body(streamOf(source.partsAfter(after, first, since)), 200, {
      "Content-Type": backupType,
      "Cache-Control": "no-store",
      "Timberline-Index": String(first.index),
    });
  },
});

/**
 * The time of the cluster's first backup. It tells apart the backups of two clusters with the same name. No ordinary row can
 * give this time, because compaction may remove it. So the first backup creates a log that is never deleted, and all replicas
 * keep the time of that log's creation. The log is in the first group, so that the heads of all groups have the same time.
 * Returns 0 if even the reserve has no room for that log: it must be possible to back up a full cluster before trimming it.
 */
async function firstBackupAt({ api, call, cluster }: Visit): Promise<number> {
  try {
    const outcome = await api.router.command(call, cluster, createCommand(BACKUPS_LOG));
    return isRefused(outcome) ? 0 : outcome.state.createdAt;
  } catch (error) {
    if (error instanceof Problem && error.kind === "storage-full") return 0;
    throw error;
  }
}

const partBytesMax = 1_048_576;
const partRowsMax = 5_000;

/**
 * The most queries of one request. Each is a subrequest, and the free plan allows 1,000. A volume that was begun is still read
 * to its end.
 */
const queriesMax = 900;

/**
 * Reads the parts of one group from its nodes. A page has the rows as they are at that moment, without rows that a committed entry
 * has replaced. The group is complete once a page reaches its node's commit index. No page may come from a node that is behind
 * the node of the previous page.
 */
export class BackupSource {
  /** Each query has a deadline of its own. */
  readonly #visit: () => Visit;
  #queries = 0;
  /**
   * The backup must reach this index. An entry up to here may have trimmed archived records before they were read. Then the
   * backup lacks those records, so it must contain that entry.
   */
  #endMin = 0;

  constructor(visit: () => Visit) {
    this.#visit = visit;
  }

  /** The first page. It sees all that was acknowledged before. */
  firstAfter(after: Index): Promise<QueryAnswer<Rows>> {
    return this.#rowsAfter(after, newest);
  }

  async #rowsAfter(after: Index, consistency: Freshness): Promise<QueryAnswer<Rows>> {
    this.#queries += 1;
    const query = { kind: "rows", after, bytesMax: partBytesMax, countMax: partRowsMax } as const;
    return askGroup(this.#visit(), query, consistency);
  }

  /** The parts after an index. `first` has the next rows. Ends early if it takes too many queries. */
  async *partsAfter(
    after: Index,
    first: QueryAnswer<Rows>,
    since: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { api, cluster } = this.#visit();
    yield encodePart({ kind: "head", cluster: cluster.name, since });
    let reached = after;
    let page = first;
    for (;;) {
      for await (const part of this.#partsOf(page, reached)) {
        yield encodePart(part);
        if (part.kind === "rows") reached = part.upTo;
        if (part.kind === "rows" && reached < page.index && this.#queries >= queriesMax) return;
      }
      const endMin = Math.max(page.index, this.#endMin);
      if (reached === endMin) break;
      page = await this.#rowsAfter(reached, notOlderThan(endMin));
    }
    const { slots } = page.result;
    yield encodePart({ kind: "end", index: page.index, at: api.world.now(), slots });
  }

  /**
   * A page of rows. The records of a volume come just before its row. So a backup with the row always has the records too, and a
   * fork's records come after the rows of its source.
   */
  async *#partsOf({ result, index }: QueryAnswer<Rows>, after: Index): AsyncGenerator<Part, void, undefined> {
    const { entries, upTo, isArchived } = result;
    let [reached, begin] = [after, 0];
    for (const [at, entry] of entries.entries()) {
      const archive = isArchived ? archiveIn(entry) : null;
      if (archive === null) continue;
      const earlier = entries.slice(begin, at);
      const last = earlier.at(-1)?.index ?? reached;
      if (last > reached) yield { kind: "rows", after: reached, upTo: last, entries: earlier };
      yield* this.#archived(archive, index);
      yield { kind: "rows", after: last, upTo: entry.index, entries: [entry] };
      [reached, begin] = [entry.index, at + 1];
    }
    if (reached < upTo) yield { kind: "rows", after: reached, upTo, entries: entries.slice(begin) };
  }

  async *#archived({ log, volume }: ArchiveEntry, index: Index): AsyncGenerator<Part, void, undefined> {
    const { from, until } = volume;
    for (let next = from; next < until; ) {
      this.#queries += 1;
      const query = { kind: "archived", log, from: next, until, bytesMax: partBytesMax } as const;
      const answer = await askGroup(this.#visit(), query, notOlderThan(index));
      const { result } = answer;
      this.#endMin = Math.max(this.#endMin, answer.index);
      if (result.entries.length > 0) yield { kind: "archived", entries: result.entries };
      next = result.next;
    }
  }
}

function archiveIn({ kind, data }: Entry): ArchiveEntry | null {
  const logged = kind === "command" ? decodeLogEntry(data) : null;
  return logged?.kind === "archive" ? logged : null;
}
