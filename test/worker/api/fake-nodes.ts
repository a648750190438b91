import { decide } from "../../../src/core/log/decide.ts";
import { isRefused, type Outcome } from "../../../src/core/log/outcome.ts";
import { firstSlotsOf, type Scope } from "../../../src/core/log/slot.ts";
import type { Command } from "../../../src/core/log/types.ts";
import type { Members } from "../../../src/core/raft/configuration.ts";
import {
  bootstrapIdentity,
  type Identity,
  isMember,
  isSameIdentity,
  type Phase,
} from "../../../src/core/raft/configuration.ts";
import { NEWEST_FORMAT } from "../../../src/core/raft/format.ts";
import type { ConfigurationChange } from "../../../src/core/raft/membership.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import { evaluate } from "../../../src/node/reading/queries.ts";
import { isForeign } from "../../../src/node/splits/splits.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { decodeOpening, type SocketOpening } from "../../../src/protocol/sessions/protocol.ts";
import { type AnswerOf, answerTo } from "../../../src/protocol/transport/answers.ts";
import type { BootstrapRecord } from "../../../src/protocol/transport/calls.ts";
import type {
  Answer,
  Failure,
  FailureReason,
  NodeAddress,
  OutcomeAnswer,
  QueryRequest,
  Reply,
  Request,
} from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import type { AskOptions, Nodes } from "../../../src/routing/world.ts";
import { FakeSocket } from "../../node/sessions/fake-socket.ts";
import { command as entryOf, lastIndex as lastIndexOf, persist } from "../../node/storage/fixture.ts";
import { memoryStorage } from "../../node/storage/node-database.ts";
import { FakeMembership, type Indexed, membersOfIndexed, peersOf } from "./fake-membership.ts";

/** Before: the node never hears of it. After: it does what was asked, and its answer is lost. */
export type Fault = FailureReason | "lost-before" | "lost-after";

interface Ask {
  readonly shard: string;
  readonly node: number;
  readonly request: Request;
  readonly options: AskOptions;
}

interface Opened {
  readonly shard: string;
  readonly node: number;
  readonly opening: SocketOpening;
  readonly socket: FakeSocket;
}

interface FakeNode {
  readonly identity: Identity;
  phase: Phase;
  /** The newest configuration that it has heard of. */
  indexed: Indexed;
}

/**
 * All clusters, without consensus: the nodes of one share one log, which holds what is committed. The
 * decisions and the reads are the real ones.
 */
export class FakeNodes implements Nodes {
  /** By shard: the leader, as its nodes know it. */
  readonly leaders = new Map<string, number | null>();
  /** Faults of a node ("main/2"), one an ask. Undefined: that ask has none. */
  readonly faults = new Map<string, (Fault | undefined)[]>();
  /** Nodes that nothing reaches. */
  readonly down = new Set<string>();
  /** Nodes that never say how they are. */
  readonly hanging = new Set<string>();
  /** Leaders refuse to hand over. */
  refusesTransfers = false;
  readonly asked: Ask[] = [];
  /** The questions who leads. They are not among `asked`, and take none of the `faults`. */
  readonly probed: Ask[] = [];
  /** All sockets that nodes took. */
  readonly sockets: Opened[] = [];
  /** Nodes ("main/2") that take no socket, and the status that says so. */
  readonly socketFaults = new Map<string, number>();
  /** Every object that was reached, and the region it was reached with. */
  readonly touched = new Map<string, string>();
  readonly aborted: number[] = [];
  /** The clock of the leader, ms since the epoch. */
  clock = 1_700_000_000_000;
  readonly membership = new FakeMembership();
  /** Nodes that sleep, as `cluster/id`. */
  readonly asleep = new Set<string>();
  /** The bootstrap record of each shard. */
  readonly bootstrapRecords = new Map<string, BootstrapRecord>();
  readonly #nodes = new Map<string, FakeNode>();
  readonly #logs = new Map<string, Storage>();

