// The option `expose` of a handler (decision 66).

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { aSchema, checkedOptions, type TypeRule } from "../../client/arguments.ts";

/** What a handler offers to your users' tokens. */
export interface Exposure<Call = unknown, Field extends string = string> {
  /**
   * The JSON values that a token with the action `call` may send. The log stores this schema's output. Each
   * `expose.call` of the log must accept that unchanged, and the handler's own schema must accept it too.
   * Any other call gets `invalid-value`, and is not stored. The caller sees the whole result.
   *
   * So this schema may fill in defaults, strip keys or trim a string. To rename a key or convert a unit, use
   * the handler's own schema. A call with headers, or with an integer that JavaScript would round, also gets
   * `invalid-value`. Every handler of the log gets the call, even one without `expose`.
   */
  readonly call?: StandardSchemaV1<Call, unknown>;
  /**
   * The largest call of a user, in bytes, up to 1,000,000. It limits both the request's body and the stored
   * value. A larger call gets `too-large`, even if it repeats a call that was stored under a higher limit.
   * @default 16384
   */
  readonly maxCallBytes?: number;
  /**
   * The top-level fields that a token with the action `state` may read and follow. A follower gets no message
   * if only other fields change, except for a log's first change, and for a deployment that changes the
   * state's shape or this list.
   */
  readonly state?: readonly Field[];
}

/** The part of a state that users see. Without a list, only an operator can read it, and gets all of it. */
export type ExposedState<State, Field extends keyof State> = keyof State extends Field
  ? State
  : Pick<State, Field>;

export const DEFAULT_CALL_BYTES = 16_384;

/** Leaves room in a record for the header that names the caller. */
const CALL_BYTES_MAX = 1_000_000;

const aCallSize: TypeRule = [
  `a whole number from 1 to ${CALL_BYTES_MAX}`,
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= CALL_BYTES_MAX,
];

const aFieldList: TypeRule = [
  "a list of field names",
  (value) => Array.isArray(value) && value.every((field) => typeof field === "string"),
];

/** Throws a `TypeError`. A listed field may be optional, so the initial state need not have it. */
export function checkExposure(expose: Exposure, state: object | undefined): void {
  try {
    checkedOptions(expose, { call: aSchema, maxCallBytes: aCallSize, state: aFieldList });
  } catch (error) {
    throw new TypeError(`expose.${(error as Error).message}`);
  }
  if (expose.maxCallBytes !== undefined && expose.call === undefined)
    throw new TypeError("expose.maxCallBytes needs expose.call.");
  if (expose.state !== undefined && state === undefined)
    throw new TypeError("expose.state needs the option state.");
}
