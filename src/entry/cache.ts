import { WorkerEntrypoint } from "cloudflare:workers";
import type { Env } from "../protocol/platform/env.ts";
import { openWatch } from "../worker/reading/open-socket.ts";
import { serveCacheMiss } from "../worker/reading/page-cache.ts";
import { api } from "./isolate-api.ts";

/**
 * The entrypoint that serves pages of logs to Cloudflare's cache, which stores them and collapses identical
 * requests. The Worker calls it after it has checked the reader's token. Like the Durable Objects, it trusts
 * every Worker of the account that binds to it. Export it under this name, and turn the cache on for it
 * alone. If you call the API's `fetch` yourself, pass the execution context, so that it can find this class.
 * With `cf`, declare it as `exports.worker({ cache: { enabled: true } })`. To simulate the cache locally, see
 * `strictCache` in `timberline/strict`.
 *
 * A later version may redesign or remove this.
 * @experimental
 * @example
 * ```toml
 * [exports]
 * TimberlineCache = { type = "worker", cache = { enabled = true } }
 * ```
 */
export class TimberlineCache extends WorkerEntrypoint<Env> {
  /** Reads a page that the cache does not have. */
  override async fetch(request: Request): Promise<Response> {
    return serveCacheMiss(request, this.env, api, openWatch);
  }

  /** Drops the pages with a tag, unless Cloudflare refuses. An entrypoint can purge only its own answers. */
  async purge(tag: string): Promise<void> {
    await this.ctx.cache?.purge({ tags: [tag] });
  }
}
