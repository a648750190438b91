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
  "test/workerd/{node,storage}.test.ts",
  "test/client/{connection,json-text,log,log-definition,producer,react-store,sessions,tail}.test.ts",
  "test/client/{follow,state-store}.test.ts",
  "test/cluster/{cluster,native}.test.ts",
  "test/tools/local/{variables,worker-config}.test.ts",
  "test/docs/{links,shape}.test.ts",
];

/**
 * Those of them that take more than about three seconds of processor time, and that a change seldom breaks
 * alone.
 */
export const tooLong = [
  "test/backup/{epochs,gaps,load,round-trip,salvage,shards,splits}.test.ts",
  "test/handlers/api/{calls,direct-calls,ended-logs,operations,states}.test.ts",
  "test/handlers/backup/salvaged-states.test.ts",
  "test/handlers/{deployments,hostile}/*",
  "test/handlers/fairness/{generated,one-hostile-user,rare-cases}.test.ts",
  "test/handlers/leader/{commit,erasure,failures,fairness,forgetting,hidden-fields,hold,many-logs}.test.ts",
  "test/handlers/leader/{mixed-code,named-timers,operations,outputs,renames,restore,retention}.test.ts",
  "test/handlers/leader/{backpressure,shared-cycles,sleep,sources,state,timers,transaction-size}.test.ts",
  "test/log/state-machine/bookkeeping.test.ts",
  "test/node/comparison/{comparison,copies}.test.ts",
  "test/node/database/rollback.test.ts",
  "test/node/sessions/splits.test.ts",
  "test/node/sickness/monitor.test.ts",
  "test/node/{absent-member,archive,archive-readers,catching-up,compaction}.test.ts",
  "test/node/{decommission,due-keys,entry-size,erased-rows,erasure-steps,fan-out-model,forgetting}.test.ts",
  "test/node/{hints,leaderless,obsolete-rows,outage,peer-rpcs,removal,replacement}.test.ts",
  "test/node/{scrubber,space-holder,split-copy,split-ends,split-faults,splits,sweeper,tenants}.test.ts",
  "test/node/{trimmed-records,upgrade,writes-during-copies}.test.ts",
  "test/routing/{failures,interrupted-snapshot,later-members,lost-nodes,one-region,refused-forks}.test.ts",
  "test/routing/{shards,split-names,splits}.test.ts",
  "test/simulation/mutants/stale-names.test.ts",
  "test/store/{damage,deferred-ranges,full-disk,long-log,model,row-counter}.test.ts",
  "test/worker/api/backup/restore-{again,input}.test.ts",
  "test/worker/api/cluster/{clusters,members,shard-commands}.test.ts",
  "test/worker/api/consumers/{consume-model,python-worker}.test.ts",
  "test/worker/api/ingest/bodies.test.ts",
  "test/worker/api/logs/{fork,long-read}.test.ts",
  "test/worker/api/{costs,cross-origin,failing-writes,memory}.test.ts",
  "test/worker/http/{cached-reader,held-bytes,provider-tokens}.test.ts",
  "test/worker/streams/{live,text-flow,verbatim-json}.test.ts",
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
