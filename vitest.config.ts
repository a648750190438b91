import { join } from "node:path";
import { cloudflareTest } from "@cloudflare/vitest-plugin";
import { defineConfig } from "vitest/config";
import { buildPage } from "./scripts/build-page.ts";

// The Worker imports it.
buildPage();

// The tests start many programs. So each module is compiled only once.
process.env.NODE_COMPILE_CACHE = join(import.meta.dirname, "node_modules/.cache/node");

/** Only a test or a hook that hangs takes this long, even on a busy machine, ms. */
const hangsMs = 120_000;

/** So that what is awaited may take as long on a busy machine. */
const patience = { testTimeout: hangsMs, hookTimeout: hangsMs, expect: { poll: { timeout: 30_000 } } };

/** More than a small machine has processors: most of the long tests wait for a cluster. */
const maxWorkers = 4;

/**
 * `core` runs in Node, `package` uses the package as others install it, `workerd` inside the Workers runtime, against real
 * Durable Objects; `conformance` is the public suite of the Durable Streams protocol, against a local cluster.
 */
export default defineConfig({
  test: {
    maxWorkers,
    projects: [
      {
        test: {
          name: "core",
          include: ["test/**/*.test.ts"],
          setupFiles: "test/simulation/fatal-invariants.ts",
          exclude: [
            "test/workerd/**",
            "test/conformance/**",
            "test/browser/**",
            "test/package/**",
            "test/examples/**",
            "test/docs/**",
          ],
          ...patience,
        },
      },
      {
        test: {
          name: "package",
          include: ["test/package/**/*.test.ts"],
          globalSetup: "test/package/archive.ts",
          ...patience,
          // They install packages.
          testTimeout: 300_000,
        },
      },
      {
        // The examples import the package by its name; their tsconfig.json says where that is here.
        resolve: { tsconfigPaths: true },
        test: {
          name: "examples",
          include: ["examples/**/*.test.ts", "test/examples/**/*.test.ts"],
          ...patience,
        },
      },
      {
        test: {
          name: "docs",
          include: ["test/docs/**/*.test.ts"],
          ...patience,
          testTimeout: 300_000,
          // Each page has a cluster, and other tests run beside them.
          maxConcurrency: 3,
        },
      },
      {
        test: {
          name: "conformance",
          include: ["test/conformance/**/*.test.ts"],
          ...patience,
        },
      },
      {
        plugins: [
          cloudflareTest({
            main: "./test/workerd/worker.ts",
            wrangler: { configPath: "./wrangler.toml" },
            miniflare: {
              bindings: {
                ELECTION_TIMEOUT_MS: "1500",
                // A leader's timer lingers for 100 ms after each heartbeat. Tests can evict it only in the pause that follows.
                HEARTBEAT_MS: "300",
                SLEEP_AFTER_MS: "0",
                LOCAL: "on",
              },
              r2Buckets: ["BACKUPS"],
              durableObjects: {
                BARE: { className: "BareObject", useSQLite: true },
                DROWSY: { className: "DrowsyNode", useSQLite: true },
                HASTY: { className: "HastyNode", useSQLite: true },
                FRAGILE: { className: "FragileNode", useSQLite: true },
              },
            },
          }),
        ],
        test: {
          name: "workerd",
          include: ["test/workerd/**/*.test.ts"],
          ...patience,
        },
      },
    ],
  },
});
