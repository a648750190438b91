import { encodePart, type Part } from "../../backup/parts.ts";
import { decodeLogEntry } from "../../log/entry-codec.ts";
import type { ArchiveEntry } from "../../log/types.ts";
import type { Entry, Index } from "../../raft/types.ts";
import { ask, type Visit } from "../../routing/visit.ts";
import type { QueryAnswer, Rows } from "../../transport/protocol.ts";

const partBytesMax = 1_048_576;
const partRowsMax = 5_000;

/**
 * Each question is a subrequest, and a request of the Worker may have 1,000 of them on the free plan. A volume that was begun is
 * read to its end.
 */
const questionsMax = 900;

/**
 * Reads the parts of a backup from the nodes. Rows are read as they are at that moment, and never one that a committed entry has
 * replaced. So the cluster is whole once a page reaches the newest entry that its node has committed, if no page came from a node
 * that had fewer than the one before.
 */
export class BackupSource {
  /** Each question has a deadline of its own. */
  readonly #visit: () => Promise<Visit>;
  #questions = 0;
  /** Records that were trimmed up to here may be missing, so the backup must go on to it. */
  #endMin = 0;

  constructor(visit: () => Promise<Visit>) {
    this.#visit = visit;
  }

  /** The next rows. */
  async rowsAfter(after: Index, consistency: Parameters<typeof ask>[2]): Promise<QueryAnswer<Rows>> {
    this.#questions += 1;
    const query = { kind: "rows", after, bytesMax: partBytesMax, countMax: partRowsMax } as const;
    return ask(await this.#visit(), query, consistency);
  }

  /** The backup after an index, whose next rows are `first`. Ends early if it takes too many questions. */
  async *partsAfter(
    after: Index,
    first: QueryAnswer<Rows>,
    since: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { api, cluster } = await this.#visit();
    const { recoveryTerm } = api.roster.mark(cluster);
    // Entries that a part has already may be lost since, so what comes after must not follow them.
    const requireOneHistory = (): void => {
      if (api.roster.mark(cluster).recoveryTerm !== recoveryTerm)
        throw new Error("the cluster lost entries while it was backed up");
    };
    yield encodePart({ kind: "head", cluster: cluster.name, since, recoveryTerm });
    let reached = after;
    let page = first;
    for (;;) {
      for await (const part of this.#partsOf(page, reached)) {
        requireOneHistory();
        yield encodePart(part);
        if (part.kind === "rows") reached = part.upTo;
        if (part.kind === "rows" && reached < page.index && this.#questions >= questionsMax) return;
      }
      const endMin = Math.max(page.index, this.#endMin);
      if (reached === endMin) break;
      page = await this.rowsAfter(reached, { consistency: "local", min_index: endMin });
    }
    requireOneHistory();
    yield encodePart({ kind: "end", index: page.index, at: api.world.now() });
  }

  /** A page of rows. The records of a volume come before its row, so that a backup that has the row has them too. */
  async *#partsOf({ result, index }: QueryAnswer<Rows>, after: Index): AsyncGenerator<Part, void, undefined> {
    const { entries, upTo, isArchived } = result;
    let [reached, begin] = [after, 0];
    for (const [at, entry] of entries.entries()) {
      const archive = isArchived ? archiveIn(entry) : null;
      if (archive === null) continue;
      yield* this.#archived(archive, index);
      yield { kind: "rows", after: reached, upTo: entry.index, entries: entries.slice(begin, at + 1) };
      [reached, begin] = [entry.index, at + 1];
    }
    if (reached < upTo) yield { kind: "rows", after: reached, upTo, entries: entries.slice(begin) };
  }

  async *#archived({ log, volume }: ArchiveEntry, index: Index): AsyncGenerator<Part, void, undefined> {
    const { from, until } = volume;
    for (let next = from; next < until; ) {
      this.#questions += 1;
      const query = { kind: "archived", log, from: next, until, bytesMax: partBytesMax } as const;
      const answer = await ask(await this.#visit(), query, { consistency: "local", min_index: index });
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
