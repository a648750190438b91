// Reads the pages of one request from the nodes, including the waiting of a long poll. The pages may come
// from different nodes, but never go back in time: each read carries the commit index of the previous one.

import type { Context } from "hono";
import { epochBefore } from "../../log/epochs.ts";
import { nullIfProblem } from "../../protocol/http/problem.ts";
import {
  type FoundPage,
  isEndOfClosedLog,
  isMissingLogPage,
  withoutRecords,
} from "../../protocol/transport/answers.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import { type NodeId, toIndex } from "../../raft/types.ts";
import {
  type Consistency,
  capLongPollMs,
  executeCommand,
  RENEWALS_MAX,
  type RequestContext,
  renewLog,
  requireLogFound,
} from "../../routing/context.ts";
import { assertContinues, refusalProblem } from "../../routing/refusal.ts";
import type { Shard } from "../../routing/shard.ts";
import type { RequestScope } from "../../routing/world.ts";
import { type AppEnv, scopeOf } from "../http/request-context.ts";
import { Renewals } from "./renewals.ts";

/** How all pages of one request are read. */
export interface PageReadOptions extends Consistency {
  /** The maximum number of records of a page. */
  readonly limit: number;
  readonly max_bytes: number;
  /** The end of the range, exclusive. Defaults to the tail. */
  readonly until?: number | undefined;
  /** See `PageQuery`. */
  readonly onlyPublic?: boolean;
  readonly allowMissing?: true | undefined;
  /** Whether another read renews the log's time to live for this page. */
  readonly isRenewedElsewhere?: (page: PageResult) => boolean;
}

/** Reads pages of one log: from the nodes, or through the cache. */
export type PageSource = Pick<PageReader, "page" | "follow" | "close">;

/** Notifies a reader when a log changes. */
export interface Watch {
  /**
   * Aborts when the log changes, or when the watch is lost. Its reason is `"moved"` if a split has moved the
   * log, and `"silent"` if its node hangs or sends all its readers away.
   */
  readonly fired: AbortSignal;
  close(): void;
}

/** Opens a watch in the context's shard. Null if there is none now. */
export type OpenWatch = (ctx: RequestContext, log: string, after: FoundPage) => Promise<Watch | null>;

/**
 * If the log changed within this time, it will probably change again soon. A reader then first waits this
 * long inside a node, so that a busy log needs no watch.
 */
const BRIEF_MS = 1_000;

/**
 * Reads pages of one log, for one request. A node is billed while an RPC waits in it, so the reader of a
 * quiet log waits on a watch instead, whose socket lets the node hibernate.
 */
export class PageReader {
  readonly #c: Context<AppEnv>;
  readonly #ctx: RequestContext;
  readonly #log: string;
  readonly #options: PageReadOptions;
  /**
   * The committed index of the last page. A later page is never older, even if it comes from another node.
   */
  #seenIndex: number;
  /**
   * Whether a missing log reads as empty. Once we have seen the log, this is false, so a deletion is an
   * error.
   */
  #allowMissing: boolean;
  #shard: Shard;
  /** The node of the last page. */
  #node: NodeId | undefined;
  readonly #renewals = new Renewals(RENEWALS_MAX);
  readonly #openWatch: OpenWatch;
  /** The empty page at the tail, if the last page reached it. */
  #end: FoundPage | null = null;
  /** The watch that is open at `#end`. */
  #watch: Watch | null = null;

  /** Each page gets its own deadline, so the deadline of `ctx` is ignored. */
  constructor(
    c: Context<AppEnv>,
    ctx: RequestContext,
    log: string,
    options: PageReadOptions,
    openWatch: OpenWatch,
  ) {
    this.#openWatch = openWatch;
    this.#c = c;
    this.#ctx = ctx;
    this.#log = log;
    this.#options = options;
    this.#seenIndex = options.min_index;
    this.#allowMissing = options.allowMissing === true;
    this.#shard = ctx.shard;
  }

  /**
   * The shard of the last page. A socket must open there: the page's index and its id of the log mean nothing
   * in other shards.
   */
  get shard(): Shard {
    return this.#shard;
  }

