import { membersOf, partOf } from "../raft/configuration.ts";
import { newestFormat } from "../raft/format.ts";
import type { Leader } from "../raft/state.ts";
import type { NodeId } from "../raft/types.ts";
import type { Boot } from "../storage/contract.ts";
import type { PeerStatus, Status } from "../transport/status.ts";
import type { Member } from "./member.ts";

/** The status of a node. A prepared node, which is no member yet, shows its storage. */
export function statusOf(boot: Boot, member: Member | null, clock: number): Status {
  if (member === null) return { ...silentStatus(boot), clock };
  const { identity, phase } = boot;
  const { state, corruptEntries } = member.raft;
  const { currentTerm, leader, commitIndex, lastIndex, lastTerm, configuration, configurationIndex } = state;
  const { role } = state;
  const peers =
    role.name === "leader" ? membersOf(configuration).map((id) => peerStatus(member, role, id)) : [];
  const { followsWriters, handedOver } = member.placement;
  const { alarms, calls, rows } = member.tally;
  // Spreads are slow, and the simulator asks for the status after every step.
  return {
    identity,
    phase,
    clock,
    role: role.name,
    format: newestFormat,
    peers,
    configuration,
    configurationIndex,
    load: member.load,
    followsWriters,
    handedOver,
    currentTerm,
    leader,
    commitIndex,
    lastIndex,
    lastTerm,
    snapshotIndex: state.snapshot.index,
    corruptEntries,
    asleep: state.quiesce !== null,
    counters: { alarms, calls, rows },
  };
}

function silentStatus({
  identity,
  phase,
  hardState,
  lastIndex,
  lastTerm,
  snapshot,
}: Boot): Omit<Status, "clock"> {
  const { configuration, configurationIndex } = identity;
  const { currentTerm } = hardState;
  const silent = {
    role: "follower",
    leader: null,
    commitIndex: 0,
    peers: [],
    corruptEntries: 0,
    asleep: false,
    format: newestFormat,
  } as const;
  const load = { requests: 0, readers: 0, queuedBytes: 0, uncommittedBytes: 0 };
  const placed = { followsWriters: false, handedOver: null };
  const known = { configuration, configurationIndex, counters: { alarms: 0, calls: 0, rows: 0 } };
  const log = { lastIndex, lastTerm, snapshotIndex: snapshot.index };
  return { ...silent, ...placed, load, identity, phase, currentTerm, ...log, ...known };
}

/** Only a leader knows the state of its peers. */
function peerStatus(member: Member, role: Leader, id: NodeId): PeerStatus {
  const { lastIndex, configuration } = member.raft.state;
  const region = configuration.regions[id] ?? "";
  const progress = role.peers.get(id);
  const matchIndex = progress?.matchIndex ?? role.durableIndex;
  const silentMs = progress === undefined ? null : member.now() - progress.ackedAt;
  const mode = progress?.mode ?? null;
  const part = partOf(configuration, id);
  const caughtUp = part !== "learner" || role.catchUps.get(id)?.isDone === true;
  const appendShare = member.placement.shareOf(id);
  return { id, region, part, matchIndex, lag: lastIndex - matchIndex, silentMs, mode, caughtUp, appendShare };
}
