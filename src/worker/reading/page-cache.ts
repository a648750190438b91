// The origin side of the page cache (decision 26). `cached-reader.ts` requests pages from the entrypoint
// `TimberlineCache`. Cloudflare caches its responses, and collapses identical requests. On a miss, this file
// reads the page from the nodes. No token is checked here: the Worker does that before it asks the cache.

import { Context } from "hono";
import { pack } from "../../base/packed.ts";
import { clusterNameFrom } from "../../protocol/http/cluster-name.ts";
import { TIMEOUT_MS } from "../../protocol/http/parameters.ts";
import { internalProblem, ProblemError, problemResponse } from "../../protocol/http/problem.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { type FoundPage, isEmptyPage } from "../../protocol/transport/answers.ts";
import type { PageResult, PageStart } from "../../protocol/transport/requests.ts";
import { type Api, firstShardFor, linearizableRead } from "../../routing/context.ts";
import { ANONYMOUS } from "../auth/anonymous.ts";
import { WorkingSet, workingSets } from "../http/account.ts";
import { heldBytesOf } from "../http/held-bytes.ts";
import { type AppEnv, executionContextOf, scopeOf } from "../http/request-context.ts";
import { type OpenWatch, PageReader, type PageReadOptions } from "./page-reader.ts";

/**
 * How long the cache keeps a page that may change, in seconds. No cached read shows an older state of a log.
 */
export const FRESH_S = 2;

/**
 * How long the cache keeps an immutable page, in seconds. If a purge fails, deleted records stay cached this
 * long, but are not served.
 */
export const IMMUTABLE_S = 3_600;

/** What a reader asks the cache for. Every field is encoded in the URL. */
export interface CacheKey {
  /** Only changes the key, so that no page of an earlier cluster is served under a new name. */
  readonly cluster: string;
  readonly log: string;
  /** The tenant that pays for the work of the nodes. */
  readonly tenant: string;
  readonly from: PageStart;
  readonly until?: number | undefined;
  readonly limit: number;
  readonly max_bytes: number;
  /** See `PageQuery`. */
  readonly allowMissing?: true | undefined;
  /** An earlier page of the same request has renewed the log's time to live. */
  readonly isRenewed?: true | undefined;
  /** When the wait for records ends, in ms since the epoch. Absent if there is no wait. */
  readonly endsAt?: number | undefined;
  /**
   * Set to bypass a cached page from another incarnation of the log. Under this key, only a page of the named
   * incarnation is cached as immutable.
   */
  readonly incarnation?: string;
  /** Set to bypass a snapshot that was cached before the log was trimmed up to this record. */
  readonly afterTrim?: number | undefined;
}

/** The header with the `PageMetadata` of a response, as JSON. */
export const METADATA_HEADER = "Timberline-Page";

/** What a reader knows of a page in the cache before it loads the page into memory. */
export interface PageMetadata extends Pick<FoundPage, "index"> {
  /** The length of the packed page. */
  readonly bytes: number;
  /**
   * Pages with the same `incarnation` agree on each record. It changes with a deletion, a restore and a
   * split.
   */
  readonly incarnation: string;
  /** Whether the page is cached for `IMMUTABLE_S`. If so, its records may have been removed since. */
  readonly isImmutable: boolean;
}

/** The entrypoint `TimberlineCache`, as the Worker calls it. */
export interface PageCache {
  fetch(request: Request): Promise<Response>;
  purge(tag: string): Promise<void>;
}

/** Names the user who pays for a miss. It is no part of the key, because a tenant's users share its pages. */
const SUBJECT_HEADER = "Timberline-Subject";

export const cacheRequestOf = (key: CacheKey, subject?: string): Request =>
  new Request(`https://cache/page?${encodeURIComponent(JSON.stringify(key))}`, {
    headers: subject === undefined ? {} : { [SUBJECT_HEADER]: encodeURIComponent(subject) },
  });

/**
 * The cache of a request's Worker. Null if the Worker does not export the entrypoint, or its records must
 * stay in a jurisdiction.
 */
export function cacheOf(c: Context<AppEnv>): PageCache | null {
  if (c.env.TIMBERLINE_JURISDICTION) return null;
  return Reflect.get(executionContextOf(c)?.exports ?? {}, "TimberlineCache") ?? null;
}

