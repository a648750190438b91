// The Worker that gets deployed: both HTTP APIs, scheduled backups, and the classes that its bindings need.

import type { Env } from "./protocol/platform/env.ts";
import { scheduled } from "./worker/scheduled.ts";
import { wholeApp } from "./worker/timberline.ts";

export { TimberlineRunner } from "./handlers/runner/timberline-runner.ts";
export { TimberlineNode } from "./node/timberline-node.ts";
export { TimberlineCache } from "./worker/cache.ts";
export { TimberlineService } from "./worker/service.ts";

export default {
  fetch: (request: Request, env: Env, ctx?: ExecutionContext) => wholeApp.fetch(request, env, ctx),
  scheduled,
} satisfies ExportedHandler<Env>;
