/** The files that the command line keeps on a developer's machine. */

import { deepStrictEqual } from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOCAL_DATA, readContexts, writeContexts } from "../../../../src/tools/cli/address.ts";
import { lockDataDirectory, readClusterAddress } from "../../../../src/tools/local/data-lock.ts";
import type { Complete } from "./complete.ts";

const url = "https://log.example";
const contexts: Complete<ReturnType<typeof readContexts>> = {
  current: "prod",
  contexts: { prod: { url, token: "t" } },
};

export function* cliLines(): Generator<string> {
  const home = mkdtempSync(join(tmpdir(), "timberline-golden-"));
  const data = lockDataDirectory(join(home, LOCAL_DATA), 5, 2);
  const { env } = process;
  process.env = { ...env, XDG_CONFIG_HOME: home };
  try {
    writeContexts(contexts);
    data.markServing(url);
    deepStrictEqual([readContexts(), readClusterAddress(data.path)], [contexts, url]);
    for (const file of globSync("{.*,*}/*.json", { cwd: home }).sort()) {
      const text = readFileSync(join(home, file), "utf8").replace(/\s/g, "");
      yield `${file} ${text.replace(`"pid":${process.pid}`, '"pid":1')}`;
    }
  } finally {
    process.env = env;
    data.unlock();
    rmSync(home, { recursive: true });
  }
}
