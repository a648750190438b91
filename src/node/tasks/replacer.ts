// Replaces a member that reports that it is damaged or has lost its storage (decision 30). The leader sets up
// a node with a new id in the same region, and starts an ordinary membership change. Any later leader
// completes that change, so this task stores nothing.

import type { JoinRequest } from "../../protocol/transport/requests.ts";
import { type Identity, isJoint, isMember } from "../../raft/configuration.ts";
import { type ConfigurationChange, dueReplacement } from "../../raft/membership.ts";
import type { NodeId } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "splits" | "identity" | "write" | "enter" | "now">;

/** The backoff between attempts starts at one election timeout, and doubles at most this many times. */
const DOUBLINGS_MAX = 9;

export class Replacer implements BackgroundTask {
  readonly #deps: Deps;
  /**
   * The number of attempts since the last long quiet period. Successful ones count too. Otherwise, if every
   * new node failed in turn, the shard would keep copying its data at full speed.
   */
  #attempts = 0;
  /** When the next attempt may start, on Raft's clock. */
  #dueAt = Number.NEGATIVE_INFINITY;
  /** Whether this leader has seen a replacement in flight, and has not left redirectors since. */
  #owesRedirectors = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** A faulty member keeps its shard awake, so ticks continue until it has been replaced. */
  tick(): void {
    const { role, sleepState, configuration, configurationIndex, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader" || sleepState !== null || configurationIndex > commitIndex) return;
    const { learners, replacement } = configuration;
    if (learners.some((id) => role.peers.get(id)?.fault)) {
      // A faulty learner never catches up, and would block all other membership changes. Call its change off.
      this.#change({ add: [], remove: learners, expectedIndex: configurationIndex });
    } else if (learners.length > 0 || isJoint(configuration)) {
      this.#owesRedirectors ||= replacement !== undefined;
    } else {
      if (this.#owesRedirectors) this.#leaveRedirectors();
      if (this.#due() !== null && this.#deps.now() >= this.#dueAt) this.#attempt(configuration.nextId);
    }
  }

  /**
   * The replacement that may start now, if any. A split copies from the current members, so it goes first.
   */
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
    this.#join(identityFor(this.#deps, id, region), isWanted, (isJoined) => {
      // The id is taken, for example by a node that an abandoned change has left in another region.
      if (!isJoined) return this.#setUp(id + 1);
      host.updateBootstrapRecord(id);
      console.error(`node ${due.member} of ${identity.shard} reports "${due.fault}": node ${id} replaces it`);
      const count = (configuration.replacement?.count ?? 0) + 1;
      const replacement = { ...due, by: id, timestamp: host.now(), count };
      this.#change({ add: [{ id, region }], remove: [due.member], expectedIndex, replacement });
      this.#owesRedirectors = true;
    });
  }

  /**
   * A Worker that has just started knows only the shard's original nodes. If they were wiped and replaced, it
   * could not find the shard. So each becomes a redirector that points to the current members.
   */
  #leaveRedirectors(): void {
    const { raft, identity } = this.#deps;
    this.#owesRedirectors = false;
    for (const [at, region] of identity.regions.entries())
      if (!isMember(raft.state.configuration, at + 1))
        this.#join(identityFor(this.#deps, at + 1, region), () => true);
  }

  /**
   * Gives an object its identity, using the two RPCs that `JoinRequest` describes. `done` is not called if
   * the object doesn't answer, or if `isWanted` has become false in the meantime.
   */
  #join(identity: Identity, isWanted: () => boolean, done?: (isJoined: boolean) => void): void {
    const { raft, host, enter } = this.#deps;
    const ask = (request: JoinRequest): void =>
      host.ask(identity, request, raft.state.electionTimeoutMs, (answer) =>
        enter(() => {
          if (answer?.kind !== "joined" || !isWanted()) return;
          if (answer.nonce === undefined) done?.(answer.isJoined);
          else if (request.nonce === undefined) ask({ ...request, nonce: answer.nonce });
        }),
      );
    ask({ kind: "join", identity });
  }

  /**
   * A refusal can be ignored. The member reports its fault at every heartbeat, so a later tick tries again.
   */
  #change(change: ConfigurationChange): void {
    const { raft, now, write } = this.#deps;
    raft.changeMembers(change, now());
    write();
  }
}

/** The identity for another node of this shard, with the current configuration. */
export function identityFor(deps: Pick<Deps, "raft" | "identity">, id: NodeId, region: string): Identity {
  const { configuration, configurationIndex } = deps.raft.state;
  // Leave out `origin`, or the other node would try to copy the shard that this one was split from.
  const { origin: _, ...own } = deps.identity;
  return { ...own, id, region, configuration, configurationIndex };
}
