// Decides what a log with a schema stores: the given values, without the keys that the schema strips, and
// with its defaults.
//
// The schema's output can't be stored, because readers run the schema too. A price that it multiplies by 100
// would be multiplied twice. So we edit the given text, which also keeps large numbers exact. Standard Schema
// does not say why a key has come or gone, and a transform may just have renamed it. So each edit is tried
// out, and only kept if readers still get the same output.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { comparableText, partsOf, setOutput, type WithJson } from "./json-text.ts";

/** A value that fits its schema. */
export interface Validated {
  readonly text: string;
  readonly output: unknown;
  /** Whether the text came from a log or from `jsonText`. It then gets no defaults. */
  readonly isVerbatim: boolean;
}

/** Validates a record that was read. If it fits, its value becomes the schema's output. */
export async function applySchema(
  schema: StandardSchemaV1,
  record: WithJson,
): Promise<StandardSchemaV1.Result<unknown>> {
  const pending = schema["~standard"].validate(record.json);
  const result = await pending;
  if (result.issues !== undefined) return result;
  const value = (): Validated => ({ text: record.jsonText ?? "", output: result.value, isVerbatim: true });
  // Few records are passed on, so their text is stripped on demand. But `emit` can't await a schema.
  const stripped = pending instanceof Promise ? await storedText(schema, value()) : undefined;
  setOutput(record, result.value, () => stripped ?? storedTextSync(schema, value()));
  return result;
}

/** Returns the JSON text to store. */
export async function storedText(schema: StandardSchemaV1, value: Validated): Promise<string> {
  const trials = search(value);
  const validate = async (text: string) => schema["~standard"].validate(parseTrial(text));
  let step = trials.next();
  while (!step.done) step = trials.next(await validate(step.value).then(outputOf, () => undefined));
  return step.value;
}

/** Like `storedText`, for a synchronous schema. */
export function storedTextSync(schema: StandardSchemaV1, value: Validated): string {
  const trials = search(value);
  let step = trials.next();
  while (!step.done) step = trials.next(trySync(schema, step.value));
  return step.value;
}

function trySync(schema: StandardSchemaV1, text: string): unknown {
  try {
    const result = schema["~standard"].validate(parseTrial(text));
    if (!(result instanceof Promise)) return outputOf(result);
    // Zod returns a rejected promise if a transform throws.
    result.catch(() => undefined);
  } catch {
    // Other libraries let the error through.
  }
  return undefined;
}

/** The schema's output as plain JSON, or undefined if it has none that can be compared. */
function outputOf(result: StandardSchemaV1.Result<unknown>): unknown {
  const text = result.issues === undefined ? comparableText(result.value) : undefined;
  return text && JSON.parse(text);
}

/** Yields texts to validate, and gets their `outputOf`. So one search serves both kinds of schema. */
type Trials<Result> = Generator<string, Result, unknown>;

/** Bounds the work on a value with very many renamed keys. Edits that are not tried are not made. */
const TRIALS_MAX = 200;

/** Marks a value under test. No record contains it, because the cluster refuses half of a surrogate pair. */
const MARK = "\ud800";
const PROBE = JSON.stringify(MARK);

/** Turns each probe into a value that fails if the schema checks, coerces, serializes or returns it. */
function parseTrial(text: string): unknown {
  if (!text.includes(PROBE)) return JSON.parse(text);
  const fail = (): never => {
    throw new TypeError("The schema uses this value.");
  };
  return JSON.parse(text, (_, value) => (value === MARK ? [{ toString: fail, toJSON: fail }] : value));
}

/** Tries all edits at once, which nearly always works, and otherwise in smaller groups. */
function* search({ text, output: value, isVerbatim }: Validated): Trials<string> {
  const output = outputOf({ value });
  const root = new Path();
  const possible = new Set<Path>();
  const added = new Set<Path>();
  edited(text, output, root, (path, given) => {
    if (given !== undefined) possible.add(path);
    else if (!isVerbatim) added.add(path);
    return given;
  });
  const withEdits = (paths: ReadonlySet<Path>, stripped?: string): string =>
    edited(text, output, root, (path, given, fresh) => (paths.has(path) ? (fresh ?? stripped) : given));

  // Suppose that a transform adds a decrypted text, which must not be stored. A new key is only a default if
  // the schema looks at its value.
  for (const paths of groupedBy([...added], ({ key }) => key).slice(0, TRIALS_MAX)) {
    const key = paths[0]?.key;
    const read = yield edited(
      text,
      output,
      root,
      (path, given) => given ?? (path.key === key ? PROBE : given),
    );
    if (read === undefined) for (const path of paths) possible.add(path);
  }

  function* readsTheSame(candidate: string, paths: ReadonlySet<Path>): Trials<boolean> {
    const read = yield candidate;
    if (read === undefined) return false;
    const changed = differences(output, read, root);
    if (changed.length === 0) return true;
    // A random default that is not stored differs in every run, whatever the edits are.
    const unstable = new Set(differences(output, yield text, root));
    return changed.every((path) => unstable.has(path) && !paths.has(path));
  }

  let best = { text, paths: new Set<Path>() };
  const groups = possible.size === 0 ? [] : [[...possible]];
  for (const [trial, group] of groups.entries()) {
    if (trial === TRIALS_MAX) break;
    const paths = new Set([...best.paths, ...group]);
    const candidate = withEdits(paths);
    // Suppose that a transform renames `at`, whose default is the current time. Removing it seems harmless
    // within this millisecond. So a key only counts as stripped if its value doesn't matter either.
    const probe = withEdits(paths, PROBE);
    if (
      (yield* readsTheSame(candidate, paths)) &&
      (probe === candidate || (yield* readsTheSame(probe, paths)))
    )
      best = { text: candidate, paths };
    else groups.push(...divided(group));
  }
  return best.text;
}

