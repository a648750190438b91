import { ALIASES_LOG } from "../../core/log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../core/log/metadata.ts";
import { type LogId, toSeq } from "../../core/log/types.ts";
import type { Incarnation, LogView, MetadataEntry } from "../../core/log/view.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import {
  type BatchRange,
  type Change,
  type ChangeRange,
  type LogHead,
  type LogUsage,
  type MetadataRange,
  type NameRange,
  recordsFrom,
  takeWithin,
} from "./contract.ts";
import { column, firstValue, limitTo, type Sql } from "./database.ts";
import { isFreeing, kindIn, PLAIN } from "./row.ts";
import { isNotMetadata, lastRowOf, lastRowOfKey, metadataRows } from "./schema.ts";
import { readEntries } from "./sqlite-entries.ts";
import { headerColumns, headerLength, readHeaders, rowsOf, toHeader } from "./sqlite-header.ts";
import { readMetadata, SqliteView, toIncarnation, toTail } from "./sqlite-view.ts";

const isBeginning = kindIn(({ effect }) => effect === "begins");
const isEnd = kindIn(({ effect }) => effect === "ends");
const isTouch = kindIn(({ touches }) => touches);

/** Names with the prefix ?1, after ?2. UTF-8 has no byte FF, so they all sort before the prefix followed by that byte. */
const isInRange = "name >= max(?1, ?2) AND name < ?1 || CAST(x'FF' AS TEXT) AND name <> ?2";

/** A condition for the row `made`: it is the newest row of its name, as of `upTo`. */
const isNewest = (upTo: string): string =>
  `idx <= ${upTo} AND NOT EXISTS (SELECT 1 FROM entries WHERE name = made.name AND idx > made.idx AND idx <= ${upTo})`;

type SizeRow = [start: number, count: number, bytes: number];

/** The headers of two rows: `made` has the state of an incarnation, and `last` its end. */
const headColumns = ["made", "last"].map((row) => headerColumns.replace(/\w+/g, `${row}.$&`)).join();

/** The half of `SqliteStorage` that reads logs from the rows. `Storage` explains the methods. */
export class SqliteReads {
  protected readonly sql: Sql;

  constructor(sql: Sql) {
    this.sql = sql;
  }

  view(upTo: Index): LogView {
    return new SqliteView(this.sql, upTo);
  }

  listMetadata(range: MetadataRange): readonly MetadataEntry[] {
    return readMetadata(this.sql, range);
  }

  keys({ log, prefix, after, limit, upTo }: MetadataRange): readonly string[] {
    const next = (isAfter: string): string =>
      firstKey(`${isAfter} AND key < ?1 || CAST(x'FF' AS TEXT)`, "?5");
    const query = `
      WITH RECURSIVE keys (found) AS (
        SELECT ${next("key >= max(?1, ?2) AND key <> ?2")}
        UNION ALL
        SELECT ${next("key > found")} FROM keys WHERE found IS NOT NULL ${limitTo(3)})
      SELECT found FROM keys WHERE found IS NOT NULL`;
    return column<string>(this.sql, query, prefix, after ?? "", limit, upTo, log);
  }

  presentKeys({ log, prefix, after, limit, upTo }: MetadataRange): readonly string[] {
    const query = `
      SELECT key FROM entries AS it
      WHERE log = ?5 AND ${metadataRows.setting}
        AND key >= max(?1, ?2) AND key < ?1 || CAST(x'FF' AS TEXT) AND key <> ?2
        AND +idx = ${lastRowOfKey("?5", "it.key", "?4")}
      ORDER BY key ${limitTo(3)}`;
    return column<string>(this.sql, query, prefix, after ?? "", limit, upTo, log);
  }

  changes({ after, upTo, limit, skipsBatches }: ChangeRange): readonly Change[] {
    const rows = skipsBatches
      ? `INDEXED BY entries_that_are_no_batches WHERE kind <> '${PLAIN}' AND`
      : "WHERE";
    const next = `${rows} idx > ?1 AND idx <= ?2 AND +log IS NOT NULL ORDER BY idx ${limitTo(3)}`;
    return readHeaders(this.sql, next, after, upTo, limit).map(({ idx, log, key }) => ({
      index: idx,
      log,
      key,
    }));
  }

