import { document, type Schema } from "./document.ts";
import { table, withLinks } from "./table.ts";

const prefix = "#/components/schemas/";

/** The name of the schema that this one refers to. */
export function referredBy({ $ref, allOf }: Schema): string | undefined {
  return ($ref ?? allOf?.find((part) => part.$ref)?.$ref)?.slice(prefix.length);
}

/** The names of the schemas that this one refers to, or is a choice of. */
export const choicesOf = (schema: Schema): readonly string[] =>
  (schema.anyOf ?? [schema]).flatMap((one) => referredBy(one) ?? []);

export function exampleOf(schema: Schema): unknown {
  const [name] = choicesOf(schema);
  return schema.example ?? (name && document.components.schemas[name]?.example);
}

/** What a value is, in words. A schema with a name is a link to its section. */
export function typeOf(schema: Schema): string {
  const name = referredBy(schema);
  if (name !== undefined) return `[${name}](#${name.toLowerCase()})`;
  const { enum: values, items, anyOf, oneOf, type } = schema;
  if (values !== undefined) return values.map((value) => `\`${value}\``).join(", ");
  const choices = anyOf ?? oneOf;
  if (choices !== undefined) return choices.map(typeOf).join(" or ");
  if (items !== undefined) return `list of ${typeOf(items)}`;
  return type === undefined ? "any JSON value" : [type].flat().join(" or ");
}

/** The bounds of a number or a text, and its default. */
export function boundsOf({ minimum = 0, maximum, maxLength, default: byDefault }: Schema): string {
  const most = maximum === Number.MAX_SAFE_INTEGER ? undefined : maximum;
  const range = most === undefined ? "" : ` From ${minimum} to ${most}.`;
  const length = maxLength === undefined ? "" : ` At most ${maxLength} characters.`;
  // An empty text, an empty list and null say no more than `optional`.
  return `${range}${length}${String(byDefault ?? "") === "" ? "" : ` Default: \`${byDefault}\`.`}`;
}

/** Sections for the schemas with these names, and for those that they refer to. */
export function schemaSections(names: readonly string[]): string {
  const all = new Set(names);
  // A set may grow while it is visited.
  for (const name of all) for (const inner of referencesIn(document.components.schemas[name])) all.add(inner);
  return [...all].map(section).join("\n\n");
}

function referencesIn(schema: unknown): readonly string[] {
  const found = JSON.stringify(schema)?.matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g) ?? [];
  return Array.from(found, ([, name = ""]) => name);
}

function section(name: string): string {
  const schema = document.components.schemas[name] ?? {};
  const intro = schema.description === undefined ? [] : [withLinks(schema.description)];
  return [`### ${name}`, ...intro, table(["member", "type", ""], fieldsOf(schema, ""))].join("\n\n");
}

/** A row for each member, with those of objects within it. */
function fieldsOf({ properties = {}, required = [] }: Schema, path: string): readonly (readonly string[])[] {
  return Object.entries(properties).flatMap(([name, schema]) => {
    const type = required.includes(name) ? typeOf(schema) : `${typeOf(schema)}, optional`;
    const description =
      schema.description ?? schema.allOf?.find((part) => part.description)?.description ?? "";
    const own = [`\`${path}${name}\``, type, withLinks(description + boundsOf(schema)).trim()];
    return [
      own,
      ...fieldsOf(schema, `${path}${name}.`),
      ...fieldsOf(schema.items ?? {}, `${path}${name}[].`),
    ];
  });
}
