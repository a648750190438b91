// What handlers add to the exports of `timberline`.

export { handle, handleBatch } from "./handle.ts";
export type {
  BatchContext,
  EmitOptions,
  HandlerContext,
  HandlerOptions,
  HandlerRecord,
} from "./runner/definition.ts";
export { NonRetryableError, RetryAfterError } from "./runner/errors.ts";
export type { Exposure } from "./runner/expose.ts";
export type { TimerSchedule } from "./runner/named-timers.ts";
export { TimberlineRunner } from "./runner/timberline-runner.ts";
