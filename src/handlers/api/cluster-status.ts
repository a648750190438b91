import * as z from "../../protocol/http/zod.ts";
import type { LayerStatus } from "../../worker/api/layer-api.ts";
import { formatMetrics } from "../../worker/api/service/member-metrics.ts";
import { handlerMetrics } from "./metrics.ts";
import { handlerSummary, knownHandlers } from "./status.ts";

/** The handlers' part of the cluster's status and metrics. */
export const handlerStatus = {
  fields: {
    handlers: z
      .array(handlerSummary)
      .optional()
      .describe(
        "The progress of each handler in the shards that this status covers. Absent if there are no " +
          "handlers.",
      ),
  },

  factsOf(reports) {
    const handlers = knownHandlers(reports).map(({ logs: _, ...summary }) => summary);
    return handlers.length > 0 ? { handlers } : {};
  },

  metricsOf: (reports, cluster) =>
    formatMetrics("timberline_handler_", handlerMetrics, knownHandlers(reports), ({ name }) => ({
      cluster,
      handler: name,
    })),
} satisfies LayerStatus;
