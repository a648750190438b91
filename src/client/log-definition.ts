// A definition pairs a log's name with its schema, so that writers, readers and handlers share their types.

import type { StandardSchemaV1 } from "@standard-schema/spec";
import { ArgumentError, anObject, anyOfRules, aString, checkedValue } from "./arguments.ts";
import { type IdSpelling, idSpellings, namePart, spellId } from "./id-spelling.ts";

/** A log's name with its schema. `In` is the type of appended values, and `Out` of those that are read. */
export interface LogDefinition<In = unknown, Out = In> {
  readonly name: string;
  readonly schema: StandardSchemaV1<In, Out> | undefined;
}

/** Logs that share a schema, and whose names differ in the parameters `Param`. */
export interface LogFamily<Param extends string = string, In = unknown, Out = In> {
  /** The pattern that was passed to `defineLog`, such as `users/:id/feed`. */
  readonly pattern: string;
  readonly schema: StandardSchemaV1<In, Out>;
  /**
   * Returns one log of the family. Each value goes through `encodeId`, so user input can't select a log
   * outside the family. Throws a `TypeError` unless each is a non-empty string or a whole number.
   * @example const mine = defineLog("users/:id/feed", z.string()).of({ id: "ada" });
   */
  of(params: Readonly<Record<Param, string | number>>): LogDefinition<In, Out>;
}

/** The names of a pattern's parameters. */
type ParamsIn<Pattern extends string> = Pattern extends `${infer First}/${infer Rest}`
  ? ParamsIn<First> | ParamsIn<Rest>
  : Pattern extends `:${infer Param}`
    ? Param
    : never;

const NAME_PART_RULE =
  "has only letters, digits and ._-@|+=~:, and can't begin with ~ or :, or be ., .. or __ds";

/** The name of the parameter, if this part of a pattern is one. */
export const parseParamName = (part: string): string | undefined => /^:([A-Za-z]\w*)$/.exec(part)?.[1];

/**
 * Defines a log, or a family of logs, for use with `client.log`, `handle`, `emit` and `useLog`. These infer
 * their types from the schema, and validate each value with it. No request is sent. Throws a `TypeError` if
 * the name is invalid.
 *
 * A value is stored with the schema's defaults, and without the keys that the schema strips. Transforms apply
 * when it is read. The writer may run the schema several times to tell these apart. The exceptions:
 *
 * A value that a transform moves or converts is stored whole. So is a record whose output JSON can't show,
 * such as a function. Once the runs for one record have read 8 MiB, it may lack defaults, and may keep
 * stripped keys if the schema has transforms. A `jsonText`, or a record that you have read and pass on
 * unchanged, keeps its bytes, apart from stripped keys.
 *
 * A repeated append with an `id` is still a duplicate after you change the schema. If the old schema had
 * edited the record, you may get `batch-mismatch` with its position instead.
 *
 * A family's handler only runs for names that `of` can produce. In another log, such as `users/a~1/feed`,
 * calls fail and records become dead letters. If the name has another spelling of an id, its records wait
 * instead: see `withSpelling`. To handle any name, use a pattern with `*` and the option `schema`.
 * @param name a log's name, or a pattern such as `users/:id/feed` to define a family
 * @param schema a Standard Schema, such as Zod's, for each record's `json`
 * @example
 * const feed = defineLog("users/:id/feed", z.object({ text: z.string() }));
 * await client.log(feed.of({ id: "ada" })).append({ json: { text: "Hello" } });
 */
export function defineLog<Name extends string, In, Out>(
  name: Name,
  schema: StandardSchemaV1<In, Out>,
): [ParamsIn<Name>] extends [never] ? LogDefinition<In, Out> : LogFamily<ParamsIn<Name>, In, Out>;
export function defineLog(name: string, schema: StandardSchemaV1): LogDefinition | LogFamily {
  return define(name, schema, () => "default");
}

type SpellingOf = (id: string) => IdSpelling;

