import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Block } from "../../support/docs/page.ts";

interface Page {
  readonly name: string;
  readonly blocks: readonly Block[];
}

const strict = { strict: true, exactOptionalPropertyTypes: true, noUncheckedIndexedAccess: true };
const compilerOptions = {
  ...strict,
  target: "es2024",
  module: "esnext",
  moduleResolution: "bundler",
  moduleDetection: "force",
  noEmit: true,
  allowImportingTsExtensions: true,
  skipLibCheck: true,
  jsx: "react-jsx",
};

/** The runtimes that a block can be for. It is for Workers if it uses what only these have. */
const runtimes = {
  workers: { lib: ["es2024"], types: ["@cloudflare/workers-types"] },
  others: { lib: ["esnext", "dom", "dom.iterable", "dom.asynciterable"], types: ["node"] },
};

const forWorkers = /from "(timberline|cloudflare:\w+|\.\/worker\.ts)"|namespace Cloudflare/;

/** What the compiler says to the `ts` blocks of these pages. */
export async function typeErrors(pages: readonly Page[], directory: string): Promise<string> {
  mkdirSync(directory);
  const files = pages.flatMap((page) => saveBlocks(page, directory));
  const said = Object.entries(runtimes).map(async ([runtime, options]) => {
    const own = files.filter(({ text }) => forWorkers.test(text) === (runtime === "workers"));
    if (own.length === 0) return "";
    const config = join(directory, `${runtime}.json`);
    const settings = {
      compilerOptions: { ...compilerOptions, ...options },
      files: own.map(({ path }) => path),
    };
    writeFileSync(config, JSON.stringify(settings));
    return new Promise<string>((resolve) => {
      execFile("tsc", ["-p", config, "--singleThreaded"], { cwd: directory }, (_, stdout) => resolve(stdout));
    });
  });
  return (await Promise.all(said)).join("");
}

/** Each page has a folder. If it changes a file that it has shown before, the files go on in a new one. */
function saveBlocks({ name, blocks }: Page, directory: string) {
  let folder = join(directory, name);
  return blocks
    .filter(({ language }) => language === "ts" || language === "tsx")
    .map(({ file, line, text }) => {
      const name = file ?? `line-${line}.ts`;
      if (existsSync(join(folder, name))) {
        cpSync(folder, `${folder}-changed`, { recursive: true });
        folder = `${folder}-changed`;
      }
      const path = join(folder, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
      return { path, text };
    });
}