  async ask<R extends Request>(
    address: NodeAddress,
    request: R,
    options: AskOptions,
  ): Promise<Reply<AnswerOf<R>>> {
    this.#reach(address);
    const isProbe = request.kind === "leader";
    (isProbe ? this.probed : this.asked).push({ shard: address.shard, node: address.id, request, options });
    const fault = isProbe ? undefined : this.faults.get(nameOf(address))?.shift();
    if (fault === "lost-before") throw new TransportError("lost");
    const leader = this.leaders.get(address.shard) ?? null;
    const failed = fault !== undefined && fault !== "lost-after";
    const answer = failed ? failure(fault, leader) : this.#answer(address, request, options, leader);
    if (fault === "lost-after") throw new TransportError("lost");
    const shards = this.#nodes.get(nameOf(address))?.identity.shards;
    return { answer: answerTo(request, answer), members: this.#membersAfter(address, options), shards };
  }

  async status(address: NodeAddress): Promise<Status | null> {
    this.#reach(address);
    if (this.hanging.has(nameOf(address))) return new Promise(() => undefined);
    const node = this.#nodes.get(nameOf(address));
    if (node === undefined) return null;
    const { identity, phase, indexed } = node;
    const leader = this.leaders.get(address.shard) ?? null;
    const index = lastIndexOf(this.#log(address.shard));
    const isLeader = leader === identity.id;
    const peers = isLeader ? peersOf(indexed.configuration, leader, index) : [];
    return {
      ...{ identity, phase, role: isLeader ? "leader" : "follower", currentTerm: 1, leader },
      commitIndex: toIndex(Math.max(index, indexed.configurationIndex)),
      lastIndex: index,
      peers,
      corruptEntries: 0,
      ...{
        format: NEWEST_FORMAT,
        clock: this.clock,
        asleep: this.asleep.has(nameOf(address)),
        counters: { alarms: 1, calls: 2, rows: 3 },
      },
      load: { requests: 1, readers: 2, queuedBytes: 3, uncommittedBytes: 4 },
      ...{
        followsWriters: true,
        lastTransfer: isLeader ? { to: identity.id, cause: "request", at: this.clock } : null,
      },
      ...{ ...indexed, lastTerm: 1, snapshotIndex: 0 },
    };
  }

  async prepare(address: NodeAddress, identity: Identity): Promise<boolean> {
    this.#reach(address);
    const there = this.#nodes.get(nameOf(address));
    if (there !== undefined) return isSameIdentity(there.identity, identity);
    const { configuration, configurationIndex } = identity;
    this.#nodes.set(nameOf(address), {
      identity,
      phase: "prepared",
      indexed: { configuration, configurationIndex },
    });
    return true;
  }

  async start(address: NodeAddress): Promise<boolean> {
    this.#reach(address);
    const node = this.#nodes.get(nameOf(address));
    if (node === undefined) return false;
    node.phase = "started";
    if (!this.leaders.has(address.shard)) this.leaders.set(address.shard, 1);
    return true;
  }

  async bootstrapRecord(
    { shard }: NodeAddress,
    update: BootstrapRecord | null,
  ): Promise<BootstrapRecord | null> {
    if (this.down.has(`${shard}/0`)) throw new TransportError("down");
    if (update !== null) this.bootstrapRecords.set(shard, update);
    return this.bootstrapRecords.get(shard) ?? null;
  }

  /** The nodes of `main` have no permit for a socket, so readers wait in their calls. */
  refuseSockets(): void {
    for (const id of [1, 2, 3]) this.socketFaults.set(`main/${id}`, 429);
  }

  async socket(address: NodeAddress, opening: string): Promise<Response> {
    this.#reach(address);
    const socket = new FakeSocket();
    const fault = this.socketFaults.get(nameOf(address));
    if (fault !== undefined) return new Response("no", { status: fault });
    this.sockets.push({ shard: address.shard, node: address.id, opening: decodeOpening(opening), socket });
    // Node's own takes no such status.
    return Object.defineProperties(new Response(null), {
      status: { value: 101 },
      webSocket: { value: socket },
    });
  }

  async abort(address: NodeAddress): Promise<void> {
    this.aborted.push(address.id);
  }

  /** The node forgets that it ever was one. */
  loseStorage(name: string): void {
    this.#nodes.delete(name);
  }

  /** All but the last entry is compacted, and obsolete rows are removed. */
  compact(shard: string): void {
    const storage = this.#log(shard);
    const index = toIndex(lastIndexOf(storage) - 1);
    const snapshot = { metadata: { index, term: 1, readableIndex: toIndex(0) }, rows: [] };
    storage.write(persist({ snapshot }));
    storage.collectGarbage(Number.POSITIVE_INFINITY);
  }

