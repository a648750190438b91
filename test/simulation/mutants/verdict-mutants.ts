import type { DrillName } from "../cluster/verdicts/drill.ts";
import type { Mutant } from "./mutant.ts";

/** A known fault that makes the status lie. The seeds with this drill find it. */
export interface VerdictMutant extends Mutant {
  readonly drill: DrillName;
}

const history = "src/node/history.ts";
const probes = "src/worker/api/service/probes.ts";

export const verdictMutants: readonly VerdictMutant[] = [
  {
    name: "verdicts: a crash loses its error",
    drill: "a node throws",
    file: history,
    original: "String(error).slice(0, ERROR_LENGTH_MAX)",
    fault: "null",
  },
  {
    name: "verdicts: an eviction is a crash",
    drill: "no fault",
    file: history,
    original: "sleepState === null && !this.#hasEnded",
    fault: "!this.#hasEnded",
  },
  {
    name: "verdicts: a restart is no crash",
    drill: "a node restarts every 5 s",
    file: history,
    original: "now - this.#awakeAt < IDLE_MS",
    fault: "false",
  },
  {
    name: "verdicts: a warning stays for two minutes",
    drill: "a tenant is at its limit",
    file: history,
    original: "WINDOW_MS = 40_000",
    fault: "WINDOW_MS = 120_000",
  },
  {
    name: "verdicts: refusals go unnoticed",
    drill: "a tenant is at its limit",
    file: "src/node/serving/admission.ts",
    original: "if (!measured.isForwarded) host",
    fault: "if (false) host",
  },
  {
    name: "verdicts: a node that answers the Worker is well",
    drill: "a node is cut off",
    file: "src/node/status.ts",
    original: "isSilent || progress?.isAbsent === true",
    fault: "false",
  },
  {
    name: "verdicts: a sleeping follower is cut off",
    drill: "no fault",
    file: "src/node/status.ts",
    original: "member.raft.state.sleepState === null && (silentMs",
    fault: "(silentMs",
  },
  {
    name: "verdicts: a node that receives a snapshot can stand in for another",
    drill: "a node catches up",
    file: "src/wording/members.ts",
    original: "voters.filter(ailmentOf).length",
    fault: "voters.filter((one) => !isUp(one)).length",
  },
  {
    name: "verdicts: a cluster with a leader is ready",
    drill: "the storage is full",
    file: probes,
    original: 'level === "down"',
    fault: "false",
  },
  {
    name: "verdicts: the monitor fails for any warning",
    drill: "a node is down",
    file: probes,
    original: "({ mustAct }) => mustAct",
    fault: "() => true",
  },
  {
    name: "verdicts: the monitor fails for an election",
    drill: "no fault",
    file: probes,
    original: "CONFIRM_MS = 6_000",
    fault: "CONFIRM_MS = 0",
  },
  {
    name: "verdicts: monitoring wakes the leader",
    drill: "no fault",
    file: "src/worker/api/cluster/cluster-status.ts",
    original: "return hasWork ?",
    fault: "return true ?",
  },
  {
    name: "verdicts: a stopped handler needs nobody",
    drill: "a handler stops",
    file: "src/wording/verdicts/handlers.ts",
    original: '"handler-stopped",\n      mustAct: true,',
    fault: '"handler-stopped",',
  },
  {
    name: "verdicts: a diverged node is not named",
    drill: "a node differs",
    file: "src/node/status.ts",
    original: "divergedNodes.includes(id)",
    fault: "false",
  },
];
