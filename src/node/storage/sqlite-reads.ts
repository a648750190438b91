/**
 * Queries that list logs, keys and changes. `sqlite-view.ts` has the lookups in a single log.
 *
 * In the SQL of this folder, a unary plus as in `+idx` keeps SQLite from choosing an index for that
 * condition, and `CROSS JOIN` fixes the order of a join.
 */

import { appKeys } from "../../core/handlers/app-state.ts";
import { ALIASES_LOG } from "../../core/log/limits.ts";
import { APP_SNAPSHOT_KEY } from "../../core/log/metadata.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView, MetadataEntry } from "../../core/log/view.ts";
import type { Entry, Index } from "../../core/raft/types.ts";
import type {
  BatchRange,
  ChangeRange,
  DueEntry,
  KeySize,
  LogChange,
  LogHead,
  LogUsage,
  MetadataRange,
  NameRange,
} from "./contract.ts";
import { column, firstValue, limitTo, type Sql } from "./database.ts";
import { IS_FREEING, kindIn } from "./row.ts";
import {
  isKeyAnchor,
  type KeyChange,
  lastBatchOf,
  lastChangeOfKey,
  lastRowOf,
  lastRowOfKey,
} from "./sparse-index.ts";
import {
  HEADER_LENGTH,
  headerColumnsOf,
  readHeader,
  readHeaders,
  rowsOf,
  toHeader,
} from "./sqlite-header.ts";
import { readPage } from "./sqlite-pages.ts";
import { readMetadata, SqliteView, toIncarnation, toTail } from "./sqlite-view.ts";

const IS_BEGINNING = kindIn(({ effect }) => effect === "begins");
const IS_END = kindIn(({ effect }) => effect === "ends");
const IS_TOUCH = kindIn(({ touches }) => touches);

/**
 * A condition for names that have the prefix ?1 and sort after ?2. The byte FF never occurs in UTF-8, so the
 * prefix followed by FF is an upper bound.
 */
const IS_IN_RANGE = "name >= max(?1, ?2) AND name < ?1 || CAST(x'FF' AS TEXT) AND name <> ?2";

/** A condition that the row `named` is the newest one with its name, as of `upTo`. */
export const isNewest = (upTo: string): string =>
  `idx <= ${upTo} AND NOT EXISTS (
    SELECT 1 FROM entries WHERE name = named.name AND idx > named.idx AND idx <= ${upTo})`;

/** The headers of two rows: `named` has the state of an incarnation, and `last` has its tail. */
const HEAD_COLUMNS = ["named", "last"].map(headerColumnsOf).join();

const LAST_BATCH = `WHERE idx = ${lastBatchOf("?1", "?2")}`;

const lastChange = (change: KeyChange): string => lastChangeOfKey("?5", "asked.key", "?4", change);

/** Up to ?3 keys of the log ?5 that have the prefix ?1, sort after ?2, and have a value as of ?4. */
const PRESENT_KEYS = `
  FROM (
    SELECT DISTINCT key FROM entries AS anchor
    WHERE ${isKeyAnchor("?5", "sets")}
      AND key >= max(?1, ?2) AND key < ?1 || CAST(x'FF' AS TEXT) AND key <> ?2
    ORDER BY key) AS asked
  WHERE ${lastChange("sets")} > ${lastChange("removes")}
  ${limitTo(3)}`;

