import { PRODUCER_ID_LENGTH_MAX } from "../../core/log/limits.ts";

/** Visible ASCII without a comma. */
export const producerIdPattern = /^[!-+\--~]+$/;

/** Whether a value can be the name of a producer. */
export function isProducerId(value: unknown): boolean {
  return typeof value === "string" && value.length <= PRODUCER_ID_LENGTH_MAX && producerIdPattern.test(value);
}