/**
 * Asks the cache to drop the pages of a log. Nothing waits for this, because no guarantee depends on it. None
 * could, since Cloudflare allows only a few purges a minute.
 */
export function purgeCachedPages(c: Context<AppEnv>, log: string): void {
  const purged = cacheOf(c)?.purge(`${clusterNameFrom(c.env)}/${log}`);
  if (purged !== undefined) c.executionCtx.waitUntil(purged.catch(() => undefined));
}

/**
 * How long a page that may change is kept, in seconds. Only a read at a node renews a time to live, so a log
 * with a short one is not cached: it could expire while it is being read.
 */
export const cacheTtlS = ({ state }: PageResult): number =>
  (state.ttlS ?? Infinity) < 10 * FRESH_S ? 0 : FRESH_S;

/**
 * Answers a request of `cacheRequestOf` with a packed `PageResult`, or with a problem, which no cache keeps.
 */
export async function serveCacheMiss(
  request: Request,
  env: Env,
  api: Api,
  openWatch: OpenWatch,
): Promise<Response> {
  try {
    const key: CacheKey = JSON.parse(decodeURIComponent(new URL(request.url).search.slice(1)));
    const c = new Context<AppEnv>(request, { env });
    const { tenant } = key;
    const subject = decodeURIComponent(request.headers.get(SUBJECT_HEADER) ?? "") || undefined;
    c.set("tenant", tenant);
    c.set("subject", subject);
    workingSets.set(request, new WorkingSet(request, heldBytesOf(api).permit({ tenant, subject })));
    // The reader of an immutable page reads the log's head next, and that renews the log.
    const isRenewedElsewhere = (page: PageResult) => key.isRenewed ?? isImmutablePage(key.from, page);
    const terms = { timeout_ms: TIMEOUT_MS, isRenewedElsewhere };
    const { page, index, incarnation } = await readUncached(key, c, api, openWatch, terms);
    const isImmutable = (key.incarnation ?? incarnation) === incarnation && isImmutablePage(key.from, page);
    const body = pack([page]) as Uint8Array<ArrayBuffer>;
    const metadata: PageMetadata = { index, incarnation, isImmutable, bytes: body.length };
    const headers = {
      // With `max-age`, Cloudflare would serve an expired page whenever the next read fails.
      "Cache-Control": `s-maxage=${isImmutable ? IMMUTABLE_S : cacheTtlS(page)}`,
      "Cache-Tag": `${key.cluster}/${key.log}`,
      [METADATA_HEADER]: JSON.stringify(metadata),
    };
    return new Response(body, { headers });
  } catch (error) {
    return problemResponse(error instanceof ProblemError ? error : internalProblem(error));
  } finally {
    workingSets.get(request)?.clear();
  }
}

/**
 * Reads a page. The read is linearizable, because a partitioned node could return an arbitrarily old page,
 * which the cache would then serve as fresh.
 */
export async function readUncached(
  key: CacheKey,
  c: Context<AppEnv>,
  api: Api,
  openWatch: OpenWatch,
  terms: Pick<PageReadOptions, "timeout_ms" | "isRenewedElsewhere">,
): Promise<FoundPage & Pick<PageMetadata, "incarnation">> {
  const { world } = api;
  const { log, from, tenant, endsAt = 0 } = key;
  const onlyPublic = tenant === ANONYMOUS;
  const scope = scopeOf(c, world, terms.timeout_ms);
  const shard = await firstShardFor(api, scope);
  const options = { ...key, ...linearizableRead, ...terms, onlyPublic };
  const reader = new PageReader(c, { api, scope, shard }, log, options, openWatch);
  const { page, index } = await reader.page(from, Math.max(0, endsAt - world.now()));
  const incarnation = `${reader.shard.name} ${page.log} ${page.state.changedAt.incarnation}`;
  return { page, index, incarnation };
}

/**
 * Whether a page always has the same records: it begins at a sequence number, and no append can make it
 * longer.
 */
export const isImmutablePage = (from: PageStart, page: PageResult): boolean =>
  from.at === "seq" && !isEmptyPage(page) && (page.next < page.tail || page.state.closed);
