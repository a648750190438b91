import type { Env } from "./http/env.ts";
import { wholeApp } from "./timberline.ts";

export { TimberlineCache } from "./cache.ts";
export { TimberlineService } from "./service.ts";
export { TimberlineNode } from "./sessions/timberline-node.ts";
export { TimberlineDeliverer } from "./streams/subscriptions/deliverer.ts";

export default {
  fetch: (request: Request, env: Env, ctx?: ExecutionContext) => wholeApp.fetch(request, env, ctx),
  /** For a cron trigger. */
  async scheduled({ scheduledTime }: ScheduledController, env: Env): Promise<void> {
    const { backUpOnSchedule } = await import("./scheduled/backups.ts");
    await backUpOnSchedule(env, scheduledTime);
  },
} satisfies ExportedHandler<Env>;
