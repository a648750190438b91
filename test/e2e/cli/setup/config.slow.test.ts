import { join } from "node:path";
import { expect, test } from "vitest";
import {
  unstable_readConfig as readConfig,
  unstable_getDurableObjectClassNameToUseSQLiteMap as sqliteClasses,
} from "wrangler";
import { addToConfig, editInstructions } from "../../../../src/tools/cli/setup/documents.ts";
import { configWith, Project } from "./project.ts";

const head = 'name = "shop" # note 1\nmain = "index.ts"\ncompatibility_date = "2026-10-20"\n';

const layouts = {
  "bare TOML": ["wrangler.toml", `${head}\n# note 2\n[env.staging.vars]\nPLAN = "pro"`],
  "TOML with migrations": [
    "wrangler.toml",
    `${head}compatibility_flags = [
  "nodejs_als", # note 2
]
[[durable_objects.bindings]]
name = "ROOMS"
class_name = "Room"
[[migrations]] # note 3
tag = "timberline-v1"
new_classes = ["Room"]
# note 4
[env.staging]
compatibility_flags = []
migrations = [{ tag = "v1", new_classes = ["Room"] }] # note 5
`,
  ],
  "TOML with exports, inline tables and CRLF": [
    "wrangler.toml",
    `${head}durable_objects = { bindings = [{ name = "ROOMS", class_name = "Room" }] } # note 2
[exports]
Room = { type = "durable-object", storage = "sqlite" }
[env.staging]
`.replaceAll("\n", "\r\n"),
  ],
  "JSONC with migrations": [
    "wrangler.jsonc",
    `\uFEFF/* note 1 */
{
\t"name": "shop", "main": "index.ts", "compatibility_date": "2026-11-01",
\t"migrations": [
\t\t{ "tag": "v1", "new_sqlite_classes": ["Room"] }, // note 2
\t],
\t"env": { "staging": { "compatibility_date": "2026-01-01" } } // note 3
\t// note 4
}`,
  ],
  "JSON with exports in one environment": [
    "wrangler.json",
    `{"main":"index.ts","compatibility_date":"2026-10-20",
"env":{"staging":{"exports":{"Room":{"type":"durable-object","storage":"sqlite"}}}}}`,
  ],
} as const;

test.each(Object.entries(layouts))(
  "%s: Wrangler finds the objects in each environment",
  (_, [file, text]) => {
    const project = new Project({ [file]: text });
    expect(project.fix()).toEqual([]);
    const edited = project.files()[file] ?? "";
    expect(edited.match(/note \d/g)).toEqual(text.match(/note \d/g));
    expect(new Set(edited.match(/\r?\n/g)).size).toBe(1);
    for (const env of ["", "staging"]) {
      const config = readConfig({ config: join(project.directory, file), env }, { hideWarnings: true });
      expect(config.durable_objects.bindings.slice(-2)).toEqual([
        { name: "TIMBERLINE_NODES", class_name: "TimberlineNode" },
        { name: "TIMBERLINE_RUNNERS", class_name: "TimberlineRunner" },
      ]);
      expect(config.version_metadata).toEqual({ binding: "CF_VERSION_METADATA" });
      const classes = Object.fromEntries(sqliteClasses(config.migrations, config.exports));
      expect(classes).toMatchObject({ TimberlineNode: true, TimberlineRunner: true });
      const tags = config.migrations.map(({ tag }: { tag: string }) => tag);
      expect([...new Set(tags)]).toEqual(tags);
      expect(config.compatibility_flags).toContain("no_web_socket_compression");
      expect(config.compatibility_flags).toContain("enable_request_signal");
    }
  },
);

test("a comment stays in its line, and new lines are indented like the others", () => {
  const edited = addToConfig("a.jsonc", '{\n\t"a": [1] // why\n}', { path: ["b", "c"], value: 2 });
  expect(edited).toBe('{\n\t"a": [1], // why\n\t"b": {\n\t\t"c": 2\n\t}\n}');
});

