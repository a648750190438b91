import { matchesGlob } from "node:path";

/**
 * What one runs after each change: the tests of each layer, a short simulation, the objects in workerd, and
 * whole clusters over HTTP.
 */
export const fast = [
  "test/{,suite/}*.test.ts",
  "test/{base,raft,store,log,isolate,protocol,routing,node,worker,backup,handlers,entry,wording,dashboard}/**",
  "test/site/*",
  "test/{chaos/oracle,simulation/checks,simulation/mutants,simulation/world}/*",
  "test/simulation/{short,snapshots/short}.test.ts",
  "test/workerd/{node,sleep,sockets,storage,transport}.test.ts",
  "test/client/{connection,json-text,log,log-definition,producer,react-store,sessions,tail}.test.ts",
  "test/client/{follow,state-store}.test.ts",
  "test/cluster/{cluster,native}.test.ts",
  "test/tools/local/{variables,worker-config}.test.ts",
  "test/docs/links.test.ts",
];

/**
 * Those of them that take more than about four seconds of processor time, and that a change seldom breaks
 * alone.
 */
export const tooLong = [
  "test/worker/api/{costs,cross-origin,memory}.test.ts",
  "test/worker/api/consumers/consume-model.test.ts",
  "test/backup/api/restore-input.test.ts",
  "test/backup/format/{shards,round-trip,splits}.test.ts",
  "test/node/{catching-up,fan-out-model,outage,split-faults,tenants}.test.ts",
  "test/handlers/fairness/generated.test.ts",
  "test/handlers/deployments/*",
  "test/handlers/leader/many-logs.test.ts",
  "test/routing/{later-members,lost-nodes,split-names}.test.ts",
  "test/simulation/mutants/stale-names.test.ts",
  "test/worker/http/{cached-reader,held-bytes}.test.ts",
  "test/worker/streams/verbatim-json.test.ts",
];

/**
 * Whether a test file runs in this mode of Vitest. The mode `fast` (`npm test`) has three minutes on two
 * cores. The mode `slow` has exactly the other files, so no file falls between the two. Any other mode has
 * all files.
 */
export function runsIn(mode: string, file: string): boolean {
  const isAmong = (patterns: readonly string[]) => patterns.some((pattern) => matchesGlob(file, pattern));
  const isFast = isAmong(fast) && !isAmong(tooLong);
  return mode !== (isFast ? "slow" : "fast");
}
