// Reads a log through Cloudflare's cache, so that many readers share one RPC to a node (decision 26).
// Readers only share a page if they ask for the same URL, so this file keeps their cache keys alike.
//
// A cached read never shows a state older than `FRESH_S`. Immutable pages are cached for much longer, so each
// is checked against the log's recent state before it is served.

import type { Context } from "hono";
import { unpack } from "../../base/packed.ts";
import { awaitWithTimeout } from "../../isolate/time.ts";
import { clusterNameFrom } from "../../protocol/http/cluster-name.ts";
import { ProblemError, problemOfResponse } from "../../protocol/http/problem.ts";
import type { ProblemName } from "../../protocol/http/problem-table.ts";
import { type FoundPage, isEmptyPage } from "../../protocol/transport/answers.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import { type Api, RENEWALS_MAX } from "../../routing/context.ts";
import { assertContinues } from "../../routing/refusal.ts";
import { ANONYMOUS } from "../auth/anonymous.ts";
import { overMemoryQuota, workingSets } from "../http/account.ts";
import type { AppEnv } from "../http/request-context.ts";
import { openWatch } from "./open-socket.ts";
import {
  type CacheKey,
  cacheOf,
  cacheRequestOf,
  cacheTtlS,
  METADATA_HEADER,
  type PageCache,
  type PageMetadata,
  readUncached,
} from "./page-cache.ts";
import { mayGrow, type PageSource } from "./page-reader.ts";
import { Renewals } from "./renewals.ts";

type Options = Pick<CacheKey, "limit" | "max_bytes" | "until" | "allowMissing"> & {
  readonly timeout_ms: number;
};

/**
 * How many subrequests one request may make to the cache. Cloudflare allows a request 32 Worker
 * invocations.
 */
const SUBREQUESTS_MAX = 28;

/**
 * Limits on the cost of an anonymous event stream. A page takes up to three subrequests, so a request makes
 * at most eight.
 */
const anonymous = {
  /** No page begins after this many subrequests. */
  subrequestsMax: 6,
  /** Each poll of a quiet log wakes its nodes. */
  emptyPollsMax: 2,
  /** A renewal writes about half of the rows that such a request may cost. */
  renewalsMax: 1,
  /** The wait of each poll. It is long enough to select the longest of `windowsMs`. */
  waitMs: 20_000,
};

/**
 * A page is not loaded until its reader has memory for it. These set how often and how long it polls for
 * that.
 */
const PERMIT_POLL_MS = 50;
const PERMIT_WAIT_MS_MAX = 5_000;

/** The memory that a loaded page must leave free, so that there is room to build a response from it. */
const SPARE_BYTES = 2 * 1_048_576;

/** A response of the cache whose body is not read yet. */
interface UnreadPage extends PageMetadata {
  readonly response: Response;
}

/**
 * Waits end at a multiple of one of these times, in ms. So the readers of a log ask for the same URL, and the
 * cache collapses their requests.
 */
const windowsMs = [16_000, 8_000, 4_000, 2_000, 1_000];

/** The problems that would tell an anonymous reader which names exist. */
const absences: readonly ProblemName[] = ["log-not-found", "log-gone"];

/**
 * Reads pages of one log through the cache, for one request that is already authorized. If the Worker has no
 * cache, it reads from the nodes by the same rules.
 */
export class CachedReader implements PageSource {
  readonly #c: Context<AppEnv>;
  readonly #api: Api;
  readonly #options: Options;
  readonly #scope: Pick<CacheKey, "cluster" | "log" | "tenant">;
  readonly #renewals: Renewals;
  #subrequests = 0;
  #emptyPolls = 0;
  /** The log's first record, if a read has found earlier ones trimmed. */
  #earliest: number | undefined;

  constructor(c: Context<AppEnv>, api: Api, log: string, options: Options) {
    this.#c = c;
    this.#api = api;
    this.#options = options;
    this.#scope = { cluster: clusterNameFrom(c.env), log, tenant: c.get("tenant") ?? "" };
    this.#renewals = new Renewals(this.#scope.tenant === ANONYMOUS ? anonymous.renewalsMax : RENEWALS_MAX);
  }

