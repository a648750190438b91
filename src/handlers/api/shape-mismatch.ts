// Compares a state that an operator sets with those that the handler is known to use. A state has no schema,
// so nothing else would notice "450" for 450, and the next deposit would make it "450100".

/**
 * The first changed type or unknown field of a JSON value, or null if each part fits one of the `examples`.
 * A missing field is fine, because functions delete fields too. An array's items are compared with all known
 * items, if there are any.
 */
export function shapeMismatch(state: unknown, examples: readonly unknown[]): string | null {
  const mismatch = mismatchIn(state, examples.reduce(withExample, emptyShape()));
  return mismatch && `state${mismatch}`;
}

/** All that the examples have at one path. */
interface Shape {
  readonly types: Set<string>;
  readonly fields: Map<string, Shape>;
  items: Shape | null;
}

const emptyShape = (): Shape => ({ types: new Set(), fields: new Map(), items: null });

function typeOf(value: unknown): string {
  if (value === null) return "null";
  return Array.isArray(value) ? "array" : typeof value;
}

const itemsOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const fieldsOf = (value: unknown) => (typeOf(value) === "object" ? Object.entries(value as object) : []);

function withExample(shape: Shape, value: unknown): Shape {
  shape.types.add(typeOf(value));
  for (const item of itemsOf(value)) shape.items = withExample(shape.items ?? emptyShape(), item);
  for (const [name, field] of fieldsOf(value))
    shape.fields.set(name, withExample(shape.fields.get(name) ?? emptyShape(), field));
  return shape;
}

function mismatchIn(value: unknown, { types, fields, items }: Shape): string | null {
  if (!types.has(typeOf(value))) return ` changes from ${[...types].join(" or ")} to ${typeOf(value)}`;
  for (const [at, item] of itemsOf(value).entries()) {
    const mismatch = items && mismatchIn(item, items);
    if (mismatch !== null) return `[${at}]${mismatch}`;
  }
  for (const [name, field] of fieldsOf(value)) {
    const known = fields.get(name);
    const mismatch = known ? mismatchIn(field, known) : " is an unknown field";
    if (mismatch !== null) return `.${name}${mismatch}`;
  }
  return null;
}
