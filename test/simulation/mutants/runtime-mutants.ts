import type { FaultName } from "../cluster/faults.ts";
import type { ClusterPlan } from "../cluster/plan.ts";
import type { PlatformMutant } from "./needs.ts";

const timers = "src/isolate/timers.ts";

const isQuietWith =
  (...frequent: readonly FaultName[]) =>
  ({ pace, regions, faults }: ClusterPlan): boolean =>
    pace === 100 && regions.length >= 3 && frequent.every((name) => faults[name] > 0.3);

/** Bugs that we had, and that only show on Cloudflare's clock or in a quiet shard (decisions 70 and 73). */
export const runtimeMutants: readonly PlatformMutant[] = [
  {
    name: "runtime: a timer gets a fraction of a millisecond",
    file: timers,
    original: "Math.max(1, Math.ceil(ms))",
    fault: "ms",
  },
  {
    name: "runtime: an alarm asks for its own time again",
    file: timers,
    original: "while (this.#firedAt.includes(wanted)) wanted += 1;",
    fault: "",
  },
  {
    name: "runtime: a sleeping majority that can't write looks healthy",
    needs: isQuietWith("in a sleep, the writes of some nodes fail"),
    file: "src/worker/api/cluster/cluster-status.ts",
    original: "if (isSleepInDoubt(status))",
    fault: "if (false)",
  },
];

/** These need clients that soon fall silent, as those of the splits do. */
export const sleepMutants: readonly PlatformMutant[] = [
  {
    name: "runtime: a follower that can't keep up keeps its shard awake",
    needs: isQuietWith("after a wake, a follower is very slow", "after a wake, all clients pause"),
    file: "src/raft/sleep.ts",
    original: "if (leader.sleepRound !== null) return true;",
    fault: "",
    also: [
      { file: "src/raft/sleep.ts", original: ' || type === "PreVote"', fault: "" },
      { file: "src/node/loop/drive-loop.ts", original: "persistence.proveWritable();", fault: "" },
      { file: "src/node/alarm-scheduler.ts", original: "contact.isBehind || ", fault: "" },
    ],
  },
];
