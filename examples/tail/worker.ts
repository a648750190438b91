/**
 * A Tail Worker that stores the console output and exceptions of other Workers in the log `workers`.
 *
 * Deploy it as `log-shipper`, with a service binding `LOG` to the entrypoint `TimberlineService` (see
 * docs/guides/library.md). Then add this to each Worker to watch, but not to the one that runs Timberline:
 *
 *     [[tail_consumers]]
 *     service = "log-shipper"
 */
import type { TimberlineService } from "timberline";

export default {
  async tail(events: TraceItem[], env: { LOG: Service<typeof TimberlineService> }): Promise<void> {
    const lines = events.map(({ eventTimestamp, scriptName, outcome, logs, exceptions }) =>
      JSON.stringify({ eventTimestamp, scriptName, outcome, logs, exceptions }),
    );
    const body = lines.join("\n");
    const response = await env.LOG.fetch("https://log/v1/logs/workers/ingest", { method: "POST", body });
    if (!response.ok) throw new Error(await response.text());
  },
};
