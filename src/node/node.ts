import {
  type Configuration,
  type Identity,
  isMember,
  isSameIdentity,
  type Members,
  membersOf,
  votersIn,
} from "../core/raft/configuration.ts";
import type { Message } from "../core/raft/messages.ts";
import { committedConfiguration, lowestConfigurationIndex } from "../core/raft/state.ts";
import type { Index, NodeId } from "../core/raft/types.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import type { HandlerStatus } from "../protocol/transport/handlers.ts";
import type {
  Answer,
  BootstrapAnswer,
  BootstrapRequest,
  JoinAnswer,
  JoinRequest,
  Request,
} from "../protocol/transport/requests.ts";
import type { MemberMeasures, Status } from "../protocol/transport/status.ts";
import { Damaged, faultyAnswers } from "./damaged.ts";
import type { Host } from "./host.ts";
import { Member } from "./member.ts";
import type { Replica } from "./reading/replica.ts";
import { admit } from "./requests/admission.ts";
import { salvageBlock, salvageRows } from "./salvage.ts";
import { Bootstrapping } from "./splits/bootstrapping.ts";
import { measuresOf, statusOf } from "./status.ts";
import { type Boot, isFault } from "./storage/contract.ts";
import { rankIn } from "./tasks/placement.ts";

/**
 * One node, which may not belong to a shard yet. It is synchronous throughout; `Host` is the world around it.
 *
 * After an exception from any method, or from a callback that the host was given, memory and disk may differ.
 * The host must then call `noteDamage`, drop this object, and make a new one from storage.
 */
export class Node {
  readonly #host: Host;
  readonly #options: NodeOptions;
  #boot: Boot | null = null;
  #member: Member | null = null;
  /** Set for a node of a shard that is split off, until it is initialized. */
  #bootstrapping: Bootstrapping | null = null;
  #damaged: Damaged | null = null;
  /** See `JoinRequest`. */
  #nonce: string | undefined;

  constructor(host: Host, options: NodeOptions) {
    this.#host = host;
    this.#options = options;
    try {
      this.#load();
    } catch (error) {
      if (!this.noteDamage(error)) throw error;
    }
  }

  /**
   * If an exception is about a bad checksum, stores that fact: the node takes no further part (decision 30).
   * Returns whether it did. The host should then let that write become durable before it drops this object.
   */
  noteDamage(error: unknown): boolean {
    if (!isFault(error, "damaged")) return false;
    console.error(`this node takes no further part, and will be replaced: ${error.message}`);
    this.#member = null;
    this.#bootstrapping = null;
    this.#damaged = Damaged.after(this.#host, error.message);
    this.#boot = this.#damaged.boot;
    return true;
  }