  /** Like `PageReader.page`, but the page may be `FRESH_S` old, and the wait may end early. */
  async page(from: PageStart, waitMs: number): Promise<FoundPage> {
    const { world } = this.#api;
    const { limit, max_bytes, allowMissing, until = Infinity } = this.#options;
    const now = world.now();
    const latest = now + waitMs;
    // A window is shorter than the wait, so a reader that asks again immediately gets the next window, even
    // if clocks differ.
    const windowMs = windowsMs.find((ms) => ms <= 0.8 * waitMs);
    const endsAt = from.at === "snapshot" ? undefined : windowMs && latest - (latest % windowMs);
    // Readers of a growing log each have a different `until`. Leave it out of the key if the page ends before
    // it anyway, so that they share the page.
    const isFar = until === Infinity || (from.at === "seq" && from.seq + limit < until);
    const key = { ...this.#scope, from, until: isFar ? undefined : until, limit, max_bytes, endsAt };
    const isRenewed = this.#renewals.covers(now) || undefined;
    const { page, index } = await this.#read({ ...key, allowMissing, isRenewed });
    this.#renewals.note(page.state, now);
    // A reader that gets an empty page too early would ask for it again and again, until the cache drops it.
    const restMs = Math.min((endsAt ?? latest) - world.now(), cacheTtlS(page) * 1_000);
    if (restMs > 0 && from.at !== "snapshot" && mayGrow(page, until)) await world.sleep(restMs);
    // The index would tell an anonymous reader how busy the other logs are.
    return { page, index: this.#scope.tenant === ANONYMOUS ? 0 : index };
  }

  /** Like `PageReader.follow`. It also returns null once the request has used up its subrequests. */
  async follow(seq: number, waitMs: number): Promise<PageResult | null> {
    const isAnonymous = this.#scope.tenant === ANONYMOUS;
    const isSpent = isAnonymous
      ? this.#subrequests >= anonymous.subrequestsMax || this.#emptyPolls >= anonymous.emptyPollsMax
      : this.#subrequests >= SUBREQUESTS_MAX;
    if (isSpent || this.#renewals.areUsedUp(this.#api.world.now())) return null;
    const { page } = await this.page({ at: "seq", seq }, isAnonymous ? anonymous.waitMs : waitMs);
    // After a renewal, the request can't afford to wake the nodes a second time.
    if (isEmptyPage(page)) this.#emptyPolls += page.state.ttlS === null ? 1 : anonymous.emptyPollsMax;
    return page;
  }

  close(): void {}

  /**
   * Throws the problems of a read. An anonymous reader gets the same refusal for a private log as for a
   * missing one.
   */
  async #read(key: CacheKey): Promise<FoundPage> {
    const cache = cacheOf(this.#c);
    try {
      if (cache !== null) return await this.#readCached(cache, key);
      this.#subrequests += 1;
      return await readUncached(key, this.#c, this.#api, openWatch, {
        timeout_ms: this.#options.timeout_ms,
        isRenewedElsewhere: () => key.isRenewed === true,
      });
    } catch (error) {
      if (!(error instanceof ProblemError)) throw error;
      // A reader whose records were trimmed asks for the snapshot next. A cached snapshot from before the
      // trim would lead it to the same trimmed records, so remember the trim for the cache key.
      if (error.kind === "trimmed") this.#earliest = Number(error.options.members?.earliest);
      throw (absences.includes(error.kind) && this.#c.get("refusal")) || error;
    }
  }

  /**
   * Reads a page from the cache. An immutable page may be an hour old, and its log may have been trimmed,
   * recreated or made private since. So we check it against the log's head: the empty page at its tail, which
   * is cached only briefly. The page's bytes are loaded last, so that no request holds them while it waits.
   */
  async #readCached(cache: PageCache, key: CacheKey): Promise<FoundPage> {
    let kept = await this.#open(cache, { ...key, afterTrim: this.#earliest });
    try {
      if (!kept.isImmutable) return await this.#load(kept);
      const head = await this.#open(cache, {
        ...this.#scope,
        from: { at: "tail" },
        limit: 1,
        max_bytes: 1,
        isRenewed: key.isRenewed,
      });
      const { page: present } = await this.#load(head);
      if (kept.incarnation !== head.incarnation) {
        discard(kept);
        kept = await this.#open(cache, { ...key, incarnation: head.incarnation });
      }
      // A page that was read after the head needs no check.
      if (kept.incarnation !== head.incarnation || kept.index >= head.index) return await this.#load(kept);
      assertContinues(key.from, present, key.log);
      const { from, next, complete, batches } = (await this.#load(kept)).page;
      return { page: { ...present, from, next, complete, batches }, index: head.index };
    } finally {
      discard(kept);
    }
  }

  async #open(cache: PageCache, key: CacheKey): Promise<UnreadPage> {
    this.#subrequests += 1;
    const waitMs = Math.max(0, (key.endsAt ?? 0) - this.#api.world.now());
    const response = await this.#inTime(cache.fetch(cacheRequestOf(key, this.#c.get("subject"))), waitMs);
    const metadata = response.headers.get(METADATA_HEADER);
    if (metadata !== null) return { ...(JSON.parse(metadata) as PageMetadata), response };
    throw await this.#inTime(problemOfResponse(response));
  }

  /**
   * Loads a page into memory, as soon as its sender has room. Throws `too-many-requests` if that takes too
   * long.
   */
  async #load({ response, bytes, index }: UnreadPage): Promise<FoundPage> {
    const workingSet = workingSets.get(this.#c.req.raw);
    // Reserve twice the size, because the runtime holds the chunks while it concatenates them.
    for (let ms = 0; workingSet?.tryAdd(2 * bytes, SPARE_BYTES) === false; ms += PERMIT_POLL_MS) {
      if (ms >= Math.min(PERMIT_WAIT_MS_MAX, this.#options.timeout_ms)) throw overMemoryQuota();
      await this.#api.world.sleep(PERMIT_POLL_MS);
    }
    return { page: unpack(await this.#inTime(response.bytes()))[0] as PageResult, index };
  }

  #inTime<T>(answer: Promise<T>, waitMs = 0): Promise<T> {
    const unavailable = (cause?: unknown) =>
      new ProblemError("unavailable", "The cache did not answer.", { cause });
    return awaitWithTimeout(this.#options.timeout_ms + waitMs, answer, unavailable).catch(
      (cause: unknown) => {
        throw unavailable(cause);
      },
    );
  }
}

function discard({ response }: UnreadPage): void {
  if (!response.bodyUsed) response.body?.cancel().catch(() => undefined);
}
