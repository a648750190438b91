import { globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

/** The layers of ARCHITECTURE.md, from the bottom. A folder imports only from those before it. */
const layers = [
  "raft",
  "log",
  "transport",
  "storage",
  "backup",
  "node",
  "http",
  "routing",
  "sessions",
  "api",
  "streams",
];

/** What else a folder must not import. */
const forbidden: Readonly<Record<string, readonly string[]>> = {
  raft: ["cloudflare:", "hono"],
  log: ["cloudflare:", "hono"],
  storage: ["transport/"],
  backup: ["storage/"],
  http: ["node/", "storage/"],
  routing: ["node/", "storage/"],
  streams: ["api/"],
  local: ["raft/", "log/", "storage/", "transport/", "routing/", "sessions/", "api/", "streams/"],
  client: [
    "raft/",
    "log/",
    "storage/",
    "transport/",
    "node/",
    "routing/",
    "sessions/",
    "api/",
    "local/",
    "cli/",
  ],
};

const src = join(import.meta.dirname, "../src");

/** All imports of a folder: a package by its name, a file by its path below `src`. */
function importsOf(folder: string) {
  return globSync(`${folder}/**/*.ts`, { cwd: src }).flatMap((file) => {
    const text = readFileSync(join(src, file), "utf8");
    const found = text.matchAll(/^(?:import|export) (type )?[^;]*?from "(.+)";|import\("(.+?)"\)/gm);
    return Array.from(found, ([, type, named, loaded]) => {
      const name = named ?? loaded ?? "";
      return {
        file,
        target: name.startsWith(".") ? join(dirname(file), name) : name,
        isType: type !== undefined,
      };
    });
  });
}

test.each([...layers, "local", "client"])("%s/ imports nothing from above", (folder) => {
  const above = layers.includes(folder) ? layers.slice(layers.indexOf(folder) + 1) : [];
  const refused = [...above.map((name) => `${name}/`), ...(forbidden[folder] ?? [])];
  const imports = importsOf(folder);
  expect(imports).not.toEqual([]);
  expect(imports.filter(({ target }) => refused.some((start) => target.startsWith(start)))).toEqual([]);
});

test("the adapters for models import only the client, and no package", () => {
  expect(importsOf("ai").filter(({ target }) => !/^(ai|client)\//.test(target))).toEqual([]);
});

test("only two files take objects from the bindings, so that no call leaves the jurisdiction", () => {
  const files = globSync("**/*.ts", { cwd: src, exclude: ["rehearsal/**", "cli/**", "local/**"] });
  const takes = /\.(NODES|DELIVERERS)\b|\{[^{}]*\b(NODES|DELIVERERS)\b[^{}]*\} =/;
  expect(files.filter((file) => takes.test(readFileSync(join(src, file), "utf8"))).sort()).toEqual([
    "node/object/durable-object.ts",
    "routing/jurisdiction.ts",
  ]);
});

test("the client takes only types from the server, so a browser loads none of its code", () => {
  const ofServer = importsOf("client").filter(({ target }) => /^(http|streams)\//.test(target));
  expect(ofServer.filter(({ isType }) => !isType)).toEqual([]);
});