/** Bounds around the keys of state and results. A handler's name begins with a letter or a digit. */
const AFTER_APP_KEYS = `'${appKeys.prefix}~'`;
const APP_KEYS = `BETWEEN '${appKeys.prefix}' AND ${AFTER_APP_KEYS}`;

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
    return column<string>(this.sql, `SELECT key ${PRESENT_KEYS}`, prefix, after ?? "", limit, upTo, log);
  }

  keySizes({ log, prefix, after, limit, upTo }: MetadataRange): readonly KeySize[] {
    const query = `
      SELECT key, (SELECT length(data) FROM entries WHERE idx = ${lastChange("sets")}) AS bytes
      ${PRESENT_KEYS}`;
    return this.sql
      .exec<{ key: string; bytes: number }>(query, prefix, after ?? "", limit, upTo, log)
      .toArray();
  }

  changes({ after, upTo, limit }: ChangeRange): readonly LogChange[] {
    const next = `WHERE +log IS NOT NULL AND idx > ?1 AND idx <= ?2 ORDER BY idx ${limitTo(3)}`;
    return readHeaders(this.sql, next, after, upTo, limit).map(
      ({ idx: index, log, name, key, start, count, timestamp }) => ({
        index,
        log,
        name,
        key,
        start,
        count,
        timestamp,
      }),
    );
  }

  /** A replaced entry stays in the index until garbage collection removes its row, so this skips those. */
  due({ prefix, after, limit, upTo }: NameRange): readonly DueEntry[] {
    const next = `
      AS it INDEXED BY entries_by_due
      WHERE due > max(?1, ?2) AND due < ?1 || CAST(x'FF' AS TEXT)
        AND +it.idx <= ?4 AND +it.idx >= ${lastRowOfKey("it.log", "it.key", "?4")}
      ORDER BY due ${limitTo(3)}`;
    return readHeaders(this.sql, next, prefix, after ?? "", limit, upTo).flatMap(({ due, log, key }) =>
      due === null || key === null ? [] : { due, log, key },
    );
  }

  endAt(log: LogId, upTo: Index): number {
    const last = readHeader(this.sql, LAST_BATCH, log, upTo);
    return last === null ? 0 : last.start + last.count;
  }

  batchEntries(range: BatchRange): readonly Entry[] {
    return readPage(this.sql, range);
  }

  hasSegments(): boolean {
    const query = "SELECT 1 FROM entries INDEXED BY entries_by_segment WHERE until IS NOT NULL LIMIT 1";
    return firstValue(this.sql, query) !== null;
  }

  names({ prefix, after, limit, upTo }: NameRange): readonly string[] {
    const living = `
      AS named INDEXED BY entries_by_living_name
      WHERE ${IS_IN_RANGE} AND kind <> 'delete' AND ${isNewest("?4")}
      ORDER BY name ${limitTo(3)}`;
    return readHeaders(this.sql, living, prefix, after ?? "", limit, upTo).flatMap(({ name }) => name ?? []);
  }

  forkNames(source: LogId, limit: number, upTo: Index): readonly string[] {
    const forks = `
      AS named
      WHERE log IN (
          SELECT DISTINCT log FROM entries WHERE source = ?1 AND idx <= ?3 ORDER BY log DESC ${limitTo(2)})
        AND name IS NOT NULL AND NOT ${IS_END} AND ${isNewest("?3")}`;
    const states = readHeaders(this.sql, forks, source, limit, upTo);
    // There are at most `limit` names, so they are sorted here.
    return states.flatMap(({ name }) => name ?? []).sort();
  }

  /**
   * Reads all heads in one statement, because starting a statement costs more than reading a row. The names
   * are bound as one JSON array, which avoids the limit on the number of parameters.
   */
  heads(names: readonly string[], upTo: Index): readonly LogHead[] {
    const query = `
      SELECT ${HEAD_COLUMNS}
      FROM json_each(?1) AS asked
      CROSS JOIN entries AS named ON named.idx = (
        SELECT idx FROM entries WHERE name = asked.value AND idx <= ?2 ORDER BY idx DESC LIMIT 1)
      CROSS JOIN entries AS last ON last.idx = ${lastRowOf("named.log", "?2")}`;
    return rowsOf(this.sql, query, JSON.stringify(names), upTo).map((row) => ({
      incarnation: toIncarnation(toHeader(row)),
      tail: toTail(toHeader(row.slice(HEADER_LENGTH))),
    }));
  }

  /** To count metadata entries, the query steps from key to key, past their older versions. */
  usages({ prefix, after, limit, upTo }: NameRange): readonly LogUsage[] {
    const query = `
      SELECT name,
        (WITH RECURSIVE keys (found) AS (
           SELECT ${firstKey("key >= ''")} WHERE named.name NOT GLOB '_*'
           UNION ALL
           SELECT ${firstKey(`key > iif(found ${APP_KEYS}, ${AFTER_APP_KEYS}, found)`)}
           FROM keys WHERE found IS NOT NULL)
         SELECT count(found) FROM keys WHERE found NOT ${APP_KEYS}) AS metadataKeys,
        EXISTS (
          SELECT 1 FROM entries AS anchor
          WHERE ${isKeyAnchor("named.log", "sets")} AND key ${APP_KEYS}) AS appKeys,
        (SELECT length(data) FROM entries
         WHERE idx = ${lastRowOfKey("named.log", `'${APP_SNAPSHOT_KEY}'`, "?4")}
           AND removes IS NULL) AS snapshot,
        (SELECT producer_bytes FROM emptied WHERE log = named.log) AS producers,
        EXISTS (SELECT 1 FROM entries WHERE source = named.log AND idx <= ?4) AS forks
      FROM entries AS named WHERE ${IS_IN_RANGE} AND ${isNewest("?4")}
      ORDER BY name ${limitTo(3)}`;
    const rows = this.sql
      .exec<{
        name: string;
        metadataKeys: number;
        appKeys: number;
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
      hasAppKeys: rows[at]?.appKeys === 1,
      hasForks: rows[at]?.forks === 1,
    }));
  }

  touched(after: Index, upTo: Index): readonly LogId[] {
    return this.#changed(after, upTo, IS_TOUCH);
  }

  claimed(after: Index, upTo: Index): readonly string[] {
    const isAlias = "key IS NOT NULL AND log IN (SELECT log FROM entries WHERE name = ?3)";
    const query = `
      SELECT coalesce(key, name) FROM entries NOT INDEXED
      WHERE idx > ?1 AND idx <= ?2 AND (${IS_BEGINNING} OR (${isAlias}))`;
    return column<string>(this.sql, query, after, upTo, ALIASES_LOG);
  }

  freed(after: Index, upTo: Index): readonly LogId[] {
    return this.#changed(after, upTo, IS_FREEING);
  }

  /** The incarnations that have a row matching `isOfKind`, and those that a new log has replaced. */
  #changed(after: Index, upTo: Index, isOfKind: string): readonly LogId[] {
    const query = `
      SELECT log FROM entries WHERE idx > ?1 AND idx <= ?2 AND ${isOfKind}
      UNION
      SELECT (SELECT log FROM entries WHERE name = named.name AND idx < named.idx ORDER BY idx DESC LIMIT 1)
      FROM entries AS named WHERE idx > ?1 AND idx <= ?2 AND ${IS_BEGINNING}`;
    return column<LogId | null>(this.sql, query, after, upTo).filter((log) => log !== null);
  }

  lastFreeing(after: Index, upTo: Index): Index | null {
    const query =
      "SELECT idx FROM entries WHERE frees = 1 AND idx > ? AND idx <= ? ORDER BY idx DESC LIMIT 1";
    return firstValue<Index>(this.sql, query, after, upTo);
  }

  largeLogs(after: Index, upTo: Index, bytesMin: number): readonly LogId[] {
    const query = "SELECT DISTINCT log FROM entries NOT INDEXED WHERE idx > ? AND idx <= ? AND bytes >= ?";
    return column<LogId>(this.sql, query, after, upTo, bytesMin);
  }
}

/**
 * An SQL expression for a log's first key that satisfies `isAfter` as of the entry ?4, or null if there is
 * none. The keys of removed metadata entries count too.
 */
function firstKey(isAfter: string, log = "named.log"): string {
  // `min(a, b)` is null if either is null. So an empty blob, which sorts after all text, stands for no key.
  const first = (change: KeyChange): string => `
    coalesce((
      SELECT min(key) FROM entries AS anchor
      WHERE ${isKeyAnchor(log, change)} AND ${isAfter} AND +idx <= ?4), x'')`;
  return `nullif(min(${first("sets")}, ${first("removes")}), x'')`;
}