function define(name: string, schema: StandardSchemaV1, spellingOf: SpellingOf): LogDefinition | LogFamily {
  const invalid = (rule: string) => new ArgumentError(`The log "${name}": ${rule}.`);
  if (schema?.["~standard"] === undefined) throw invalid("it needs a Standard Schema, such as z.object({})");
  if (name.startsWith("_")) throw invalid("a name can't begin with _");
  const parts = name.split("/");
  const params = parts.filter(parseParamName);
  if (!parts.every((part) => parseParamName(part) || namePart.test(part)))
    throw invalid(`a part that is not a parameter like :id ${NAME_PART_RULE}`);
  if (new Set(params).size < params.length) throw invalid("two parameters have the same name");
  if (params.length === 0) return { name, schema };

  const fill = (part: string, at: number, values: Readonly<Record<string, unknown>>): string => {
    const param = parseParamName(part);
    if (param === undefined) return part;
    const value = values[param];
    if (!isId(value)) throw invalid(`${part} ${ID_RULE}`);
    return spellId(String(value), at, spellingOf(String(value)));
  };
  return {
    pattern: name,
    schema,
    of: (values) => ({ name: parts.map((part, at) => fill(part, at, values)).join("/"), schema }),
  };
}

const ID_RULE = "must be a whole number, or a well-formed string that is not empty";

const isId = (id: unknown): id is string | number =>
  Number.isSafeInteger(id) || (typeof id === "string" && /^\P{Surrogate}+$/u.test(id));

/**
 * Turns any id into one part of a log's name, as `of` does. Use it for the prefix of a user's token.
 * Different strings give different parts. Throws a `TypeError` unless the id is a non-empty string or a whole
 * number.
 *
 * Letters, digits and `._-@|+=` stay, so `auth0|123` is unchanged. Each other UTF-8 byte becomes `:` and two
 * hexadecimal digits, like percent-encoding (RFC 3986 §2.1). A result that is not a valid part, such as `..`,
 * gets `0:` in front. `of` also puts that before a `_` at the very beginning of a name.
 * @example const prefix = `users/${encodeId("urn:ada")}/`; // users/urn:3Aada/
 */
export function encodeId(id: string | number): string {
  return encode(id, () => "default");
}

function encode(id: string | number, spellingOf: SpellingOf): string {
  if (!isId(id)) throw new ArgumentError(`An id ${ID_RULE}.`);
  return spellId(String(id), 1, spellingOf(String(id)));
}

/**
 * Returns `defineLog` and `encodeId` for a cluster whose logs were named by a build from before 0.1.0. Use
 * them instead of the usual two, in all code that names these logs. No data moves. `timberline doctor` shows
 * which spelling a cluster has. Throws a `TypeError` for an unknown spelling.
 *
 * If a cluster has logs in both `colon` and `default`, pass a function that chooses for each id. It must
 * always give the same answer for an id. It can't choose `tilde`, because two ids could then share a log.
 * @example const { defineLog, encodeId } = withSpelling("colon"); // a@b.c becomes a:40b.c
 */
export function withSpelling(spelling: IdSpelling | ((id: string) => "default" | "colon")): {
  readonly defineLog: typeof defineLog;
  readonly encodeId: typeof encodeId;
} {
  if (typeof spelling !== "function" && !idSpellings.includes(spelling))
    throw new ArgumentError('A spelling must be "default", "colon", "tilde" or a function.');
  const spellingOf: SpellingOf = (id) => {
    if (typeof spelling !== "function") return spelling;
    // These two never write different ids alike. But `a:3Ab` is `a:b` in them, and itself in `tilde`.
    const chosen = spelling(id);
    if (chosen === "default" || chosen === "colon") return chosen;
    throw new ArgumentError('The function of withSpelling must return "default" or "colon".');
  };
  return {
    defineLog: ((name, schema) => define(name, schema, spellingOf)) as typeof defineLog,
    encodeId: (id) => encode(id, spellingOf),
  };
}

/** Normalizes a name to a definition. Throws a `TypeError` for a family or any other value. */
export function toLogDefinition<In, Out>(log: string | LogDefinition<In, Out>): LogDefinition<In, Out> {
  if (typeof log === "string") return { name: log, schema: undefined };
  checkedValue("A log", log, anyOfRules(aString, anObject));
  if ("pattern" in log)
    throw new ArgumentError(`"${log.pattern}" is a family of logs. Choose one with of().`);
  checkedValue("A log's name", log.name, aString);
  return log;
}
