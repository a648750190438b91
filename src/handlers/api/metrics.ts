import { gauge, type Metric } from "../../worker/api/service/member-metrics.ts";
import type { HandlerOutput } from "./status.ts";

/** The metrics `timberline_handler_*`, over all shards. */
export const handlerMetrics: readonly Metric<HandlerOutput>[] = [
  gauge("lag_records", "Records that the handler has not handled yet.", ({ lag }) => lag),
  gauge(
    "lag_seconds",
    "How long the handler's oldest unhandled record or undelivered output has waited.",
    (handler) => handler.lag_age_ms / 1000,
  ),
  gauge("dead_letters", "The handler's open dead letters.", (handler) => handler.dead_letters),
  gauge(
    "last_failed_call_timestamp_seconds",
    "When the handler last gave up on a call, or 0 if it has not for a day.",
    (handler) => (handler.last_failed_call?.at ?? 0) / 1000,
  ),
  gauge("timers", "The handler's timers that have not fired yet.", ({ timers }) => timers),
  gauge("failing_logs", "Logs that are waiting for a retry.", (handler) => handler.failing_logs),
  gauge("stopped_logs", "Logs that are waiting for an operator.", (handler) => handler.stopped_logs),
  gauge(
    "blocked",
    "1 if the deployed code does not fit the handler's data.",
    ({ status }) => status === "blocked",
  ),
  gauge(
    "held_back_records",
    "Records past their retention that the handler keeps in one of its logs.",
    (handler) => handler.held_back?.records ?? 0,
  ),
  gauge("paused", "1 if the handler is paused.", ({ status }) => status === "paused"),
  gauge(
    "complete",
    "0 if the handler's numbers may be too low: a shard has no leader, or has not counted all its logs.",
    ({ complete }) => complete,
  ),
];
