/** `npm start` runs worker.ts through this file, under Cloudflare's limits. The file is never deployed. */
import { strictObject, strictWorker } from "timberline/strict";
import * as worker from "./worker.ts";

export * from "./worker.ts";
export const TimberlineNode = strictObject(worker.TimberlineNode);
export const TimberlineRunner = strictObject(worker.TimberlineRunner);

/** Keep the plan in sync with `TIMBERLINE_PLAN` in wrangler.toml. Restarting resets the daily limits. */
export default strictWorker(worker.default, { plan: "free" });