/** More keys than this with the same name and depth are taken for a dictionary's, which share a schema. */
const NAMESAKES_MAX = 8;

/** Divides edits by depth, then by name. So a large dictionary does not use up the trials of other keys. */
function divided(paths: readonly Path[]): Path[][] {
  const levels = groupedBy(paths, ({ depth }) => depth);
  if (levels.length > 1) return levels;
  const names = groupedBy(paths, ({ key }) => key);
  const half = Math.floor(names.length / 2);
  if (half > 0) return [names.slice(0, half).flat(), names.slice(half).flat()];
  return paths.length > 1 && paths.length <= NAMESAKES_MAX ? paths.map((path) => [path]) : [];
}

/** Node 20 has no `Map.groupBy`. */
function groupedBy(paths: readonly Path[], labelOf: (path: Path) => unknown): Path[][] {
  const groups = new Map<unknown, Path[]>(paths.map((path) => [labelOf(path), []]));
  for (const path of paths) groups.get(labelOf(path))?.push(path);
  return [...groups.values()];
}

/** Chooses the text for a key that only the input or only the output has. Undefined leaves the key out. */
type Edit = (path: Path, given: string | undefined, added?: string) => string | undefined;

export const isNested = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null;

/** A place in a value. As a string, it would repeat a hostile, long key for each key below it. */
class Path {
  /** Null for the items of an array. They share a path, because they usually share a schema. */
  readonly key: string | null;
  readonly depth: number;
  #children: Map<string | null, Path> | undefined;

  constructor(key: string | null = null, depth = 0) {
    this.key = key;
    this.depth = depth;
  }

  /** Always returns the same object for the same key. */
  to(key: string | null): Path {
    this.#children ??= new Map();
    const child = this.#children.get(key) ?? new Path(key, this.depth + 1);
    this.#children.set(key, child);
    return child;
  }
}

/** Each level scans its text again, so we stop at the depth beyond which the cluster refuses a value. */
const DEPTH_MAX = 128;

/** Edits the keys of a JSON text at every depth. Whatever has no edit keeps its text. */
function edited(text: string, output: unknown, path: Path, edit: Edit): string {
  if (!isNested(output) || text.trimStart()[0] !== (Array.isArray(output) ? "[" : "{")) return text;
  if (path.depth > DEPTH_MAX || text === JSON.stringify(output)) return text;
  const parts = partsOf(text);
  if (Array.isArray(output)) {
    const items = parts.map((item, at) => edited(item, output[at], path.to(null), edit));
    return items.every((item, at) => item === parts[at]) ? text : `[${items.join(",")}]`;
  }
  const given = new Map<string, string | undefined>();
  for (const [at, part] of parts.entries()) if (at % 2 === 0) given.set(JSON.parse(part), parts[at + 1]);
  const textOf = (key: string): string | undefined => {
    const old = given.get(key);
    const below = path.to(key);
    if (old === undefined) return edit(below, old, JSON.stringify(output[key]));
    return Object.hasOwn(output, key) ? edited(old, output[key], below, edit) : edit(below, old);
  };
  const keys = new Set([...given.keys(), ...Object.keys(output)]);
  const members = Array.from(keys, (key) => ({ key, value: textOf(key) }));
  if (members.every(({ key, value }) => value === given.get(key))) return text;
  const kept = members.filter(({ value }) => value !== undefined);
  return `{${kept.map(({ key, value }) => `${JSON.stringify(key)}:${value}`).join(",")}}`;
}

/** The paths at which two JSON values differ. */
function differences(a: unknown, b: unknown, path: Path): Path[] {
  if (!isNested(a) || !isNested(b)) return a === b ? [] : [path];
  return Object.keys({ ...a, ...b }).flatMap((key) =>
    differences(a[key], b[key], path.to(Array.isArray(a) ? null : key)),
  );
}

/** Why a value does not fit its schema, in one line that names the fields. */
export function describeIssues(issues: readonly StandardSchemaV1.Issue[]): string {
  return issues
    .map(describeIssue)
    .join("; ")
    .replace(/\p{Cc}/gu, "\uFFFD");
}

function describeIssue({ path = [], message }: StandardSchemaV1.Issue): string {
  const field = path.map((part) => String(typeof part === "object" ? part.key : part)).join(".");
  return field === "" ? message : `${field}: ${message}`;
}