  batchEntries(range: BatchRange): readonly Entry[] {
    const page = takeWithin(this.#sizes(range), range, ([start, count, bytes]) => ({
      records: recordsFrom(range.from, { start, count }),
      bytes,
    }));
    const first = page[0];
    const last = page.at(-1);
    if (first === undefined || last === undefined) return [];
    const batches = `
      WHERE log = ? AND ${isNotMetadata} AND start BETWEEN ? AND ? AND idx <= ? AND count > 0 ORDER BY start`;
    return readEntries(this.sql, batches, range.log, first[0], last[0], range.upTo);
  }

  /**
   * Sizes are read first, for the reason given at `lastWithin`. The first query reads only a few sizes, because a few large
   * batches can fill a page. Each further query reads more.
   */
  *#sizes({ log, from, until, upTo, recordsMax }: BatchRange): Iterable<SizeRow> {
    const query = `
      SELECT start, count, length(data) FROM entries
      WHERE log = ?1 AND ${isNotMetadata} AND idx <= ?2 AND count > 0 AND start < ?4 AND start + count > ?3
        AND start >= coalesce((
          SELECT start FROM entries WHERE log = ?1 AND ${isNotMetadata} AND start <= ?3 ORDER BY start DESC LIMIT 1), 0)
      ORDER BY start ${limitTo(5)}`;
    let next = from;
    for (let limit = Math.max(1, Math.min(8, recordsMax)); ; limit *= 8) {
      const sizes = [...this.sql.exec(query, log, upTo, next, until, limit).raw<SizeRow>()];
      yield* sizes;
      const last = sizes.at(-1);
      if (last === undefined || sizes.length < limit) return;
      next = toSeq(last[0] + last[1]);
    }
  }

  hasSegments(): boolean {
    const query = "SELECT 1 FROM entries INDEXED BY entries_by_segment WHERE until IS NOT NULL LIMIT 1";
    return firstValue(this.sql, query) !== null;
  }

  names({ prefix, after, limit, upTo }: NameRange): readonly string[] {
    const living = `
      AS made INDEXED BY entries_by_living_name
      WHERE ${isInRange} AND kind <> 'delete' AND ${isNewest("?4")}
      ORDER BY name ${limitTo(3)}`;
    return readHeaders(this.sql, living, prefix, after ?? "", limit, upTo).flatMap(({ name }) => name ?? []);
  }

  forkNames(source: LogId, limit: number, upTo: Index): readonly string[] {
    const forks = `
      AS made
      WHERE log IN (SELECT DISTINCT log FROM entries WHERE source = ?1 AND idx <= ?3 ORDER BY log DESC ${limitTo(2)})
        AND name IS NOT NULL AND NOT ${isEnd} AND ${isNewest("?3")}`;
    const states = readHeaders(this.sql, forks, source, limit, upTo);
    // There are at most `limit` names, so they are sorted here.
    return states.flatMap(({ name }) => name ?? []).sort();
  }

  /**
   * One statement reads all heads, because starting a statement costs more than reading a row. The names are bound as JSON, which
   * does not limit their number.
   */
  heads(names: readonly string[], upTo: Index): readonly LogHead[] {
    const query = `
      SELECT ${headColumns}
      FROM json_each(?1) AS asked
      CROSS JOIN entries AS made ON made.idx = (
        SELECT idx FROM entries WHERE name = asked.value AND idx <= ?2 ORDER BY idx DESC LIMIT 1)
      CROSS JOIN entries AS last ON last.idx = ${lastRowOf("made.log", "?2")}`;
    return rowsOf(this.sql, query, JSON.stringify(names), upTo).map((row) => ({
      incarnation: toIncarnation(toHeader(row)),
      tail: toTail(toHeader(row.slice(headerLength))),
    }));
  }

  /** To count metadata entries, the query steps from key to key, past their older versions. */
  usages({ prefix, after, limit, upTo }: NameRange): readonly LogUsage[] {
    const query = `
      SELECT name,
        (WITH RECURSIVE keys (found) AS (
           SELECT ${firstKey("key >= ''")}
           UNION ALL
           SELECT ${firstKey("key > found")}
           FROM keys WHERE found IS NOT NULL)
         SELECT count(found) FROM keys) AS metadataKeys,
        (SELECT length(data) FROM entries
         WHERE idx = ${lastRowOfKey("made.log", `'${APP_SNAPSHOT_KEY}'`, "?4")} AND removes IS NULL) AS snapshot,
        (SELECT producer_bytes FROM emptied WHERE log = made.log) AS producers,
        EXISTS (SELECT 1 FROM entries WHERE source = made.log AND idx <= ?4) AS forks
      FROM entries AS made WHERE ${isInRange} AND ${isNewest("?4")}
      ORDER BY name ${limitTo(3)}`;
    const rows = this.sql
      .exec<{
        name: string;
        metadataKeys: number;
        snapshot: number | null;
        producers: number | null;
        forks: number;
      }>(query, prefix, after ?? "", limit, upTo)
      .toArray();
    const names = rows.map(({ name }) => name);
    return this.heads(names, upTo).map((head, at) => ({
      ...head,
      metadataKeys: rows[at]?.metadataKeys ?? 0,
      appSnapshotBytes: rows[at]?.snapshot ?? 0,
      producerBytes: rows[at]?.producers ?? 0,
      hasForks: rows[at]?.forks === 1,
    }));
  }

  touched(after: Index, upTo: Index): readonly LogId[] {
    return this.#changed(after, upTo, isTouch);
  }

  claimed(after: Index, upTo: Index): readonly string[] {
    const isAlias = "key IS NOT NULL AND log IN (SELECT log FROM entries WHERE name = ?3)";
    const query = `
      SELECT coalesce(key, name) FROM entries INDEXED BY entries_that_are_no_batches
      WHERE kind <> 'append' AND idx > ?1 AND idx <= ?2 AND (${isBeginning} OR (${isAlias}))`;
    return column<string>(this.sql, query, after, upTo, ALIASES_LOG);
  }

  freed(after: Index, upTo: Index): readonly LogId[] {
    return this.#changed(after, upTo, isFreeing);
  }

  /** The incarnations that have a row matching `isOfKind`. For each incarnation that began, also the previous incarnation of its name. */
  #changed(after: Index, upTo: Index, isOfKind: string): readonly LogId[] {
    const query = `
      SELECT log FROM entries WHERE idx > ?1 AND idx <= ?2 AND ${isOfKind}
      UNION
      SELECT (SELECT log FROM entries WHERE name = made.name AND idx < made.idx ORDER BY idx DESC LIMIT 1)
      FROM entries AS made WHERE idx > ?1 AND idx <= ?2 AND ${isBeginning}`;
    return column<LogId | null>(this.sql, query, after, upTo).filter((log) => log !== null);
  }

  lastFreeing(after: Index, upTo: Index): Index | null {
    const query =
      "SELECT idx FROM entries WHERE frees = 1 AND idx > ? AND idx <= ? ORDER BY idx DESC LIMIT 1";
    return firstValue<Index>(this.sql, query, after, upTo);
  }

  swept(after: Index, limit: number, upTo: Index): readonly Incarnation[] {
    const next = `AS made WHERE swept = 1 AND idx > ?1 AND ${isNewest("?3")} ORDER BY idx ${limitTo(2)}`;
    return readHeaders(this.sql, next, after, limit, upTo).map(toIncarnation);
  }
}

/** An expression for the first key of a log up to `?4`. Removed metadata entries count too; null if there is none. */
function firstKey(isAfter: string, log = "made.log"): string {
  // A blob sorts after all texts.
  const first = (isOfSort: string): string =>
    `coalesce((SELECT min(key) FROM entries WHERE log = ${log} AND ${isOfSort} AND ${isAfter} AND idx <= ?4), x'')`;
  return `nullif(min(${first(metadataRows.setting)}, ${first(metadataRows.removing)}), x'')`;
}
