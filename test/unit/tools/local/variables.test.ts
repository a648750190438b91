import { globSync, readFileSync } from "node:fs";
import { parse } from "smol-toml";
import { expect, test } from "vitest";
import { nodeOptionsFrom, testKnobs } from "../../../../src/protocol/platform/node-options.ts";
import { variableNames } from "../../../../src/tools/local/variables.ts";

const read = (path: string): string => readFileSync(path, "utf8");

const varsIn = (path: string): object => Object(parse(read(path)).vars);

const namesIn = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, name = ""]) => name);

const [variablesPart = "", secretsPart = ""] = read("docs/reference/variables.md").split("## Secrets");

/** The documented variables, with their defaults. */
const documented: Readonly<Record<string, string>> = Object.fromEntries(
  Array.from(variablesPart.matchAll(/^\| `(\w+)` \| (?:`(.*?)`)? \|/gm), ([, name, value = ""]) => [
    name,
    value,
  ]),
);

test("the reference lists all variables and secrets, and there are at most 20 variables", () => {
  expect([...Object.keys(documented), ...namesIn(secretsPart, /^\| `(\w+)` \|/gm)]).toEqual(variableNames);
  expect(Object.keys(documented).length).toBeLessThanOrEqual(20);
});

test("the Worker reads these variables and no others, but for the switch of a local cluster", () => {
  const sources = globSync("src/**/*.ts", { exclude: ["src/tools/{cli,local}/**"] });
  // The compiler lets the code read only what the types of its environment declare.
  const declarations = [
    ...sources.flatMap((path) => namesIn(read(path), /readonly ([A-Z][A-Z_]+)\?: string/g)),
    ...namesIn(read("src/protocol/platform/node-options.ts"), /^ {2}([A-Z_]+)[:,]/gm),
    ...namesIn(read("src/protocol/auth/asks-for-token.ts"), /"([A-Z_]+)"/g),
  ];
  expect(new Set(declarations)).toEqual(
    new Set([...variableNames, "TIMBERLINE_LOCAL", "TIMBERLINE_DISTANT"]),
  );
});

test("without variables, a node behaves as the reference says", () => {
  expect(nodeOptionsFrom({})).toEqual(nodeOptionsFrom(documented));
});

test.each(["wrangler.toml", "templates/project/wrangler.toml"])(
  "%s shows a few, with their defaults",
  (path) => {
    const vars = varsIn(path);
    expect(documented).toMatchObject(vars);
    expect(Object.keys(vars).length).toBeLessThanOrEqual(5);
  },
);

test("the button that deploys explains each variable that it asks for", () => {
  const vars = varsIn("wrangler.toml");
  const explained = Object.keys(JSON.parse(read("package.json")).cloudflare.bindings);
  expect(new Set(explained)).toEqual(new Set(["TIMBERLINE_ADMIN_TOKEN", ...Object.keys(vars)]));
});

test("nothing that users read names a knob for tests", () => {
  const pages = globSync(["README.md", "{docs,examples,templates,monitoring}/**/*.{md,toml,json,yml,ts}"]);
  expect(pages.filter((path) => testKnobs.some((name) => read(path).includes(name)))).toEqual([]);
});
