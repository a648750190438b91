/** The Worker of `npm run cost -- --check`. The variable `LOAD` says what its handlers do. */
import { env } from "cloudflare:workers";
import { handle, timberline } from "../../../src/index.ts";
import type { Workload } from "../../../src/tools/cli/cost.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const { LOAD = "", RECEIVER = "" } = env as { readonly LOAD?: string; readonly RECEIVER?: string };
const { handlers = 0, waitMs, emitting = 0, setsTimers, hasState }: Workload = JSON.parse(LOAD);
const options = { logs: "in/*", state: hasState ? { count: 0 } : undefined };

for (let at = 0; at < handlers; at += 1)
  handle(`handler-${at}`, options, async ({ seq }, { emit, state }) => {
    if (waitMs && at === handlers - 1) await fetch(RECEIVER);
    if (at < emitting) emit(`out-${at}`, { json: seq });
    if (setsTimers) emit(`out-${at}`, { json: seq }, { delay: "1s" });
    if (state) state.count += 1;
    return seq;
  });

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default timberline();
