/**
 * Turns a handler's state and results into JSON (decision 44). A value that would come back as something else
 * is refused. A `Date` in the state, for example, would be a string at the next record, despite its type.
 */

import { JSON_DEPTH_MAX } from "../../protocol/http/json-scanner.ts";
import type { StateShape } from "../isolate/declarations.ts";
import { RESULT_BYTES_MAX, STATE_BYTES_MAX, type StoredState } from "../rules/app-state.ts";
import { NonRetryableError } from "./errors.ts";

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

  /** What the next run gets a copy of. */
  get json(): string {
    return this.#saved ?? this.#migrated.json;
  }

  copy(): object {
    return JSON.parse(this.json);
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
  const flaw = flawIn(value, []);
  if (flaw !== null) throw new NonRetryableError(`${name}${flaw}, which can't be stored as JSON.`);
  const json = JSON.stringify(value);
  // A UTF-16 code unit takes at most three bytes, so a short text needs no count.
  if (3 * json.length > bytesMax && byteLength(json) > bytesMax)
    throw new NonRetryableError(`${name} has ${byteLength(json)} bytes of JSON. The limit is ${bytesMax}.`);
  return json;
}

/** The first part of a value that JSON would change, such as `.items[2] is NaN`. Null if there is none. */
function flawIn(value: unknown, parents: object[]): string | null {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return null;
  if (typeof value === "number" || value === undefined) return Number.isFinite(value) ? null : ` is ${value}`;
  if (typeof value !== "object") return ` is a ${typeof value}`;
  if (parents.includes(value)) return " is a circular reference";
  if (parents.length === JSON_DEPTH_MAX) return ` is more than ${JSON_DEPTH_MAX} levels deep`;
  parents.push(value);
  const flaw = Array.isArray(value) ? flawInItems(value, parents) : flawInFields(value, parents);
  parents.pop();
  return flaw;
}

function flawInItems(items: readonly unknown[], parents: object[]): string | null {
  for (let at = 0; at < items.length; at += 1) {
    const flaw = flawIn(items[at], parents);
    if (flaw !== null) return `[${at}]${flaw}`;
  }
  return Object.values(items).length === items.length ? null : " is an array with named fields";
}

function flawInFields(object: object, parents: object[]): string | null {
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    return ` is an instance of ${prototype.constructor?.name}`;
  for (const field of Object.keys(object)) {
    const member = (object as Record<string, unknown>)[field];
    // JSON leaves out a field that is undefined, which is how optional fields work anyway.
    const flaw = member === undefined ? null : flawIn(member, parents);
    if (flaw !== null) return `.${field}${flaw}`;
  }
  return null;
}
