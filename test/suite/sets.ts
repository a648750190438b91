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
  "test/simulation/short.test.ts",
  "test/workerd/{node,sleep,sockets,storage,transport}.test.ts",
  "test/client/{connection,json-text,log,log-definition,producer,react-store,sessions,tail}.test.ts",
  "test/client/{follow,state-store}.test.ts",
  "test/cluster/{cluster,native}.test.ts",
  "test/tools/local/{variables,worker-config}.test.ts",
  "test/docs/links.test.ts",
];

/**
 * Those of them that take more than about three seconds of processor time, and that a change seldom breaks
 * alone.
 */
export const tooLong = [
  "test/backup/api/restore-input.test.ts",
  "test/backup/format/{epochs,gaps,load,round-trip,salvage,shards,splits}.test.ts",
  "test/handlers/api/{ended-logs,states}.test.ts",
  "test/handlers/backup/salvaged-states.test.ts",
  "test/handlers/deployments/*",
  "test/handlers/fairness/{generated,rare-cases}.test.ts",
  "test/handlers/leader/{commit,erasure,failures,fairness,forgetting,hold,many-logs,mixed-code}.test.ts",
  "test/handlers/leader/{named-timers,operations,outputs,renames,restore,retention,shared-cycles}.test.ts",
  "test/handlers/leader/{timers,transaction-size}.test.ts",
  "test/log/state-machine/bookkeeping.test.ts",
  "test/node/comparison/comparison.test.ts",
  "test/node/peer-calls.test.ts",
  "test/node/{absent-member,peer-calls}.test.ts",
  "test/node/{absent-member,writes-during-copies}.test.ts",
  "test/node/{archive,archive-readers,catching-up,decommission,due-keys,entry-size,erased-rows}.test.ts",
  "test/node/{erasure-steps,fan-out-model,hints,leaderless,obsolete-rows,outage,removal,scrubber}.test.ts",
  "test/node/{space-holder,split-copy,split-ends,split-faults,splits,tenants,trimmed-records}.test.ts",
  "test/routing/failures.test.ts",
  "test/routing/{later-members,lost-nodes,one-region,refused-forks,shards,split-names,splits}.test.ts",
  "test/simulation/mutants/stale-names.test.ts",
  "test/store/{deferred-ranges,full-disk,long-log,model,row-counter}.test.ts",
  "test/worker/api/cluster/shard-commands.test.ts",
  "test/worker/api/consumers/consume-model.test.ts",
  "test/worker/api/failing-writes.test.ts",
  "test/worker/api/logs/{fork,long-read}.test.ts",
  "test/worker/api/{costs,cross-origin,memory}.test.ts",
  "test/worker/http/{cached-reader,held-bytes}.test.ts",
  "test/worker/streams/{text-flow,verbatim-json}.test.ts",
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
