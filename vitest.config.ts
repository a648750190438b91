import { globSync } from "node:fs";
import { cloudflareTest } from "@cloudflare/vitest-plugin";
import { defineConfig } from "vitest/config";
import { buildDashboard } from "./scripts/build-dashboard.ts";
import { isNightly, searchSize } from "./test/suite/nightly.ts";
import { LongFirst } from "./test/suite/order.ts";
import { runsIn } from "./test/suite/sets.ts";

// The Worker imports it.
buildDashboard();

/** Only a test or a hook that hangs takes this long, even on a busy machine. Nightly searches are longer. */
const testTimeoutMs = searchSize({ usual: 120_000, nightly: 1_200_000 });

/** These are generous, so that a busy machine does not fail a test. */
const timeouts = {
  testTimeout: testTimeoutMs,
  hookTimeout: testTimeoutMs,
  expect: { poll: { timeout: 30_000 } },
};

/** More than a small machine has processors: most of the long tests wait for a cluster. */
const maxWorkers = 4;

/**
 * The tests without a cluster. To load and to warm up the code takes longer than most of them, so they share
 * processes.
 */
const core = [
  "test/{base,raft,store,log,isolate,protocol,routing,node,worker,backup,handlers,entry,wording,dashboard}/**/*.test.ts",
  "test/{explore,site}/*.test.ts",
  "test/client/ai/clearing.test.ts",
  "test/simulation/{consumers,cut-off-readers,other-clients,slow-platform}.test.ts",
  "test/stops/**/*.test.ts",
  "test/{bank,chaos/oracle,simulation/checks,simulation/mutants,simulation/world}/*.test.ts",
  "test/simulation/{short,load,platform/*,workloads/splits/*,snapshots/*}.test.ts",
];

/** The test files that need a process of their own. */
const isolatedFiles = [
  // They replace a module.
  "test/node/golden/swaps.test.ts",
  "test/node/upgrade.test.ts",
  "test/raft/format.test.ts",
  // They look at what a module remembers.
  "test/worker/http/provider-tokens.test.ts",
  "test/routing/account-limit.test.ts",
  "test/isolate/fake-date.test.ts",
  "test/handlers/runner/{registry,without-node}.test.ts",
  "test/base/soft-invariant.test.ts",
  // It measures processor time.
  "test/worker/api/costs.test.ts",
];

/**
 * The shorter tests with a local cluster. They share processes too, because to load Miniflare takes as long
 * as to start a cluster.
 */
const cluster = [
  "test/{cluster,apis,library,monitoring,tools/strict}/*.test.ts",
  "test/client/{log,logs-and-cluster,*-cluster}.test.ts",
  "test/tools/cli/{platform-limits,tenants}.test.ts",
];

/** Those of them that start early, in a process of their own: see `test/suite/order.ts`. */
const longClusters = ["test/cluster/{archive,start}.test.ts"];

/** They give a cluster a fixed time to heal. The nightly searches would starve it, so these wait for them. */
const chaos = ["test/chaos/{chaos,healing}.test.ts"];

/** What the projects `core`, `cluster`, `chaos` and `alone` load first. */
const setupFiles = ["test/simulation/fatal-invariants.ts", "test/suite/properties.ts"];

/** The files of a project that run in this mode: see `test/suite/sets.ts`. */
const filesIn = (mode: string, patterns: readonly string[], exclude: readonly string[] = []): string[] =>
  globSync(patterns, { cwd: import.meta.dirname, exclude: [...exclude, "test/node_modules"] }).filter(
    (file) => runsIn(mode, file),
  );

/**
 * `core`, `cluster`, `chaos` and `alone` run in Node. `package` uses the package as others install it.
 * `workerd` runs inside the Workers runtime, against real Durable Objects. `conformance` is the public suite
 * of the Durable Streams protocol, against a local cluster.
 */
export default defineConfig(({ mode }) => ({
  test: {
    maxWorkers,
    // Many tests crash nodes on purpose. What these log is shown only for a test that fails.
    silent: "passed-only",
    globalSetup: ["test/suite/scratch.ts", "test/suite/property-seed.ts"],
    sequence: { sequencer: LongFirst },
    coverage: {
      include: ["src/{base,raft,store,log,backup,handlers/rules,handlers/map,handlers/backup}/**/*.ts"],
      reporter: ["text", "html", "json"],
    },
    projects: [
      {
        test: {
          name: "core",
          include: filesIn(mode, core, isolatedFiles),
          setupFiles: [...setupFiles, "test/suite/tidy.ts"],
          isolate: false,
          // Node runs the sources as they are.
          experimental: { viteModuleRunner: false, nodeLoader: false },
          ...timeouts,
        },
      },
      {
        test: {
          name: "cluster",
          include: filesIn(mode, cluster, [...isolatedFiles, ...longClusters]),
          setupFiles: [...setupFiles, "test/suite/tidy.ts"],
          isolate: false,
          ...timeouts,
        },
      },
      {
        test: {
          name: "chaos",
          include: filesIn(mode, chaos),
          setupFiles,
          sequence: { groupOrder: isNightly ? 1 : 0 },
          ...timeouts,
        },
      },
      {
        test: {
          name: "alone",
          include: [
            ...filesIn(
              mode,
              ["test/**/*.test.ts"],
              [...core, ...cluster, ...chaos, "test/{workerd,conformance,browser,package,examples,docs}/**"],
            ),
            ...filesIn(mode, [...isolatedFiles, ...longClusters]),
          ],
          setupFiles,
          ...timeouts,
        },
      },
      {
        test: {
          name: "package",
          include: filesIn(mode, ["test/package/**/*.test.ts"]),
          globalSetup: "test/package/archive.ts",
          ...timeouts,
          // They install packages.
          testTimeout: Math.max(300_000, testTimeoutMs),
        },
      },
      {
        // The examples import the package by its name, which tsconfig.node.json points at the source.
        resolve: { tsconfigPaths: true },
        test: {
          name: "examples",
          include: filesIn(mode, ["examples/*.test.ts", "test/examples/**/*.test.ts"]),
          ...timeouts,
        },
      },
      {
        test: {
          name: "docs",
          include: filesIn(mode, ["test/docs/**/*.test.ts"]),
          ...timeouts,
          testTimeout: Math.max(300_000, testTimeoutMs),
          // Each page has a cluster, and other tests run beside them.
          maxConcurrency: 3,
        },
      },
      {
        test: {
          name: "conformance",
          include: filesIn(mode, ["test/conformance/**/*.test.ts"]),
          ...timeouts,
        },
      },
      {
        plugins: [
          cloudflareTest({
            main: "./test/workerd/worker.ts",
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
        test: {
          name: "workerd",
          globalSetup: "test/suite/quiet-runtime.ts",
          include: filesIn(mode, ["test/workerd/**/*.test.ts"]),
          ...timeouts,
        },
      },
    ],
  },
}));
