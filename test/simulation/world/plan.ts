/**
 * The parameters of one run: its cluster, its clients and the rate of each fault. `draw-plan.ts` derives them
 * from a seed.
 */

import type { NodeOptions } from "../../../src/protocol/platform/node-options.ts";
import type { MemoryLimits } from "../../../src/store/memory.ts";

/** Probabilities apply to one call, one write or one alarm; `…EveryMs` are means, 0 for never. */
export interface Plan {
  readonly nodes: number;
  /** The region of each node. */
  readonly regions: readonly string[];
  readonly options: NodeOptions;
  /** What each instance of an object has for its store. */
  readonly memory: MemoryLimits;
  readonly network: NetworkPlan;
  readonly disk: DiskPlan;
  readonly clock: ClockPlan;
  readonly nemesis: NemesisPlan;
  readonly clients: ClientsPlan;
  readonly archive: ArchivePlan;
  /** Whether the cluster, once the faults are over, must fall asleep before any client asks for anything. */
  readonly sleepsAtEnd: boolean;
}

/** What disks, clocks, alarms and buckets need, in any simulation. */
export type MachinePlan = Pick<Plan, "options" | "memory" | "disk" | "clock" | "archive">;

export interface NetworkPlan {
  readonly latencyMsMin: number;
  readonly latencyMsMax: number;
  readonly slow: number;
  readonly extraDelayMsMax: number;
  readonly loss: number;
  readonly doubling: number;
  readonly replay: number;
  /** The call is delivered, but its sender sees it fail. */
  readonly lostResponse: number;
  /** The sender never hears that its call failed. */
  readonly silentLoss: number;
  /** An entry arrives damaged. */
  readonly damage: number;
  readonly timeoutMs: number;
}

export interface DiskPlan {
  readonly syncMsMin: number;
  readonly syncMsMax: number;
  readonly stall: number;
  readonly stallMsMax: number;
  readonly exception: number;
  readonly fullEveryMs: number;
  readonly fullMsMax: number;
  /** It never gets larger. */
  readonly bytesMax: number;
}

/** Probabilities apply to one call. */
export interface ArchivePlan {
  /** Whether the cluster has an archive. */
  readonly isThere: boolean;
  /** The call has no effect. */
  readonly loss: number;
  /** The call takes effect, but no answer arrives. */
  readonly lostAnswer: number;
  /** The call takes effect a second time, much later. */
  readonly doubling: number;
  /** Its effect may come after the caller has given up. */
  readonly slow: number;
  /** A byte that is read arrives changed. */
  readonly damage: number;
  readonly timeoutMs: number;
}

export interface ClockPlan {
  /** All clocks agree. So the times of clients and of entries can be compared. */
  readonly isExact: boolean;
  /** A node's clock runs at 1 ± this. */
  readonly drift: number;
  readonly jumpEveryMs: number;
  readonly jumpMsMax: number;
  readonly alarmLate: number;
  readonly alarmLateMsMax: number;
  readonly alarmEarly: number;
  readonly alarmDoubled: number;
  /** The alarm never fires. */
  readonly alarmMissing: number;
  /** How late an alarm may be before the node considers it lost. */
  readonly alarmLostAfterMs: number;
}

export interface NemesisPlan {
  readonly sickEveryMs: number;
  readonly crashEveryMs: number;
  readonly crashAllEveryMs: number;
  readonly downMsMax: number;
  readonly evictEveryMs: number;
  readonly partitionEveryMs: number;
  readonly isolateLeaderEveryMs: number;
  readonly oneWayEveryMs: number;
  readonly bridgeEveryMs: number;
  readonly ringEveryMs: number;
  /**
   * A new instance of an object begins while the old one is at work, and overlaps with it for up to
   * `overlapMsMax`.
   */
  readonly supersedeEveryMs: number;
  readonly overlapMsMax: number;
  /** The same, but the old instance still reads its storage, and keeps its term with one other node. */
  readonly splitInstancesEveryMs: number;
  /** A node that never was a member sends a message. */
  readonly nonMemberEveryMs: number;
  readonly healAfterMsMax: number;
  readonly crashVoter: number;
  readonly cutNewLeader: number;
  readonly cutAppender: number;
  readonly replayAtElection: number;
  readonly crashAcknowledger: number;
  readonly holdAcknowledgements: number;
  readonly holdVotes: number;
  readonly cutConfigurer: number;
  /** Once all nodes sleep. */
  readonly evictSleepers: number;
  readonly crashSleeper: number;
  readonly cutSleeper: number;
}

export interface ClientsPlan {
  readonly appenders: number;
  readonly producers: number;
  readonly readers: number;
  readonly churners: number;
  readonly loss: number;
  readonly thinkMsMax: number;
  readonly timeoutMsMin: number;
  readonly timeoutMsMax: number;
  readonly batchMax: number;
  readonly logs: number;
  readonly movers: number;
  readonly changers: number;
  readonly forkers: number;
  readonly expirers: number;
  readonly leaseHolders: number;
  readonly fillers: number;
  readonly summarizers: number;
  /** Times in which no client asks for anything. */
  readonly quietEveryMs: number;
  readonly quietMsMax: number;
}
