/**
 * Turns a handler's state and results into JSON (decision 44). A value that would come back as something else
 * is refused. A `Date` in the state, for example, would be a string at the next record, despite its type.
 */

import { whyNotJson } from "../client/exact-json.ts";
import { RESULT_BYTES_MAX, STATE_BYTES_MAX, type StoredState } from "../core/handlers/app-state.ts";
import type { StateShape } from "../isolate/declarations.ts";
import { describeThrown, NonRetryableError } from "./errors.ts";

type Migrate = (state: unknown, version: number) => unknown;

/** The runner and the Worker's reads both use this, so they always see the same state (decision 49). */
export function stateShapeOf(state: object, version: number, migrate: Migrate | undefined): StateShape {
  const json = stateJson(state);
  const initial = { json, version, fields: Object.keys(JSON.parse(json)) };
  return {
    initial,
    migrated: (stored) => (stored ? withNewFields(atVersion(stored, version, migrate), initial) : initial),
    toJson: stateJson,
  };
}

function atVersion(stored: StoredState, version: number, migrate: Migrate | undefined): StoredState {
  if (stored.version === version) return stored;
  if (stored.version > version)
    throw new Error(
      `The state has version ${stored.version}, but the code has only ${version}. Deploy the newer code.`,
    );
  try {
    return { ...stored, version, json: stateJson(migrate?.(JSON.parse(stored.json), stored.version)) };
  } catch (cause) {
    const [summary] = describeThrown(cause).split("\n");
    throw new Error(`The migration from version ${stored.version} to ${version} failed: ${summary}`);
  }
}

/** Adds the initial fields that a state has never got. It keeps a value that it already has. */
function withNewFields(stored: StoredState, initial: StoredState): StoredState {
  const known = new Set(stored.fields);
  if (initial.fields.every((field) => known.has(field))) return stored;
  const added = Object.entries(JSON.parse(initial.json)).filter(([field]) => !known.has(field));
  const json = stateJson({ ...Object.fromEntries(added), ...JSON.parse(stored.json) });
  return { ...stored, json, fields: [...known, ...added.map(([field]) => field)] };
}

/**
 * A log's state during a job. It is kept as text, and each run gets its own copy. So a run that fails, or
 * goes on after its timeout, can only change an object that nobody reads.
 */
export class JobState {
  readonly #stored: StoredState | null;
  readonly #migrated: StoredState;
  /** What the last successful run has left. */
  #saved: string | null = null;

  /** Throws the errors of `StateShape.migrated`. */
  constructor(shape: StateShape, stored: StoredState | null) {
    this.#stored = stored;
    this.#migrated = shape.migrated(stored);
  }

  /**
   * The state to store, or null if it is stored already. Initial values count as a change. Suppose that a
   * customer chooses the plan that is the default. They must keep it when the default changes.
   */
  get changed(): StoredState | null {
    const json = this.#saved;
    const isStored = this.#migrated === this.#stored && json === this.#stored.json;
    return json === null || isStored ? null : { ...this.#migrated, json };
  }

  copy(): object {
    return JSON.parse(this.#saved ?? this.#migrated.json);
  }

  /** Throws `NonRetryableError` and keeps the old state, if the new one is invalid. */
  save(state: unknown): void {
    this.#saved = stateJson(state);
  }
}

/** Throws `NonRetryableError` if the value can't be a state. */
export function stateJson(state: unknown): string {
  if (typeof state !== "object" || state === null || Array.isArray(state))
    throw new NonRetryableError("state must be a plain object.");
  return exactJson("state", state, STATE_BYTES_MAX);
}

/** Returns null for `undefined`. Throws `NonRetryableError` if the value can't be a result. */
export const resultJson = (result: unknown): string | null =>
  result === undefined ? null : exactJson("result", result, RESULT_BYTES_MAX);

const utf8 = new TextEncoder();

/** The size of a text in UTF-8. */
export const byteLength = (text: string): number =>
  /[\u0080-\uffff]/.test(text) ? utf8.encode(text).length : text.length;

function exactJson(name: string, value: unknown, bytesMax: number): string {
  const flaw = whyNotJson(name, value);
  if (flaw !== null) throw new NonRetryableError(flaw);
  const json = JSON.stringify(value);
  // A UTF-16 code unit takes at most three bytes, so a short text needs no count.
  if (3 * json.length > bytesMax && byteLength(json) > bytesMax)
    throw new NonRetryableError(`${name} has ${byteLength(json)} bytes of JSON. The limit is ${bytesMax}.`);
  return json;
}
