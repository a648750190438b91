// What handlers add to the exports of `timberline`.

export { handle, handleBatch } from "./handle.ts";
export type {
  BatchContext,
  HandlerContext,
  HandlerOptions,
  HandlerRecord,
} from "./runner/definition.ts";
export { type HandlerErrorSource, onHandlerError } from "./runner/error-listener.ts";
export { NonRetryableError, RetryAfterError } from "./runner/errors.ts";
export type { Exposure } from "./runner/expose.ts";
export { TimberlineRunner } from "./runner/timberline-runner.ts";
export type { EmitOptions, TimerSchedule } from "./runner/timer-options.ts";
