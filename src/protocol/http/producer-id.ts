import { PRODUCER_ID_LENGTH_MAX } from "../../core/log/limits.ts";

/** Visible ASCII without a comma. */
export const producerIdPattern = /^[!-+\--~]+$/;

/** Whether a value can be the name of a producer. */
export function isProducerId(value: unknown): boolean {
  return typeof value === "string" && value.length <= PRODUCER_ID_LENGTH_MAX && producerIdPattern.test(value);
}

/** Whether an id is one that `emit` appends with. It has spaces, so no append of a client can name it. */
export const isEmitProducerId = (id: string): boolean => /^handler [\w.-]{1,64} [\d.]{1,64}$/.test(id);

/** Whether a log can have this producer. Only a restore or an import takes all of these. */
export const isStoredProducerId = (id: string): boolean => isProducerId(id) || isEmitProducerId(id);
