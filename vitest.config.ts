import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { cloudflareTest } from "@cloudflare/vitest-plugin";
import { defineConfig } from "vitest/config";
import { buildDashboard } from "./scripts/build-dashboard.ts";
import { isNightly, searchSize } from "./test/support/suite/nightly.ts";
import { PATIENCE_MS } from "./test/support/suite/patience.ts";
import { runsIn, tagsOf } from "./test/support/suite/sets.ts";

// The Worker imports it.
buildDashboard();

/** Only a test or a hook that hangs takes this long, even on a busy machine. Nightly searches are longer. */
const timeoutMs = searchSize({ usual: 600_000, nightly: 1_200_000 });

const timeouts = {
  testTimeout: timeoutMs,
  hookTimeout: timeoutMs,
  expect: { poll: { timeout: PATIENCE_MS } },
};

const setupFiles = ["test/simulation/fatal-invariants.ts", "test/support/suite/properties.ts"];

const ownProcess = { ...timeouts, setupFiles };

/**
 * To load and warm up the code takes longer than a short test, so those share processes. Tests of the client
 * and the command line don't: a client that one leaves running would take the next one's stubbed responses.
 */
const sharing = { ...timeouts, isolate: false, setupFiles: [...setupFiles, "test/support/suite/tidy.ts"] };

/** A file's path says how it runs. The first of these rules that fits names its project. */
function projectOf(file: string): string {
  if (tagsOf(file).includes("isolated")) return "isolated";
  if (tagsOf(file).includes("nightly")) return /\/releases[/.]/.test(file) ? "releases" : "chaos";
  if (/^test\/(unit|simulation)\//.test(file)) return "unit";
  if (/^test\/e2e\/(cluster|apis|library|monitoring|strict)\//.test(file)) return "cluster";
  return /^test\/e2e\/(workerd|browser|package)\//.exec(file)?.[1] ?? "e2e";
}

const files = globSync(["test/*/**/*.test.ts", "examples/*.test.ts"], {
  cwd: import.meta.dirname,
  exclude: ["test/node_modules"],
}).map((file) => file.replaceAll("\\", "/"));

export default defineConfig(({ mode }) => {
  const project = (name: string) => ({
    name,
    include: files.filter((file) => projectOf(file) === name && runsIn(mode, file)),
  });
  return {
    test: {
      // An end-to-end test mostly waits for its cluster. More of them at once would starve the clusters.
      maxWorkers: availableParallelism() + 1,
      // Concurrent tests of one file have a cluster each.
      maxConcurrency: 2,
      // Many tests crash nodes on purpose. What these log is shown only for a test that fails.
      silent: "passed-only",
      globalSetup: ["test/support/suite/scratch.ts", "test/support/suite/property-seed.ts"],
      coverage: {
        include: ["src/{base,raft,store,log,backup,handlers/rules,handlers/map,handlers/backup}/**/*.ts"],
        reporter: ["text", "html", "json"],
      },
      projects: [
        {
          // Node runs the sources as they are.
          test: {
            ...project("unit"),
            ...sharing,
            experimental: { viteModuleRunner: false, nodeLoader: false },
          },
        },
        { test: { ...project("isolated"), ...ownProcess } },
        { test: { ...project("cluster"), ...sharing } },
        {
          // The examples import the package by its name, which tsconfig.node.json points at the source.
          resolve: { tsconfigPaths: true },
          test: { ...project("e2e"), ...ownProcess },
        },
        { resolve: { tsconfigPaths: true }, test: { ...project("chaos"), ...ownProcess } },
        { resolve: { tsconfigPaths: true }, test: { ...project("releases"), ...ownProcess } },
        // These two use the package as others install it.
        { test: { ...project("package"), ...ownProcess, globalSetup: "test/support/package/archive.ts" } },
        { test: { ...project("browser"), ...sharing, globalSetup: "test/support/package/archive.ts" } },
        {
          // These run inside the Workers runtime, against real Durable Objects.
          plugins: [
            cloudflareTest({
              main: "./test/e2e/workerd/worker.ts",
              wrangler: { configPath: "./wrangler.toml" },
              miniflare: {
                bindings: {
                  TIMBERLINE_ELECTION_TIMEOUT_MS: "1500",
                  // A leader's timer lingers for 100 ms after each heartbeat. Tests can evict it only in the
                  // pause that follows.
                  TIMBERLINE_HEARTBEAT_MS: "300",
                  TIMBERLINE_SLEEP_AFTER_MS: "0",
                  TIMBERLINE_LOCAL: "on",
                  TIMBERLINE_PLAN: "paid",
                  IS_NIGHTLY: isNightly,
                },
                r2Buckets: ["TIMBERLINE_BACKUPS"],
                durableObjects: {
                  BARE: { className: "BareObject", useSQLite: true },
                  DROWSY: { className: "DrowsyNode", useSQLite: true },
                  HASTY: { className: "HastyNode", useSQLite: true },
                  FRAGILE: { className: "FragileNode", useSQLite: true },
                },
              },
            }),
          ],
          test: { ...project("workerd"), ...timeouts, globalSetup: "test/support/suite/quiet-runtime.ts" },
        },
      ],
    },
  };
});