test("a comment stays above its table", () => {
  const edited = addToConfig("a.toml", "[a]\n\n# why\n[b]\n", { path: ["a", "c"], value: 2 });
  expect(edited).toBe("[a]\nc = 2\n\n# why\n[b]\n");
});

test("an edit that would have no effect is refused", () => {
  expect(addToConfig("a.json", '{"a":[],"a":[]}', { path: ["a"], value: 1, isItem: true })).toBeNull();
});

const bound = (binding: object) => ({
  durable_objects: { bindings: [{ name: "TIMBERLINE_NODES", ...binding }] },
});

test.each([
  ['Set class_name to "TimberlineNode"', bound({ class_name: "TimberlineNodes" })],
  ["Remove its script_name", bound({ class_name: "TimberlineNode", script_name: "other" })],
  ["to new_sqlite_classes", { migrations: [{ tag: "v1", new_classes: ["TimberlineNode"] }] }],
  ["no SQLite storage", { exports: { TimberlineNode: { type: "durable-object", storage: "legacy-kv" } } }],
  ["Use only one", { exports: { Room: { type: "durable-object" } }, migrations: [{ tag: "v1" }] }],
  ["Set compatibility_date", { compatibility_date: "2025-01-01" }],
  ["flag disable_request_signal", { compatibility_flags: ["disable_request_signal"] }],
  ["unpack to a large message", { compatibility_flags: ["web_socket_compression"] }],
  ["A Pages project", { main: undefined, pages_build_output_dir: "dist" }],
  ["and build it", { main: "dist/index.js" }],
  ["Set `main`", { main: undefined }],
  ["durable_objects.bindings", { durable_objects: { bindings: {} } }],
  ["Environment eu: TIMBERLINE_PLAN", { env: { eu: { vars: { TIMBERLINE_PLAN: "pro" } } } }],
  ["no variable TIMBERLINE_REGION.", { vars: { TIMBERLINE_REGION: "weur" } }],
  ["odd number", { vars: { TIMBERLINE_REGIONS: "weur,enam" } }],
  ["outside the jurisdiction", { vars: { TIMBERLINE_JURISDICTION: "eu" } }],
  ["not an origin", { vars: { TIMBERLINE_CORS_ORIGINS: "shop.example" } }],
  ["must be a string", { vars: { TIMBERLINE_SHARDS: 2 } }],
  ["to everyone", { vars: { TIMBERLINE_LOCAL: "on" } }],
  ["is a secret", { vars: { TIMBERLINE_JWT_SECRET: "x" } }],
])("a fault that only the user can fix: %s", (advice, settings) => {
  expect(new Project(configWith(settings)).fix()).toEqual([expect.stringContaining(advice)]);
});

test("previews get the bindings too", () => {
  const project = new Project(configWith({ previews: {} }));
  expect(project.fix()).toEqual([]);
  const config = readConfig({ config: join(project.directory, "wrangler.jsonc") }, { hideWarnings: true });
  expect(config.previews?.durable_objects).toEqual(config.durable_objects);
});

test.each(["a.json", "a.toml"])("advice for %s repeats no key that may exist", (file) => {
  expect(editInstructions(file, { path: ["flags"], value: "x", isItem: true })).toBe(
    'Add to the list flags:\n"x"',
  );
  expect(editInstructions(file, { path: ["env", "eu", "flags"], value: [] })).toMatch(
    /^Add to env.eu:\n"?flags/,
  );
});

test.each([".dev.vars", ".env"])("the variables in %s are checked", (file) => {
  const text = "TIMBERLINE_URL=x\nTIMBERLINE_TOKEN=x\nTIMBERLINE_REGOINS=x\nTIMBERLINE_PLAN=pro";
  expect(new Project({ ...configWith({}), [file]: text }).fix()).toEqual([
    expect.stringContaining("no variable TIMBERLINE_REGOINS"),
    expect.stringContaining("TIMBERLINE_PLAN"),
  ]);
});