  /**
   * Reads a page, and waits only if it is empty. The first read shows whether more can come, and how long the
   * log lives. Throws the problems `log-not-found` and `log-gone`, and those of `assertContinues`.
   */
  page(from: PageStart, waitMs: number): Promise<FoundPage> {
    return this.#read(from, waitMs, null).finally(() => this.close());
  }

  /**
   * Reads the next page of a live read. At the tail it only waits, and does not wake the shard. The caller
   * must `close` the reader afterwards. Throws the same problems as `page`.
   *
   * Returns null once the request has used up its renewals. That is no error: the live read ends as if its
   * time were over, and the client sends a new request.
   */
  async follow(seq: number, waitMs: number): Promise<PageResult | null> {
    if (this.#renewals.areUsedUp(this.#ctx.api.world.now())) return null;
    const known = this.#end?.page.from === seq ? this.#end : null;
    const epoch = known === null ? undefined : epochBefore(known.page.state, seq);
    return (await this.#read({ at: "seq", seq, ...(epoch !== undefined && { epoch }) }, waitMs, known)).page;
  }

  /**
   * Makes a request try the node of the last page first. A nearer node that failed to serve that page may be
   * cut off from the shard, and would then hear of no new records.
   */
  atSameNode(scope: RequestScope): RequestScope {
    return { ...scope, preferred: this.#node };
  }

  /** Closes the watch. */
  close(): void {
    this.#watch?.close();
    this.#watch = null;
  }

  async #read(from: PageStart, waitMs: number, known: FoundPage | null): Promise<FoundPage> {
    const { timeout_ms, until } = this.#options;
    const scope = scopeOf(this.#c, this.#ctx.api.world, timeout_ms);
    const first = known ?? (await this.#firstPage(scope, from));
    assertContinues(from, first.page, this.#log);
    await this.#renew(scope, first.page);
    if (waitMs === 0 || from.at === "snapshot" || !mayGrow(first.page, until)) return first;
    // A fixed deadline keeps the wait from starting over if it moves to another node or shard. Otherwise a
    // log with a time to live could expire while its reader waits.
    const ms = capLongPollMs(first.page.state, waitMs);
    const second = await this.#wait({ ...scope, deadline: scope.deadline + ms }, first, ms);
    // Records that came meanwhile may be trimmed already.
    assertContinues(from, second.page, this.#log);
    return second;
  }

  /**
   * Suppose that 3,000 records expire while their shard sleeps. A read from the earliest one would get the
   * first thousand and wake the shard, whose sweep then takes the reader's second page. So a reader without
   * a position has the leader sweep first. A local read wakes nobody, and must not need a leader.
   */
  async #firstPage(scope: RequestScope, from: PageStart): Promise<FoundPage> {
    const { consistency } = this.#options;
    const found = await this.#ask(scope, from, 0, consistency);
    const isFloating = from.at !== "seq" && consistency === "linearizable";
    if (!isFloating || !isOverdue(found.page, this.#ctx.api.world.now())) return found;
    const sweep = { kind: "renew", name: this.#log, touch: false, sweeps: true } as const;
    const swept = await executeCommand(this.#context(scope), sweep).catch(nullIfProblem);
    return (swept?.state.earliest ?? 0) > found.page.from ? this.#ask(scope, from, 0, consistency) : found;
  }

  /**
   * Renews the log's time to live if that is due. Otherwise it still asks the leader whether the log has
   * expired.
   */
  #renew(scope: RequestScope, page: PageResult): Promise<void> {
    const now = this.#ctx.api.world.now();
    const isCovered = this.#renewals.covers(now) || this.#options.isRenewedElsewhere?.(page);
    this.#renewals.note(page.state, now);
    return renewLog(this.#context(scope), this.#log, page.state, !isCovered);
  }

  /**
   * Waits for what follows an empty page. That page was as fresh as asked for, and the next one is not older.
   */
  async #wait(scope: RequestScope, empty: FoundPage, waitMs: number): Promise<FoundPage> {
    const { world } = this.#ctx.api;
    const { from: seq, timestamp } = empty.page;
    const endsAt = Math.min(world.now() + waitMs, scope.deadline - this.#options.timeout_ms);
    const inNode = (ms: number): Promise<FoundPage> => this.#ask(scope, { at: "seq", seq }, ms, "local");
    const isChanged = ({ page }: FoundPage): boolean =>
      page.tail !== seq || isEndOfClosedLog(page) || isMissingLogPage(page) !== isMissingLogPage(empty.page);
    if (this.#watch === null) {
      if (waitMs <= BRIEF_MS) return inNode(waitMs);
      const soon = Math.abs(world.now() - timestamp) < BRIEF_MS ? await inNode(BRIEF_MS) : empty;
      if (isChanged(soon)) return soon;
      const ctx = { ...this.#context({ ...scope, deadline: endsAt }), shard: this.#shard };
      this.#watch = await this.#openWatch(ctx, this.#log, empty);
    }
    const fired = this.#watch?.fired;
    if (fired?.aborted === false) await world.sleep(Math.max(0, endsAt - world.now()), fired);
    if (fired?.aborted === false) return empty;
    this.close();
    if (fired?.reason === "moved" || fired?.reason === "silent") {
      // A split or a hanging node fires many watches at once. If all those readers then waited inside the
      // next node, it would run out of room. So each one checks without waiting, and opens a new watch.
      const { name } = this.#shard;
      const there = await inNode(0);
      if (isChanged(there)) return there;
      if (this.#shard.name !== name || fired.reason === "silent")
        return this.#wait(scope, there, endsAt - world.now());
    }
    // Read with a wait, because this node may learn of the change later than the one that fired the watch.
    return inNode(endsAt - world.now());
  }

  #context(scope: RequestScope): RequestContext {
    return { ...this.#ctx, scope: this.atSameNode(scope) };
  }

  /**
   * Asks for a page. However many nodes are asked, the wait ends `timeout_ms` before the deadline of `scope`,
   * or earlier.
   */
  async #ask(
    scope: RequestScope,
    from: PageStart,
    waitMs: number,
    consistency: Consistency["consistency"],
  ): Promise<FoundPage> {
    const { timeout_ms, max_bytes: bytesMax, limit: recordsMax, until = null, onlyPublic } = this.#options;
    const { world, shards } = this.#ctx.api;
    const minIndex = toIndex(this.#seenIndex);
    const allowMissing = this.#allowMissing;
    const range = { from, until, recordsMax, bytesMax, ...(allowMissing && { allowMissing }) };
    const asked = { kind: "page", name: this.#log, ...range, ...(onlyPublic && { onlyPublic }) } as const;
    const answer = await shards.query(this.atSameNode(scope), this.#ctx.shard, this.#log, () => {
      const leftMs = Math.max(0, Math.min(waitMs, scope.deadline - timeout_ms - world.now()));
      return { kind: "query", query: { ...asked, waitMs: leftMs }, consistency, minIndex };
    });
    this.#seenIndex = answer.index;
    this.#shard = answer.shard;
    this.#node = answer.node;
    const page = requireLogFound(answer, this.#log);
    const { index } = answer;
    // The node checks this too, but no private page may ever reach the shared cache of anonymous readers.
    if (onlyPublic && !page.state.public) throw refusalProblem({ reason: "log-not-found" }, this.#log);
    this.#allowMissing = isMissingLogPage(page);
    this.#end =
      page.next === page.tail ? { page: { ...withoutRecords(page), from: page.next }, index } : null;
    return { page, index };
  }
}

/** Whether a page is empty, but more records can come. */
export function mayGrow(page: PageResult, until: number = Number.POSITIVE_INFINITY): boolean {
  return page.from === page.tail && page.from < until && !isEndOfClosedLog(page);
}

/** Whether a page is not the last, and begins with a record that is past the log's retention. */
function isOverdue({ complete, from, tail, batches: [first], state }: PageResult, now: number): boolean {
  const { ageMs, records } = state.retention;
  if (complete || first === undefined) return false;
  return now - first.timestamp > (ageMs ?? Infinity) || tail - from > (records ?? Infinity);
}
