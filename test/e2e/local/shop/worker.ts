import { handle, timberline } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

/** Each hop goes to another log, and so through all shards. */
handle<number>("relay", { logs: "hops/*", allowLoops: true }, ({ json: left }, { emit }) => {
  emit(left > 0 ? `hops/${left}` : "arrivals", { json: left - 1 });
});

handle<number, { DB: D1Database; PLAN: string }>("project", { logs: "arrivals" }, async ({ id }, { env }) => {
  await env.DB.prepare("INSERT OR IGNORE INTO arrivals VALUES (?, ?)").bind(id, env.PLAN).run();
});

export default timberline({ basePath: "/log", authorize: () => null });
