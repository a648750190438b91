import { consumerKey, HANDLER_MARK } from "../../core/log/metadata.ts";
import { pack, unpack } from "../../core/log/packed.ts";
import type { MetadataEntry } from "../../core/log/view.ts";
import { type Declaration, handles } from "../../protocol/subscriptions/declarations.ts";
import { literalPrefix } from "../../protocol/subscriptions/glob.ts";
import type { LogEnds, Names } from "../../protocol/transport/requests.ts";
import type { Backend } from "../../routing/subscription-store.ts";

/** What holds for all logs of a handler: one metadata entry beside the subscriptions. Times are ms since the epoch. */
export interface Control {
  readonly createdAt: number;
  /** A log without a cursor begins at this time; 0: at its earliest record. */
  readonly from: number;
  readonly isPaused: boolean;
  /** Counts the replays of all logs. A cursor with another count goes back to the time `replayFrom`. */
  readonly replays: number;
  readonly replayFrom: number;
  /** Counts resumes and replays. A retry with another count is forgotten. */
  readonly resumes: number;
  /** When the request of the last change began. */
  readonly changedAt: number;
}

/** How far a handler is in one log. It is stored as a consumer of that log, so splits, deletions and backups take it along. */
export interface Cursor {
  readonly position: number;
  readonly replays: number;
  /** A batch that ended here has failed. So the records before this one come one at a time. */
  readonly singlyUntil: number;
  /** Null unless the last call has failed. `attempts` counts the calls that had the next record alone. */
  readonly retry: (Trouble & { readonly attempts: number; readonly resumes: number }) | null;
  readonly lastError: { readonly seq: number; readonly message: string; readonly at: number } | null;
}

/** Since when a log fails, and the pause before its next attempt. Without a pause it has stopped. */
export interface Trouble {
  readonly since: number;
  readonly pause: { readonly until: number; readonly ms: number } | null;
  /** A failure of the cluster, which no cursor has. */
  readonly error?: { readonly message: string; readonly at: number };
}

export const blankCursor: Cursor = { position: 0, replays: 0, singlyUntil: 0, retry: null, lastError: null };

/** The cursor in an entry of the incarnation `log`. A restore brings back only the position. */
export function cursorIn(
  entry: MetadataEntry | null | undefined,
  log: number,
  control: Control,
): Cursor | null {
  if (!entry) return null;
  const [position, , writtenFor = log, rest] = unpack(entry.value) as [number, null, number?, Cursor?];
  // The log was deleted and created again during the first call.
  if (writtenFor !== log) return null;
  const cursor = { ...blankCursor, ...rest, position };
  return cursor.retry?.resumes === control.resumes ? cursor : { ...cursor, retry: null };
}

const namesMax = 1_000;

/** The cursors of one handler. The methods throw the problems of `Router`. */
export class Cursors {
  readonly #backend: Backend;
  readonly #handler: Declaration;
  readonly #key: string;

  constructor(backend: Backend, handler: Declaration) {
    this.#backend = backend;
    this.#handler = handler;
    this.#key = consumerKey(HANDLER_MARK + handler.name);
  }

  /** Null: there is no such log. */
  async get(name: string, control: Control) {
    const query = { kind: "metadata-list", name, prefix: this.#key, after: null, limit: 1 } as const;
    const result = await this.#backend.query(query);
    if (result.kind !== "metadata-list") return null;
    const entry = result.entries.find(({ key }) => key === this.#key);
    return { log: result.log, version: entry?.version ?? 0, cursor: cursorIn(entry, result.log, control) };
  }

  /** Writes a cursor. It has no effect if the log is gone, or if a replay or another instance has written first. */
  async put(name: string, log: number, { position, ...rest }: Cursor, expectedVersion: number | null) {
    // It begins like the entry of any consumer: a position, and no lease.
    const value = pack([position, null, log, rest]);
    const command = { kind: "metadata", name, key: this.#key, value, expectedVersion } as const;
    const outcome = await this.#backend.command(command);
    // The previous write may be so recent that the leader can't tell the order. The expected version decides.
    const isLate = outcome.kind === "refused" && outcome.refusal.reason === "overtaken";
    return isLate ? this.#backend.command(command) : outcome;
  }

  /** Those of these logs that a shard has, with their cursors as `metadata`. */
  async ends(names: readonly string[], shard: number): Promise<readonly LogEnds[]> {
    return (await this.#backend.query({ kind: "ends", names, key: this.#key }, shard)).ends;
  }

  /** As `ends`, for all logs of the handler, page by page. */
  async *scan(shard: number): AsyncGenerator<readonly LogEnds[]> {
    const query = { kind: "names", prefix: literalPrefix(this.#handler.pattern), limit: namesMax } as const;
    for (let after: string | null = null; ; ) {
      const { names }: Names = await this.#backend.query({ ...query, after }, shard);
      const own = names.filter((name) => handles(this.#handler, name));
      if (names.length > 0) yield this.ends(own, shard);
      if (names.length < namesMax) return;
      after = names.at(-1) ?? null;
    }
  }
}
