/**
 * Brings a stored state to the shape that the code expects (decisions 49 and 63). The runner and the Worker's
 * reads both use this, so they always see the same state.
 */

import type { StateShape } from "../isolate/declarations.ts";
import { tooNewError } from "../rules/accepted.ts";
import type { StoredState } from "../rules/app-state.ts";
import { describeThrown, OldCodeError } from "./errors.ts";
import { stateJson } from "./state.ts";

/** The steps of a migration, each under the version that it leads to. */
export type Migrations = Readonly<Record<number, (old: never) => object>>;

export function stateShapeOf(state: object, version: number, migrations: Migrations): StateShape {
  const json = stateJson(state);
  const initial = { json, version, fields: fieldsIn(json) };
  return {
    initial,
    migrated: (stored) => (stored ? atVersion(stored, initial, migrations) : initial),
    toJson: stateJson,
  };
}

const fieldsIn = (json: string): readonly string[] => Object.keys(JSON.parse(json));

function atVersion(stored: StoredState, initial: StoredState, migrations: Migrations): StoredState {
  const { version } = initial;
  if (stored.version === version) return withNewFields(stored, initial);
  if (stored.version > version) throw new OldCodeError(tooNewError("The state", stored.version, version));

  let before = stored;
  while (before.version < version - 1) before = afterStep(before, migrations);
  const { json, fields } = afterStep(before, migrations);

  // Suppose that `lamp` is sold out and deleted, and a step renames it. If `lamps` then got its initial
  // value, the lamps would be sold again. Only the step can know the right value.
  const received = new Set([...before.fields, ...fieldsIn(before.json), ...fields]);
  const missing = initial.fields.find((field) => !received.has(field));
  if (missing === undefined) return { ...initial, json };
  throw new Error(
    `The migration lacks the field "${missing}". Add it to the last step, migrations[${version}].`,
  );
}

/**
 * Migrates a state by one version. The result's `fields` are those that the step names, even as `undefined`,
 * and those deleted before it.
 */
function afterStep(before: StoredState, migrations: Migrations): StoredState {
  const version = before.version + 1;
  const step = migrations[version];
  const subject = `The migration from version ${before.version} to ${version}`;
  if (step === undefined) throw new Error(`${subject} is missing. Add migrations[${version}].`);

  const old: object = JSON.parse(before.json);
  // If this step drops a field and a later version uses its name again, that is a new field.
  const deleted = before.fields.filter((field) => !Object.hasOwn(old, field));
  try {
    const state = step(old as never);
    return { version, json: stateJson(state), fields: [...deleted, ...Object.keys(state)] };
  } catch (cause) {
    const [summary] = describeThrown(cause).split("\n");
    throw new Error(`${subject} failed: ${summary}`);
  }
}

/** Adds the initial fields that a state has never got. It keeps a value that it already has. */
function withNewFields(stored: StoredState, initial: StoredState): StoredState {
  const known = new Set(stored.fields);
  if (initial.fields.every((field) => known.has(field))) return stored;
  const added = Object.entries(JSON.parse(initial.json)).filter(([field]) => !known.has(field));
  const state: object = JSON.parse(stored.json);
  const missing = added.filter(([field]) => !Object.hasOwn(state, field));
  const json = stateJson({ ...state, ...Object.fromEntries(missing) });
  return { ...stored, json, fields: [...known, ...added.map(([field]) => field)] };
}
