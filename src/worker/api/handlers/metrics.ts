import { gauge, type Metric } from "../service/member-metrics.ts";
import type { HandlerOutput } from "./state.ts";

/** The metrics `timberline_handler_*`, over all shards. */
export const handlerMetrics: readonly Metric<HandlerOutput>[] = [
  gauge("lag_records", "Records that the handler has not handled yet.", ({ lag }) => lag),
  gauge(
    "lag_seconds",
    "How long its oldest unhandled record or undelivered output has waited.",
    (handler) => handler.lag_age_ms / 1000,
  ),
  gauge("dead_letters", "Its open dead letters.", (handler) => handler.dead_letters),
  gauge("failing_logs", "Its logs that wait for a retry.", (handler) => handler.failing_logs),
  gauge("stopped_logs", "Its logs that wait for an operator.", (handler) => handler.stopped_logs),
  gauge("paused", "1 if it is paused.", ({ status }) => status === "paused"),
  gauge(
    "complete",
    "0 if its numbers may be too low: a shard has no leader, or has not counted all its logs.",
    ({ complete }) => complete,
  ),
];
