/**
 * The application's state in one log, and the results of its calls (decision 44).
 *
 * Both are metadata of that log itself. So they move with it in a split, and end with it.
 */

import { BatchReader } from "../../log/records.ts";
import { callIn } from "./call-header.ts";

/** The largest state and the largest result, in bytes of JSON. */
export const STATE_BYTES_MAX = 131_072;
export const RESULT_BYTES_MAX = 65_536;

/** How long a retried call is sure to get its result (thesis §6.3). The extra hour allows for clock skew. */
export const RESULT_MEMORY_MS = 25 * 3_600_000;

/** A log's state, with what later code must know to use it (decision 49). */
export interface StoredState {
  readonly json: string;
  /** The handler's option `version` in the code that wrote the state. */
  readonly version: number;
  /**
   * All fields of the initial state that this one has ever got. Suppose that a function deletes `lamp` when
   * the last one is sold. Without this list, `lamp` would look like a new field, and come back.
   */
  readonly fields: readonly string[];
}

/** Roughly the size of a stored state. */
export const stateBytes = (state: StoredState | null): number =>
  state?.fields.reduce((sum, field) => sum + field.length, state.json.length) ?? 0;

/** A handler's state in one log. It is first stored when the handler has applied a record. */
export interface AppState {
  readonly state: StoredState;
  /** How often the state has changed. */
  readonly revision: number;
}

/** What the function returned as JSON (null for `undefined`), or why the handler gave up on the call. */
export type CallResult = { readonly seq: number; readonly at: number } & (
  | { readonly json: string | null }
  | { readonly error: string }
);

/** The handler that the only record of a batch calls, if any. */
export function calleeOf(batch: Uint8Array): string | undefined {
  const reader = new BatchReader(batch);
  const headers = reader.left === 1 && reader.next() ? reader.headers() : [];
  return callIn(headers)?.handler;
}

export const isCallTo = (handler: string, batch: Uint8Array): boolean => calleeOf(batch) === handler;

/**
 * Whether a call's result is still needed. A failure stays as long as its record does. Its caller was told
 * that the command had no effect, so a replay must skip it even a year later.
 */
export const mustKeepResult = (result: CallResult, earliest: number, now: number): boolean =>
  now < result.at + RESULT_MEMORY_MS || ("error" in result && result.seq >= earliest);
