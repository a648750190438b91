// Checks what callers pass, because plain JavaScript has no compiler to do it.
//
// The server can't make these checks, since a wrong value looks right by the time it arrives. In a header,
// `null` becomes the valid id "null". In JSON, `NaN` becomes `null`, which means "no limit". A misspelled
// condition is not sent at all. So the client checks each type, and leaves most ranges to the server.

/** The `TypeError` for an invalid argument. Unlike one from `fetch`, a handler does not retry it. */
export class ArgumentError extends TypeError {}

/** What a value must be, in words that complete "must be", and the test for it. */
export type TypeRule = readonly [expected: string, fits: (value: unknown) => boolean];

/** A rule for each option. The type check fails if a new option has none. */
export type OptionRules<Options> = Readonly<Record<keyof Options, TypeRule>>;

/** Returns the value. Throws a `TypeError` if it breaks the rule. */
export function checkedValue<T>(name: string, value: T, [expected, fits]: TypeRule): T {
  if (fits(value)) return value;
  throw new ArgumentError(`${name} must be ${expected}, but is ${shown(value)}.`);
}

/**
 * Returns the options. Throws a `TypeError` if one is unknown or breaks its rule. Only `undefined` means that
 * an option is not set.
 */
export function checkedOptions<T extends object>(options: T, rules: NoInfer<OptionRules<T>>): T {
  for (const [name, value] of Object.entries(checkedValue("options", options, anObject))) {
    if (value === undefined) continue;
    if (!Object.hasOwn(rules, name))
      throw new ArgumentError(`${name} is not one of the options ${Object.keys(rules).join(", ")}.`);
    checkedValue(name, value, rules[name as keyof T]);
  }
  return options;
}

/**
 * Returns the value. Throws a `TypeError` if JSON would lose a part of it: `NaN` would become `null`, and a
 * `Map`, or a promise after a forgotten `await`, would become `{}`.
 */
export function checkedJson<T>(name: string, value: T): T {
  checkedValue(name, value, aJsonValue);
  if (typeof value === "object" && value !== null && !("toJSON" in value))
    for (const [field, member] of Object.entries(value)) checkedJson(field, member);
  return value;
}

/** The built-in class of a value, such as `Map`. Unlike `instanceof`, this works across realms. */
const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Describes a value without quoting a string, which may be a secret. */
function shown(value: unknown): string {
  if (typeof value === "string") return value === "" ? "empty" : "a string that does not fit";
  if (value instanceof Date && Number.isNaN(value.getTime())) return "an invalid Date";
  return Object(value) === value || typeof value === "bigint" ? `of type ${classOf(value)}` : String(value);
}

export const oneOfValues = (...values: readonly unknown[]): TypeRule => [
  values.map((value) => JSON.stringify(value)).join(" or "),
  (value) => values.includes(value),
];

export const anyOfRules = (...rules: readonly TypeRule[]): TypeRule => [
  rules.map(([expected]) => expected).join(" or "),
  (value) => rules.some(([, fits]) => fits(value)),
];

/** An object that has this field and no other. */
export const objectWithOnly = (field: string, [, fits]: TypeRule): TypeRule => [
  `{ ${field} }`,
  (value) => String(Object.keys(Object(value))) === field && fits(Object(value)[field]),
];

const matching = (expected: string, pattern: RegExp): TypeRule => [
  expected,
  (value) => typeof value === "string" && pattern.test(value),
];

export const aString: TypeRule = ["a string", (value) => typeof value === "string"];
export const aName: TypeRule = matching("a non-empty string", /./s);
/** A URL resolves dots. `log(".").deleteSnapshot()` would otherwise delete the log called `snapshot`. */
export const aPathSegment: TypeRule = matching('a non-empty string other than "." and ".."', /^(?!\.{0,2}$)/);
/** A header loses the spaces around its value, so two different ids could otherwise become the same. */
export const anId: TypeRule = matching(
  "1 to 255 visible ASCII characters without a comma",
  /^[!-+\--~]{1,255}$/,
);
export const aBoolean: TypeRule = oneOfValues(true, false);
export const anAmount: TypeRule = ["a number from 0", (value) => typeof value === "number" && value >= 0];
export const aCount: TypeRule = [
  "an integer from 0",
  (value) => Number.isSafeInteger(value) && Number(value) >= 0,
];
export const aDate: TypeRule = [
  "a valid Date",
  (value) => classOf(value) === "Date" && !Number.isNaN(Number(value)),
];
export const aDuration: TypeRule = anyOfRules(anAmount, aName);
export const aFunction: TypeRule = ["a function", (value) => typeof value === "function"];
export const anArray: TypeRule = ["an array", Array.isArray];
export const anObject: TypeRule = ["a plain object", (value) => classOf(value) === "Object"];
export const aByteArray: TypeRule = ["a Uint8Array", (value) => classOf(value) === "Uint8Array"];
export const aSignal: TypeRule = ["an AbortSignal", (value) => "aborted" in Object(value)];
export const aSchema: TypeRule = ["a Standard Schema", (value) => "~standard" in Object(value)];
/** For an option that has a check of its own. */
export const notNull: TypeRule = ["a value", (value) => value !== null];

const aJsonValue: TypeRule = [
  "a JSON value",
  (value) => {
    if (typeof value === "number" || value instanceof Date) return Number.isFinite(Number(value));
    if (typeof value !== "object" || value === null) return true;
    return Array.isArray(value) || classOf(value) === "Object" || JSON.stringify(value) !== "{}";
  },
];
