// Writes schemas of the OpenAPI document as the client returns them: read-only, and in camel case.
// test/unit/worker/api/client-types.test.ts has the compiler compare the result with the schemas' own types.

import { execFileSync } from "node:child_process";
import { isDeepStrictEqual } from "node:util";
import biome from "../../biome.json" with { type: "json" };
import { packageBin } from "../package-bin.ts";
import { document, type Schema } from "./document.ts";
import { referredBy } from "./schemas.ts";

/** `path` is a schema's name, and maybe a field, as in `Verdict.kind`. A list stands for its items. */
export type NamedType = readonly [name: string, path: string, comment: string];

/** Finds the name that a schema has in the client, if it has one. */
type NameOf = (schema: Schema) => string | undefined;

const HEADER = "// Do not edit: `npm run reference` generates this file from the schemas of the HTTP API.";

/** The text of each file, by its path. */
export function typeFiles(
  folder: string,
  files: Readonly<Record<string, readonly NamedType[]>>,
): ReadonlyMap<string, string> {
  const named = Object.entries(files).flatMap(([file, types]) =>
    types.map(([name, path]) => ({ file, name, shape: shapeOf(schemaAt(path)) })),
  );
  const texts = new Map<string, string>();
  for (const [file, types] of Object.entries(files)) {
    const imports = new Set<string>();
    const nameOf: NameOf = (schema) => {
      const type = named.find(({ shape }) => isDeepStrictEqual(shape, shapeOf(schema)));
      if (type && type.file !== file) imports.add(`import type { ${type.name} } from "./${type.file}";`);
      return type?.name;
    };
    const declarations = types.map((type) => declarationOf(type, nameOf));
    const path = `${folder}/${file}`;
    texts.set(path, formatted(path, [HEADER, [...imports].join("\n"), ...declarations].join("\n\n")));
  }
  return texts;
}

/** The document repeats a schema without a name wherever it is used, so we recognize it by its contents. */
const shapeOf = ({ type, properties, required, enum: values }: Schema) => [
  type,
  properties,
  required,
  values,
];

function schemaAt(path: string): Schema {
  const [name = "", ...fields] = path.split(".");
  let schema = document.components.schemas[name];
  for (const field of fields) {
    const value = schema?.properties?.[field];
    schema = value?.items ?? value;
  }
  if (schema === undefined) throw new Error(`The OpenAPI document has no schema ${path}.`);
  return schema;
}

function declarationOf([name, path, comment]: NamedType, nameOf: NameOf): string {
  const schema = schemaAt(path);
  const head = schema.properties ? `interface ${name}` : `type ${name} =`;
  return `${docComment(comment)}export ${head} ${literalOf(schema, nameOf)}`;
}

function typeOf(given: Schema, nameOf: NameOf): string {
  const referred = referredBy(given);
  const schema = referred === undefined ? given : schemaAt(referred);
  return nameOf(schema) ?? literalOf(schema, nameOf);
}

function literalOf(schema: Schema, nameOf: NameOf): string {
  const { enum: values, anyOf, type = "unknown", items = {} } = schema;
  if (values) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (anyOf) return anyOf.map((choice) => typeOf(choice, nameOf)).join(" | ");
  if (typeof type !== "string")
    return type.map((one) => typeOf({ ...schema, type: one }, nameOf)).join(" | ");
  if (type === "array") return `readonly (${typeOf(items, nameOf)})[]`;
  if (type === "object") return `{\n${fieldsOf(schema, nameOf).join("\n")}\n}`;
  return type === "integer" ? "number" : type;
}

const fieldsOf = ({ properties = {}, required = [] }: Schema, nameOf: NameOf): readonly string[] =>
  Object.entries(properties).map(([name, field]) => {
    const comment = field.description ? docComment(field.description.replace(/`\w+`/g, camelCase)) : "";
    const type = typeOf(field, nameOf);
    const annotation = required.includes(name) ? `: ${type}` : `?: ${type} | undefined`;
    return `${comment}readonly ${camelCase(name)}${annotation};`;
  });

const camelCase = (name: string): string =>
  name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());

/** The formatter wraps no comments. This leaves room for their delimiters and for indentation. */
const commentLine = new RegExp(`\\S.{0,${biome.formatter.lineWidth - 16}}(?=\\s|$)`, "g");

function docComment(text: string): string {
  const lines = text.match(commentLine) ?? [];
  return lines.length === 1 ? `/** ${text} */\n` : `/**\n * ${lines.join("\n * ")}\n */\n`;
}

/** Also sorts the imports. */
function formatted(path: string, input: string): string {
  const options = ["--write", "--linter-enabled=false", `--stdin-file-path=${path}`];
  const command = [packageBin("@biomejs/biome", "biome"), "check", ...options];
  return execFileSync(process.execPath, command, { input, encoding: "utf8" });
}
