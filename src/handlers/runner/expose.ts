// The option `expose` of a handler (decision 66).

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { aSchema, checkedOptions, type TypeRule } from "../../client/arguments.ts";

/** What a handler offers to your users' tokens. */
export interface Exposure<Call = unknown, Field extends string = string> {
  /**
   * The JSON values that a token with the action `call` may send. They must also fit the handler's own
   * schema. Any other call gets `invalid-value`, and is not stored. The caller sees the whole result.
   */
  readonly call?: StandardSchemaV1<Call, unknown>;
  /** The top-level fields that a token with the action `state` may read and follow. */
  readonly state?: readonly Field[];
}

/** The part of a state that users see. Without a list, only an operator can read it, and gets all of it. */
export type ExposedState<State, Field extends keyof State> = keyof State extends Field
  ? State
  : Pick<State, Field>;

const aFieldList: TypeRule = [
  "a list of field names",
  (value) => Array.isArray(value) && value.every((field) => typeof field === "string"),
];

/** Throws a `TypeError`. A listed field may be optional, so the initial state need not have it. */
export function checkExposure(expose: Exposure, state: object | undefined): void {
  try {
    checkedOptions(expose, { call: aSchema, state: aFieldList });
  } catch (error) {
    throw new TypeError(`expose.${(error as Error).message}`);
  }
  if (expose.state !== undefined && state === undefined)
    throw new TypeError("expose.state needs the option state.");
}
