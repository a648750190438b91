/** `npm start` runs worker.ts through this file, under Cloudflare's limits. The file is never deployed. */
import { TimberlineCache as Cache } from "timberline";
import { strictCache, strictObject, strictWorker } from "timberline/strict";
import * as worker from "./worker.ts";

export * from "./worker.ts";
// A Worker need not export the cache.
export const TimberlineCache = strictCache(Cache);
export const TimberlineNode = strictObject(worker.TimberlineNode);
export const TimberlineRunner = strictObject(worker.TimberlineRunner);

/** Keep the plan the same as `TIMBERLINE_PLAN` in wrangler.toml. Each start begins a new day of the free plan. */
export default strictWorker(worker.default, { plan: "free" });
