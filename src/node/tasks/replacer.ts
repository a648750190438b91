import { type Identity, isJoint, isMember } from "../../core/raft/configuration.ts";
import { type ConfigurationChange, dueReplacement } from "../../core/raft/membership.ts";
import type { NodeId } from "../../core/raft/types.ts";
import type { JoinRequest } from "../../protocol/transport/requests.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "splits" | "identity" | "write" | "enter" | "now">;

/**
 * The pause after an attempt is one election timeout, and doubles with each further attempt, at most this
 * often.
 */
const DOUBLINGS_MAX = 9;

/**
 * Lets a leader replace a member that says that it is damaged or has lost its storage (decision 30). It sets
 * up a new node in the same region, and begins an ordinary change of the members. Any later leader completes
 * that change, so nothing here is stored.
 */
export class Replacer implements BackgroundTask {
  readonly #deps: Deps;
  /**
   * The attempts since the last calm time. Successes count too: the new nodes may fail one after the other.
   */
  #attempts = 0;
  /** When the next attempt may begin, on the clock of consensus. */
  #dueAt = Number.NEGATIVE_INFINITY;
  /** Whether this leader has seen a replacement in flight, and has not left tombstones since. */
  #owesTombstones = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** A faulty member keeps its shard awake, so the ticks go on until it is replaced. */
  tick(): void {
    const { role, sleepState, configuration, configurationIndex, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader" || sleepState !== null || configurationIndex > commitIndex) return;
    const { learners, replacement } = configuration;
    if (learners.some((id) => role.peers.get(id)?.fault)) {
      // Such a learner never catches up, and its change would block all others.
      this.#change({ add: [], remove: learners, expectedIndex: configurationIndex });
    } else if (learners.length > 0 || isJoint(configuration)) {
      this.#owesTombstones ||= replacement !== undefined;
    } else {
      if (this.#owesTombstones) this.#leaveTombstones();
      if (this.#due() !== null && this.#deps.now() >= this.#dueAt) this.#attempt(configuration.nextId);
    }
  }

  /** The replacement that may begin now. A split copies the members, so it goes first. */
  #due(): ReturnType<typeof dueReplacement> {
    const { raft, splits, now } = this.#deps;
    return splits.openAt(raft.state.lastIndex) === null ? dueReplacement(raft.state, now()) : null;
  }

  #attempt(id: NodeId): void {
    const now = this.#deps.now();
    const { electionTimeoutMs } = this.#deps.raft.state.options;
    const wasCalm = now - this.#dueAt > electionTimeoutMs * 2 ** DOUBLINGS_MAX;
    this.#attempts = wasCalm ? 0 : Math.min(this.#attempts + 1, DOUBLINGS_MAX);
    this.#dueAt = now + electionTimeoutMs * 2 ** this.#attempts;
    this.#setUp(id);
  }

  /**
   * Sets up the new node, and then begins the change if it is still due. A node that is never added does no
   * harm.
   */
  #setUp(id: NodeId): void {
    const { raft, host, identity } = this.#deps;
    const { configuration, configurationIndex: expectedIndex } = raft.state;
    const due = this.#due();
    if (due === null) return;
    const region = configuration.regions[due.member] ?? "";
    const isWanted = (): boolean =>
      raft.state.configurationIndex === expectedIndex && this.#due()?.member === due.member;
    this.#join(this.#identityOf(id, region), isWanted, (isJoined) => {
      // An abandoned change has left a node with this number in another region.
      if (!isJoined) return this.#setUp(id + 1);
      host.updateBootstrapRecord(id);
      console.error(`node ${due.member} of ${identity.shard} says "${due.fault}": node ${id} replaces it`);
      const count = (configuration.replacement?.count ?? 0) + 1;
      const replacement = { ...due, by: id, timestamp: host.now(), count };
      this.#change({ add: [{ id, region }], remove: [due.member], expectedIndex, replacement });
      this.#owesTombstones = true;
    });
  }

  /**
   * A new Worker knows only the first nodes. Those that were replaced and are empty must name the members:
   * see `leaveTombstones`.
   */
  #leaveTombstones(): void {
    const { raft, identity } = this.#deps;
    this.#owesTombstones = false;
    for (const [at, region] of identity.regions.entries())
      if (!isMember(raft.state.configuration, at + 1))
        this.#join(this.#identityOf(at + 1, region), () => true);
  }

  /** The identity of another node of this shard, with the configuration in force. */
  #identityOf(id: NodeId, region: string): Identity {
    const { configuration, configurationIndex } = this.#deps.raft.state;
    const { origin: _, ...own } = this.#deps.identity;
    return { ...own, id, region, configuration, configurationIndex };
  }

  /**
   * Gives an object an identity, as long as that `isWanted`. `done` is not called if the object does not
   * answer.
   */
  #join(identity: Identity, isWanted: () => boolean, done?: (isJoined: boolean) => void): void {
    const { raft, host, enter } = this.#deps;
    const ask = (request: JoinRequest): void =>
      host.ask(identity, request, raft.state.options.electionTimeoutMs, (answer) =>
        enter(() => {
          if (answer?.kind !== "joined" || !isWanted()) return;
          if (answer.nonce === undefined) done?.(answer.isJoined);
          else if (request.nonce === undefined) ask({ ...request, nonce: answer.nonce });
        }),
      );
    ask({ kind: "join", identity });
  }

  /** A refusal needs no handling: the member says its fault again at each heartbeat. */
  #change(change: ConfigurationChange): void {
    const { raft, now, write } = this.#deps;
    raft.changeMembers(change, now());
    write();
  }
}