  #load(): void {
    const stored = this.#host.storage.load();
    const boot = stored && isTombstone(stored.identity) ? asRemoved(stored) : stored;
    const origin = boot?.identity.origin;
    this.#boot = boot;
    this.#bootstrapping = null;
    if (boot?.damage !== undefined) this.#damaged = new Damaged(this.#host, boot);
    else if (boot?.phase === "started") this.#member = new Member(this.#host, this.#options, boot);
    else if (boot && origin)
      this.#bootstrapping = new Bootstrapping(this.#host, this.#options, boot, origin, () => this.#load());
  }

  /** Null for a node that belongs to no shard. */
  get identity(): Identity | null {
    return this.#boot?.identity ?? null;
  }

  /** The members, as far as this node knows; null for a node that belongs to no shard. */
  get configuration(): Configuration | null {
    return (
      this.#member?.deps.raft.state.configuration ??
      (this.#damaged?.known ?? this.identity)?.configuration ??
      null
    );
  }

  /**
   * The members to ask, if their configuration is newer than the caller's; else null. A configuration that is
   * never committed does no harm: it also names the voters of the previous configuration, unless a committed
   * joint configuration has already removed them. And its index hides no later one.
   */
  membersAfter(knownIndex: Index): Members | null {
    const state = this.#member?.deps.raft.state;
    const known = state ?? this.#damaged?.known;
    if (!known) return null;
    const configurationIndex = state ? lowestConfigurationIndex(state) : known.configurationIndex;
    if (configurationIndex <= knownIndex) return null;
    return { members: votersIn(known.configuration), configurationIndex };
  }

  /**
   * Gives the node its identity. It stays silent until `start`. Idempotent. False: it has another one, or is
   * damaged.
   */
  prepare(identity: Identity): boolean {
    if (this.#damaged !== null) return false;
    if (this.#boot !== null) return isSameIdentity(this.#boot.identity, identity);
    this.#host.storage.prepare(identity);
    this.#load();
    return true;
  }

  /**
   * Lets the node take part from now on. Idempotent. False: it was never prepared, is damaged, or must be
   * initialized (`Bootstrapping`).
   */
  start(): boolean {
    if (this.#boot === null || this.#bootstrapping !== null || this.#damaged !== null) return false;
    if (this.#member !== null) return true;
    this.#host.storage.start();
    this.#boot = { ...this.#boot, phase: "started" };
    this.#member = new Member(this.#host, this.#options, this.#boot);
    this.#member.deps.alarm.arm();
    return true;
  }

  /**
   * Begins the first election of a new shard, if this is the first node in the best region. There is no
   * leader to wait for. To consensus this is an early election timeout, and the usual ones follow if it
   * fails.
   */
  campaignIfFirst(): void {
    if (this.#member === null) return;
    const { raft, enter, write, now } = this.#member.deps;
    enter(() => {
      const { id, currentTerm, configuration, configurationIndex } = raft.state;
      if (currentTerm > 0 || configurationIndex > 0) return;
      const rankOf = (region: string): number => rankIn(this.#options.leaderRegions, region).rank;
      const [first] = votersIn(configuration).toSorted((a, b) => rankOf(a.region) - rankOf(b.region));
      if (first?.id !== id) return;
      raft.suspectLeader(now());
      write();
    });
  }

  /**
   * Handles messages of one peer. `reply` is called exactly once, with the answers (maybe none). A node that
   * is only prepared starts now, because the messages show that its shard has started. At a node of a new
   * shard they wait until it is initialized.
   */
  receive(messages: readonly Message[], reply: (messages: readonly Message[]) => void): void {
    const deliver = (): void => {
      if (this.#member !== null) this.#member.receive(messages, reply);
      else if (this.#bootstrapping?.state === "pulling") reply([]);
      else reply(faultyAnswers(messages, this.#damaged === null ? "storage-lost" : "damaged"));
    };
    // An old instance may be empty while the new one is a sound member.
    if (this.#boot === null) this.#host.storage.assertCurrent();
    this.start();
    if (this.#bootstrapping === null) deliver();
    else this.#bootstrapping.wait(this.#options.electionTimeoutMs / 2, deliver);
  }

  /** Messages to this peer were lost, or may have been. */
  unreachable(peer: NodeId): void {
    const deps = this.#member?.deps;
    deps?.counters.lost(peer);
    deps?.enter(() => deps.raft.unreachable(peer));
  }

  /**
   * Serves a request, and calls `answer` exactly once. `mayForward`: the request may go to the leader, if
   * this node does not lead. Returns a function that cancels the request, for when its caller is gone.
   * Appends and reads go on in `requests/admission.ts`.
   */
  request(
    request: Request,
    timeoutMs: number,
    mayForward: boolean,
    give: (answer: Answer) => void,
  ): () => void {
    // A damaged node names the voters too: it may be the last source that a new node knows.
    const known = request.kind === "query" && request.query.kind === "pull" ? this.configuration : null;
    const answer = known === null ? give : (given: Answer) => give({ ...given, voters: votersIn(known) });
    if (request.kind === "salvage") answer(salvageRows(this.#host.storage, request));
    else if (request.kind === "salvage-block") salvageBlock(this.#host, request, answer);
    else if (request.kind === "bootstrap") this.#bootstrap(request, timeoutMs / 2, answer);
    else if (request.kind === "join") answer(this.#join(request));
    else if (this.#member !== null) return admit(this.#member.deps, request, timeoutMs, mayForward, answer);
    else if (this.#bootstrapping === null) answer(this.#damaged === null ? noSuchCluster : notLeader);
    else {
      const since = this.#host.now();
      this.#bootstrapping.hold(request, timeoutMs / 2, () => {
        const leftMs = timeoutMs - Math.min(timeoutMs / 2, Math.max(0, this.#host.now() - since));
        if (this.#member === null) answer(notLeader);
        else admit(this.#member.deps, request, leftMs, mayForward, answer);
      });
    }
    return () => {};
  }

  #join({ identity, nonce }: JoinRequest): JoinAnswer {
    this.#nonce ??= `${this.#host.now()} ${this.#host.random()}`;
    if (this.#boot === null && nonce !== this.#nonce)
      return { kind: "joined", isJoined: false, nonce: this.#nonce };
    return { kind: "joined", isJoined: this.prepare(identity) && this.start() };
  }

  /**
   * After the step `split`, a node without an identity has lost its storage. It may have voted, so it is not
   * initialized again.
   */
  #bootstrap(request: BootstrapRequest, waitMs: number, answer: (answer: BootstrapAnswer) => void): void {
    const report = (): void => {
      const { state = "initialized", upTo = 0 } = this.#bootstrapping ?? {};
      const member = this.#member;
      const known = member && { members: membersOf(committedConfiguration(member.deps.raft.state)) };
      answer({ kind: "bootstrap", state, upTo, ...known });
    };
    const isWiped = this.#boot === null && request.isSplit;
    if (isWiped) this.#host.storage.assertCurrent();
    // Tombstones and added members have another identity than the one in the call. They name the members too.
    if (isWiped || (this.#member === null && !this.prepare(request.identity)))
      answer({ kind: "bootstrap", state: "absent", upTo: 0 });
    else if (this.#bootstrapping === null) report();
    else this.#bootstrapping.called(request, waitMs, report);
  }

  /**
   * The replica, which serves reads from this node's rows at once; null while the node takes no part in a
   * shard.
   */
  get replica(): Replica | null {
    return this.#member?.deps.replica ?? null;
  }

  /** Call this whenever live readers may have come or gone: they wait for commits, as reads do. */
  followed(isFollowed: boolean): void {
    this.#member?.deps.readers.followed(isFollowed);
  }

  /** Sets the alarm again if it was lost. */
  keepAlarm(): void {
    this.#member?.deps.alarm.arm();
  }

  /** The alarm fired: maybe late, early or twice. */
  alarm(): void {
    this.#bootstrapping?.alarm();
    this.#member?.alarm();
    this.#damaged?.alarm();
  }

  /** How far the handlers are; null unless this node leads. */
  get handlers(): readonly HandlerStatus[] | null {
    return this.#member?.deps.handlers.status() ?? null;
  }

  /** What the node has counted; null while it takes no part in a shard. */
  get measures(): MemberMeasures | null {
    return this.#member && measuresOf(this.#member.deps);
  }

  /** Null for a node that belongs to no shard. */
  status(): Status | null {
    const status = this.#boot && statusOf(this.#boot, this.#member?.deps ?? null, this.#host.now());
    if (status !== null && this.#damaged !== null) return { ...status, ...this.#damaged.status };
    return status && this.#bootstrapping?.state === "abandoned" ? { ...status, isRemoved: true } : status;
  }
}

const notLeader: Answer = { kind: "failure", reason: "not-leader", leader: null };
const noSuchCluster: Answer = { kind: "failure", reason: "no-such-cluster", leader: null };

/**
 * Whether a node was removed, has lost its storage, and was set up again only to name the members
 * (`leaveTombstones`). It has forgotten its votes and entries. A node that has missed the removal would count
 * it, and the two could be a second shard.
 */
const isTombstone = ({ id, configuration }: Identity): boolean =>
  id < configuration.nextId && !isMember(configuration, id);

/** A removed node takes no part in consensus. It only tells other removed nodes to stop. */
const asRemoved = (boot: Boot): Boot => ({ ...boot, hardState: { ...boot.hardState, isRemoved: true } });
