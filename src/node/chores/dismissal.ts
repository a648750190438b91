import { isMember, votersIn } from "../../raft/configuration.ts";
import { type Index, type NodeId, toIndex } from "../../raft/types.ts";
import type { DismissRequest } from "../../transport/protocol.ts";
import type { NodeParts } from "../host.ts";
import type { Notes } from "./notes.ts";

/** The pause before silent nodes are called again, as a share of the time since the recovery. */
const pauseShare = 1 / 16;
/** The longest such pause, ms. */
const pauseMsMax = 60_000;

/**
 * Lets the leader of a recovered group stop the nodes that were given up (decision 4). They may come back as a second group that
 * never calls this one. It could take all requests, so the leader calls them even in its sleep, until each has answered. It begins
 * again after each change of members, so that those nodes send their callers to the present members.
 */
export class Dismissal {
  readonly #parts: NodeParts;
  /** The last configuration of which all former members have heard. */
  #doneIndex: Index | undefined;
  /** The configuration that the calls are for, and the nodes that have answered them. */
  #index = toIndex(0);
  #answered = new Set<NodeId>();
  /** The highest `nextId` that answers have named. The lost nodes may have added members that the survivor never knew. */
  #nextId = 0;
  #dueAt = 0;

  constructor(parts: NodeParts, notes: Notes) {
    this.#parts = parts;
    this.#doneIndex = notes.dismissed;
  }

  /** The notes of a leader that falls asleep. */
  sleep(): Notes {
    return { dismissed: this.#doneIndex };
  }

  /** When `review` must be called, on the clock of consensus. Null: there is nothing to do. */
  get reviewAt(): number | null {
    const { role, configuration, configurationIndex, commitIndex } = this.#parts.raft.state;
    if (configuration.recoveryTerm === 0 || role.name !== "leader") return null;
    if (configurationIndex > commitIndex || configurationIndex === this.#doneIndex) return null;
    return configurationIndex === this.#index ? this.#dueAt : this.#parts.now();
  }

  /** Calls the nodes that have not answered yet, if that is due. */
  review(): void {
    const { raft, host, now } = this.#parts;
    const { configuration, configurationIndex, options } = raft.state;
    const { reviewAt } = this;
    if (reviewAt === null || now() < reviewAt) return;
    if (configurationIndex !== this.#index) this.#answered = new Set();
    this.#index = configurationIndex;
    const { recoveryTerm } = configuration;
    // The term of a recovery is its time.
    const pauseMs = Math.min(pauseMsMax, (host.now() - recoveryTerm) * pauseShare);
    this.#dueAt = now() + Math.max(options.electionTimeoutMs, pauseMs);
    const successors = { members: votersIn(configuration), configurationIndex, recoveryTerm };
    const waiting = this.#waiting();
    if (waiting.length === 0) this.#doneIndex = configurationIndex;
    for (const id of waiting) this.#call(id, { kind: "dismiss", successors });
  }

  /** The numbers that were used, are no members, and have not answered. */
  #waiting(): readonly NodeId[] {
    const { configuration } = this.#parts.raft.state;
    const length = Math.max(this.#nextId, configuration.nextId) - 1;
    const used = Array.from({ length }, (_, at) => at + 1);
    return used.filter((id) => !isMember(configuration, id) && !this.#answered.has(id));
  }

  #call(id: NodeId, request: DismissRequest): void {
    const { host, raft, enter, now } = this.#parts;
    const answered = this.#answered;
    host.forward(id, request, raft.state.options.electionTimeoutMs, (answer) => {
      // A node without storage is never a member again.
      const isEmpty = answer?.kind === "failure" && answer.reason === "no-such-cluster";
      if (answer?.kind === "dismissed") this.#nextId = Math.max(this.#nextId, answer.nextId);
      if (answer?.kind === "dismissed" || isEmpty) answered.add(id);
      if (this.#waiting().length > 0 || this.#doneIndex === this.#index) return;
      this.#doneIndex = this.#index;
      // Only the next sleep stores the note. Without it, the next instance would call all nodes again.
      enter(() => raft.wake(now()));
    });
  }
}
