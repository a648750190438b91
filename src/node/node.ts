import { systemLogs } from "../log/limits.ts";
import { slotOf, slotsOf } from "../log/slot.ts";
import {
  type Configuration,
  type ConfigurationMark,
  compareMarks,
  type Identity,
  isSameIdentity,
  markOf,
  membersOf,
  partOf,
  votersOf,
} from "../raft/configuration.ts";
import { newestFormat } from "../raft/format.ts";
import type { Message } from "../raft/messages.ts";
import type { NodeId } from "../raft/types.ts";
import type { Boot } from "../storage/contract.ts";
import type { Answer, Members, Request } from "../transport/protocol.ts";
import type { MemberMeasures, PeerStatus, Status } from "../transport/status.ts";
import type { Host } from "./host.ts";
import { Member } from "./member.ts";
import type { NodeOptions } from "./options.ts";
import type { Replica } from "./reading/replica.ts";

/**
 * One node, which may not belong to a cluster yet. It is synchronous throughout; `Host` is the world around it.
 *
 * After an exception from any method, or from a callback that the host was given, memory and disk may differ. The host must
 * then drop this object, and make a new one from storage.
 */
export class Node {
  readonly #host: Host;
  readonly #options: NodeOptions;
  #boot: Boot | null;
  #member: Member | null = null;