  #reach(address: NodeAddress): void {
    this.touched.set(nameOf(address), address.region);
    if (this.down.has(nameOf(address))) throw new TransportError("down");
  }

  #answer(address: NodeAddress, request: Request, options: AskOptions, leader: number | null): Answer {
    const node = this.#nodes.get(nameOf(address));
    if (node?.phase !== "started") return failure("no-such-cluster", null);
    if (isForeign(request, firstSlotsOf(node.identity))) return failure("moved", null);
    if (this.#isOut(address)) return failure("not-leader", leader);
    if (request.kind === "query" && request.consistency === "local") return this.#query(address, request);
    if (leader === null) return failure("not-leader", null);
    if (request.kind === "query") return this.#query(address, request);
    if (request.kind === "leader") return { kind: "leader", leader };
    if (leader !== address.id && !options.mayForward) return failure("not-leader", leader);
    if (this.down.has(`${address.shard}/${leader}`)) return failure("outcome-unknown", leader);
    if (request.kind === "read-index") return { kind: "read-index", index: toIndex(0) };
    if (request.kind === "transfer") {
      if (this.#isOut({ ...address, id: request.to })) return failure("no-such-peer", leader);
      if (!this.#refusesTransfer(address.shard, request.to)) this.leaders.set(address.shard, request.to);
      return { kind: "transferring" };
    }
    if (request.kind === "members") return this.#change(address.shard, leader, request.change);
    const decided = (command: Command): OutcomeAnswer => ({
      kind: "outcome",
      outcome: this.#carryOut(address.shard, command, {
        slots: firstSlotsOf(node.identity),
        slot: request.slot,
      }),
    });
    if (request.kind === "command") return decided(request.command);
    if (request.kind !== "commands") throw new Error("fake nodes don't split");
    // As in a real leader, all steps of a restore after a refused one get its refusal.
    let undone: OutcomeAnswer | null = null;
    const answers = request.commands.map((command) => {
      const answer = undone ?? decided(command);
      if (command.kind === "restore" && isRefused(answer.outcome)) undone = answer;
      return answer;
    });
    return { kind: "outcomes", answers };
  }

  /** By what its leader knows. */
  #isOut({ shard, id }: NodeAddress): boolean {
    const leader = this.#nodes.get(`${shard}/${this.leaders.get(shard) ?? id}`);
    return leader !== undefined && !isMember(leader.indexed.configuration, id);
  }

  #membersAfter(address: NodeAddress, { knownIndex }: AskOptions): Members | null {
    const node = this.#nodes.get(nameOf(address));
    if (node?.phase !== "started") return null;
    return node.indexed.configurationIndex > knownIndex ? membersOfIndexed(node.indexed) : null;
  }

  #change(shard: string, leader: number, change: ConfigurationChange): Answer {
    const node = this.#nodes.get(`${shard}/${leader}`);
    if (node === undefined) throw new Error(`node ${leader} of ${shard} leads and is none`);
    const { answer, after } = this.membership.change(node.indexed, change);
    if (answer.kind === "members") this.#tell(shard, after);
    return answer;
  }

  /** All reachable nodes hear of it at once, also removed ones. The first voter continues to lead. */
  #tell(shard: string, indexed: Indexed): void {
    for (const [name, node] of this.#nodes) {
      if (name.startsWith(`${shard}/`) && !this.down.has(name)) node.indexed = indexed;
    }
    const { voters } = indexed.configuration;
    if (!voters.includes(this.leaders.get(shard) ?? 0)) this.leaders.set(shard, voters[0] ?? null);
  }

  /** A member that is out of reach can't take over. */
  #refusesTransfer(shard: string, to: number): boolean {
    return this.refusesTransfers || this.down.has(`${shard}/${to}`);
  }

  #query(address: NodeAddress, { query }: QueryRequest): Answer {
    const storage = this.#log(address.shard);
    const index = lastIndexOf(storage);
    if (query.kind === "pull") throw new Error("fake nodes don't split");
    const slots = firstSlotsOf(this.#nodes.get(nameOf(address))?.identity ?? address);
    return { kind: "result", result: evaluate(query, storage, index, undefined, slots), index };
  }

  #carryOut(shard: string, command: Command, scope: Scope): Outcome {
    const storage = this.#log(shard);
    const last = lastIndexOf(storage);
    const decision = decide(command, storage.view(last), this.clock, this.clock, scope);
    if (decision.kind !== "propose") return decision.outcome;
    const index = toIndex(last + 1);
    storage.write(persist({ append: [entryOf(index, decision.entry)] }));
    return decision.outcome(index, 1);
  }

  #log(shard: string): Storage {
    const storage = this.#logs.get(shard) ?? memoryStorage();
    if (!this.#logs.has(shard)) {
      storage.prepare(bootstrapIdentity(shard, 1, ["weur"]));
      storage.write(persist({ hardState: { currentTerm: 1, votedFor: null } }));
      this.#logs.set(shard, storage);
    }
    return storage;
  }
}

function failure(reason: FailureReason, leader: number | null): Failure {
  return { kind: "failure", reason, leader };
}

function nameOf({ shard, id }: NodeAddress): string {
  return `${shard}/${id}`;
}
