// Finds what `JSON.stringify` would change without a word. A balance of `NaN`, for example, becomes null.

import { DEPTH_MAX } from "./schema.ts";

/** Returns a sentence about the value `name`, or null if it comes back from JSON as it is. */
export function whyNotJson(name: string, value: unknown): string | null {
  const flaw = flawIn(value, []);
  return flaw && `${name}${flaw}, which can't be stored as JSON.`;
}

/** The first part of a value that JSON would change, such as `.items[2] is NaN`. Null if there is none. */
function flawIn(value: unknown, parents: object[]): string | null {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return null;
  if (typeof value === "number" || value === undefined) return Number.isFinite(value) ? null : ` is ${value}`;
  if (typeof value !== "object") return ` is a ${typeof value}`;
  if (parents.includes(value)) return " is a circular reference";
  if (parents.length === DEPTH_MAX) return ` is more than ${DEPTH_MAX} levels deep`;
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