  constructor(host: Host, options: NodeOptions) {
    this.#host = host;
    this.#options = options;
    this.#boot = host.storage.load();
    if (this.#boot?.phase === "started") this.#member = new Member(host, options, this.#boot);
  }

  /** Null for a node that belongs to no cluster. */
  get identity(): Identity | null {
    return this.#boot?.identity ?? null;
  }

  /** The members, as far as this node knows; null for a node that belongs to no cluster. */
  get configuration(): Configuration | null {
    return this.#member?.raft.state.configuration ?? this.#boot?.identity.configuration ?? null;
  }

  /**
   * The members to ask, if their configuration is newer than the caller's; else null. A configuration that is never committed
   * does no harm: it also names the voters of the previous configuration, unless a committed joint configuration has already
   * removed them.
   */
  membersAfter(known: ConfigurationMark): Members | null {
    const state = this.#member?.raft.state;
    if (state === undefined) return null;
    const { configuration } = state;
    const { recoveryTerm, index: configurationIndex } = markOf(state);
    if (compareMarks({ recoveryTerm, index: configurationIndex }, known) <= 0) return null;
    const members = votersOf(configuration).map((id) => ({ id, region: configuration.regions[id] ?? "" }));
    return { members, configurationIndex, recoveryTerm };
  }

  /** Gives the node its identity. It stays silent until `start`. Idempotent. False: it has another identity already. */
  prepare(identity: Identity): boolean {
    if (this.#boot !== null) return isSameIdentity(this.#boot.identity, identity);
    this.#host.storage.prepare(identity);
    this.#boot = this.#host.storage.load();
    return true;
  }

  /** Lets the node take part from now on. Idempotent. False: it was never prepared. */
  start(): boolean {
    if (this.#boot === null) return false;
    if (this.#member !== null) return true;
    this.#host.storage.start();
    this.#boot = { ...this.#boot, phase: "started" };
    this.#member = new Member(this.#host, this.#options, this.#boot);
    this.#member.armAlarm();
    return true;
  }

  /**
   * Handles messages of one peer. `reply` is called exactly once, with the answers (maybe none). A node that is only prepared
   * starts now, because the messages show that its cluster has started.
   */
  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): void {
    this.start();
    if (this.#member === null) reply([]);
    else this.#member.receive(messages, reply);
  }

  /** Messages to this peer were lost, or may have been. */
  unreachable(peer: NodeId): void {
    this.#member?.unreachable(peer);
  }

  /**
   * Serves a request, and calls `answer` exactly once. `mayHandOn`: the request may go to the leader, if this node does not lead.
   * Returns a function that gives the request up, for when its caller is gone.
   */
  request(
    request: Request,
    timeoutMs: number,
    mayHandOn: boolean,
    answer: (answer: Answer) => void,
  ): () => void {
    const isMoved = this.#boot !== null && isForeign(request, this.#boot.identity);
    if (this.#member !== null && !isMoved) return this.#member.request(request, timeoutMs, mayHandOn, answer);
    answer({ kind: "failure", reason: this.#member === null ? "no-such-cluster" : "moved", leader: null });
    return () => {};
  }

  /** The replica, which serves reads from this node's rows at once; null while the node takes no part in a cluster. */
  get replica(): Replica | null {
    return this.#member?.replica ?? null;
  }

  /** Call this whenever tails may have come or gone: they wait for commits, as readers do. */
  followed(hasTails: boolean): void {
    this.#member?.readers.followed(hasTails);
  }

  /** Sets the alarm again if it was lost. */
  keepAlarm(): void {
    this.#member?.armAlarm();
  }

  /** The alarm rang: maybe late, early or twice. */
  alarm(): void {
    this.#member?.alarm();
  }

  /** What the node has counted; null while it takes no part in a cluster. */
  get measures(): MemberMeasures | null {
    return this.#member?.measures ?? null;
  }

  /** Null for a node that belongs to no cluster. */
  status(): Status | null {
    return this.#boot === null ? null : statusOf(this.#boot, this.#member, this.#host.now());
  }
}

/** The status of a node. A node that is only prepared has no `member`, and shows what it has stored. */
function statusOf(boot: Boot, member: Member | null, clock: number): Status {
  const { identity, phase } = boot;
  const state = member?.raft.state;
  const { configuration, configurationIndex } = state ?? identity;
  const { lastIndex, lastTerm, snapshot } = state ?? boot;
  const { alarms = 0, calls = 0, rows = 0 } = member?.counters ?? {};
  // Spreads are slow, and the simulator asks for the status after every step.
  return {
    identity,
    phase,
    clock,
    role: state?.role.name ?? "follower",
    format: newestFormat,
    peers: member === null ? [] : peersOf(member),
    configuration,
    configurationIndex,
    load: member?.load ?? { requests: 0, readers: 0, queuedBytes: 0, uncommittedBytes: 0 },
    followsWriters: member?.placement.followsWriters ?? false,
    handedOver: member?.placement.handedOver ?? null,
    currentTerm: (state ?? boot.hardState).currentTerm,
    leader: state?.leader ?? null,
    commitIndex: state?.commitIndex ?? 0,
    lastIndex,
    lastTerm,
    snapshotIndex: snapshot.index,
    corruptEntries: member?.raft.corruptEntries ?? 0,
    asleep: state !== undefined && state.sleepMark !== null,
    counters: { alarms, calls, rows },
  };
}

/** Only a leader knows the state of its peers. */
function peersOf(member: Member): readonly PeerStatus[] {
  const { role, lastIndex, configuration } = member.raft.state;
  if (role.name !== "leader") return [];
  return membersOf(configuration).map((id) => {
    const region = configuration.regions[id] ?? "";
    const progress = role.peers.get(id);
    const matchIndex = progress?.matchIndex ?? role.durableIndex;
    const silentMs = progress === undefined ? null : member.now() - progress.ackedAt;
    const mode = progress?.mode ?? null;
    const part = partOf(configuration, id);
    const caughtUp = part !== "learner" || role.catchUps.get(id)?.isDone === true;
    const appendShare = member.placement.shareOf(id);
    const lag = lastIndex - matchIndex;
    return { id, region, part, matchIndex, lag, silentMs, mode, caughtUp, appendShare };
  });
}

/** Whether a request names a log of another group. The slots of a group never change, so any node knows that at once. */
export function isForeign(request: Request, identity: Identity): boolean {
  if (identity.groups === undefined) return false;
  const { from, until } = slotsOf(identity);
  return namesIn(request).some((name) => {
    const slot = request.slot ?? slotOf(name);
    return !systemLogs.includes(name) && (slot < from || slot >= until);
  });
}

function namesIn(request: Request): readonly string[] {
  if (request.kind === "command") return [request.command.name];
  if (request.kind === "commands") return request.commands.map(({ name }) => name);
  return request.kind === "query" && "name" in request.query ? [request.query.name] : [];
}
