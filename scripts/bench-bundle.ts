/** Measures the bundle size and start-up time of Workers that use the package. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { COMPATIBILITY_DATE } from "../src/tools/local/manifest.ts";
import { startRuntime } from "../src/tools/local/runtime.ts";
import { median } from "./bench/statistics.ts";
import { runProgram } from "./options.ts";
import { packageBin } from "./package-bin.ts";

const USAGE = `Usage: npx node scripts/bench-bundle.ts

Bundles Workers from dist/ with wrangler. Prints the gzipped size of each, and the processor time that
workerd's main thread needs to start the minified one. It needs Linux.`;

const starts = 9;
const entry = JSON.stringify(join(import.meta.dirname, "../dist/index.js"));
const shared = `import { client, handle, scheduled, timberline } from ${entry};
export { TimberlineNode, TimberlineRunner } from ${entry};
handle("copier", { logs: "a" }, ({ json }) => client.log("b").append({ json }));`;
const empty = "export default { fetch: () => new Response() };";

const workers = {
  empty,
  "client and handle": `${shared} ${empty}`,
  "the whole API": `${shared} export default { fetch: timberline().fetch, scheduled };`,
};

function bundled(cwd: string, ...flags: readonly string[]): string {
  const options = ["--dry-run", "--name=bench", `--compatibility-date=${COMPATIBILITY_DATE}`, "--outdir=out"];
  execFileSync(process.execPath, [packageBin("wrangler"), "deploy", "worker.js", ...options, ...flags], {
    cwd,
  });
  return readFileSync(join(cwd, "out/worker.js"), "utf8");
}

const gzippedKiB = (script: string): number => Math.round(gzipSync(script).length / 1_024);

/** The median of several starts, in milliseconds. */
async function startMs(script: string, data: string): Promise<number> {
  const times: number[] = [];
  while (times.length < starts) {
    const runtime = await startRuntime({
      name: "bench",
      script,
      objects: {},
      vars: {},
      data,
      port: 0,
      strict: false,
    });
    try {
      times.push(Number.parseInt(readFileSync(`/proc/${runtime.pid()}/schedstat`, "utf8"), 10) / 1e6);
    } finally {
      await runtime.stop();
    }
  }
  return Math.round(median(times));
}

await runProgram(USAGE, async () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-bundle-"));
  try {
    for (const [name, source] of Object.entries(workers)) {
      writeFileSync(join(directory, "worker.js"), source);
      const minified = bundled(directory, "--minify");
      const sizes = `${gzippedKiB(minified)} KiB minified, ${gzippedKiB(bundled(directory))} KiB plain`;
      console.log(`${name}: ${sizes}, starts in ${await startMs(minified, directory)} ms`);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});
