// Decides what a log with a schema stores: the given values, without the keys that the schema strips, and
// with its defaults.
//
// The schema's output can't be stored, because readers run the schema too. A price that it multiplies by 100
// would be multiplied twice. So we edit the given text, which also keeps large numbers exact. Standard Schema
// does not say why a key has come or gone, and a transform may just have renamed it. So each edit is tried
// out, and only kept if readers still get the same output.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { comparableText, JsonIndex, setSchemaOutput, type WithJson } from "./json-text.ts";

/** A value that fits its schema. */
export interface Validated {
  readonly text: string;
  readonly output: unknown;
  /** Whether the text came from a log or from `jsonText`. It then gets no defaults. */
  readonly isVerbatim: boolean;
  readonly meter?: SearchMeter | undefined;
}

/** Is told how many bytes a search reads, so that a runner can charge them to the record's tenant. */
export type SearchMeter = (bytes: number) => void;

/** Validates a record that was read. If it fits, its value becomes the schema's output. */
export async function applySchema(
  schema: StandardSchemaV1,
  record: WithJson,
  meter?: SearchMeter,
): Promise<StandardSchemaV1.Result<unknown>> {
  const pending = schema["~standard"].validate(record.json);
  const result = await pending;
  if (result.issues !== undefined) return result;
  const value = (): Validated => ({
    text: record.jsonText ?? "",
    output: result.value,
    isVerbatim: true,
    meter,
  });
  // Few records are passed on, so their text is stripped on demand. But `emit` can't await a schema.
  const stripped = pending instanceof Promise ? await storedText(schema, value()) : undefined;
  setSchemaOutput(record, result.value, () => stripped ?? storedTextSync(schema, value()));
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

/**
 * No further edit is tried once a search has read this much. Each run of the schema counts with the length of
 * the whole value, so the largest record gets about eight.
 */
const SEARCH_BYTES_MAX = 8 * 1_048_576;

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
function* search({ text, output: value, isVerbatim, meter }: Validated): Trials<string> {
  const outputText = comparableText(value);
  if (outputText === undefined || outputText === text) return text;
  const output: unknown = JSON.parse(outputText);
  const size = Math.max(text.length, outputText.length);
  let readBytes = 0;
  const counted = (read: string): string => {
    readBytes += size;
    meter?.(size);
    return read;
  };

  const root = new Path();
  const index = new JsonIndex(counted(text));
  const edited = (edit: Edit): string => editedPart(index, 0, output, root, edit);
  const possible = new Set<Path>();
  const added = new Set<Path>();
  edited((path, given) => {
    if (given !== undefined) possible.add(path);
    else if (!isVerbatim) added.add(path);
    return given;
  });
  const withEdits = (paths: ReadonlySet<Path>, stripped?: string): string =>
    edited((path, given, fresh) => (paths.has(path) ? (fresh ?? stripped) : given));

  // Suppose that a transform adds a decrypted text, which must not be stored. A new key is only a default if
  // the schema looks at its value.
  for (const paths of groupedBy([...added], ({ key }) => key).slice(0, TRIALS_MAX)) {
    // Many defaults must not use up the trials that would strip a password.
    if (readBytes >= SEARCH_BYTES_MAX / 2) break;
    const key = paths[0]?.key;
    const read = yield counted(edited((path, given) => given ?? (path.key === key ? PROBE : given)));
    if (read === undefined) for (const path of paths) possible.add(path);
  }

  function* readsTheSame(candidate: string, paths: ReadonlySet<Path>): Trials<boolean> {
    const read = yield counted(candidate);
    if (read === undefined) return false;
    const changed = differences(output, read, root);
    if (changed.length === 0) return true;
    // A random default that is not stored differs in every run, whatever the edits are.
    const unstable = new Set(differences(output, yield counted(text), root));
    return changed.every((path) => unstable.has(path) && !paths.has(path));
  }

  function* isHarmless(candidate: string, paths: ReadonlySet<Path>): Trials<boolean> {
    if (!(yield* readsTheSame(candidate, paths))) return false;
    // Suppose that a transform renames `at`, whose default is the current time. Removing it seems harmless
    // within this millisecond. So a key only counts as stripped if its value doesn't matter either.
    const probe = withEdits(paths, PROBE);
    return probe === candidate || (yield* readsTheSame(probe, paths));
  }

  let best = { text, paths: new Set<Path>() };
  const groups = possible.size === 0 ? [] : [[...possible]];
  for (const [trial, group] of groups.entries()) {
    // The first trial has all edits, and is made however large the value is.
    if (trial === TRIALS_MAX || (trial > 0 && readBytes >= SEARCH_BYTES_MAX)) break;
    const paths = new Set([...best.paths, ...group]);
    const candidate = withEdits(paths);
    if (yield* isHarmless(candidate, paths)) best = { text: candidate, paths };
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

const isNested = (value: unknown): value is Readonly<Record<string, unknown>> =>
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

/** The depth beyond which the cluster refuses a value. */
const DEPTH_MAX = 128;

/** Down to this depth, serializing a part to see that it needs no edit is cheaper than walking through it. */
const SHORTCUT_DEPTH_MAX = 2;

/** Edits the keys of a JSON text at every depth. Whatever has no edit keeps its text. */
function editedPart(index: JsonIndex, part: number, output: unknown, path: Path, edit: Edit): string {
  const text = index.textOf(part);
  const opening = Array.isArray(output) ? "[" : "{";
  if (!isNested(output) || text.trimStart()[0] !== opening || path.depth > DEPTH_MAX) return text;
  if (part > 0 && path.depth <= SHORTCUT_DEPTH_MAX && text === JSON.stringify(output)) return text;
  const parts = index.partsOf(part, opening);
  if (Array.isArray(output)) {
    const items = parts.map((item, at) => editedPart(index, item, output[at], path.to(null), edit));
    return parts.every((item, at) => index.textOf(item) === items[at]) ? text : `[${items.join(",")}]`;
  }
  const given = new Map<string, number | undefined>();
  for (const [at, key] of parts.entries())
    if (at % 2 === 0) given.set(JSON.parse(index.textOf(key)), parts[at + 1]);
  const members = Array.from(new Set([...given.keys(), ...Object.keys(output)]), (key) => {
    const member = given.get(key);
    const below = path.to(key);
    if (member === undefined)
      return { key, old: undefined, value: edit(below, undefined, JSON.stringify(output[key])) };
    const old = index.textOf(member);
    const isKept = Object.hasOwn(output, key);
    return {
      key,
      old,
      value: isKept ? editedPart(index, member, output[key], below, edit) : edit(below, old),
    };
  });
  if (members.every(({ old, value }) => value === old)) return text;
  const kept = members.filter(({ value }) => value !== undefined);
  return `{${kept.map(({ key, value }) => `${JSON.stringify(key)}:${value}`).join(",")}}`;
}

/** The paths at which two JSON values differ. */
function differences(a: unknown, b: unknown, path: Path, found: Path[] = []): Path[] {
  if (isNested(a) && isNested(b))
    for (const key of Object.keys({ ...a, ...b }))
      differences(a[key], b[key], path.to(Array.isArray(a) ? null : key), found);
  else if (a !== b) found.push(path);
  return found;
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
