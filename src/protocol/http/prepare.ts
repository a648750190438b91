import type * as z from "./zod.ts";

const done = new WeakSet<z.ZodType>();

/** The fields of Zod's definitions that hold a schema, or a list of them. */
const partFields = new Set([
  ...["innerType", "in", "out", "options", "left", "right"],
  ...["element", "items", "rest", "keyType", "valueType", "catchall"],
]);

/**
 * Makes Zod compute now what it would compute at a schema's first use. Call it while the isolate starts, for
 * each schema that requests use. `route` does so for its own.
 *
 * Zod stores `undefined` in such a property while it computes the value. Suppose that the platform stops the
 * request just then. An optional field would be required for as long as the isolate lives (decision 71).
 * @param schemas a schema, or plain objects and arrays with schemas at any depth
 */
export function prepare(schemas: unknown): void {
  if (typeof schemas !== "object" || schemas === null) return;
  if ("_zod" in schemas) prepareOne(schemas as z.ZodType);
  else Object.values(schemas).forEach(prepare);
}

function prepareOne(schema: z.ZodType): void {
  if (done.has(schema)) return;
  done.add(schema);
  const { _zod: internals } = schema;
  const { def } = internals;
  // A bundler may drop a plain read whose value is not used.
  Reflect.get(internals, "optin");
  Reflect.get(internals, "optout");
  if ("discriminator" in def) Reflect.get(internals, "propValues");
  if ("keyType" in def) Reflect.get((def.keyType as z.ZodType)._zod, "values");
  if ("shape" in schema) prepare(schema.shape);
  for (const field in def) if (partFields.has(field)) prepare(Reflect.get(def, field));
}
