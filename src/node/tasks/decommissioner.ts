// Makes former members delete their rows (decision 30). They get no entries, so no erasure would reach them.
//
// The leader has to ask, because a former member may be asleep or damaged, and never learn of its removal.
// Ids are not reused, so the configuration shows all former members. Each leader asks them until they report
// that they are empty, and needs nothing from the leader before it.

import { isMember } from "../../raft/configuration.ts";
import type { NodeId } from "../../raft/types.ts";
import type { NodeDeps } from "../host.ts";
import { identityFor } from "./replacer.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "identity" | "write" | "enter" | "now">;

/** The pause before the next RPCs, in election timeouts: if a node is at work, and if none has answered. */
const PAUSE_TIMEOUTS = 5;
const SILENT_PAUSE_TIMEOUTS = 30;

interface Hints {
  readonly decommissioned?: readonly NodeId[];
}

export class Decommissioner implements BackgroundTask {
  readonly #deps: Deps;
  readonly #done: Set<NodeId>;
  /** When the next RPCs are due, on Raft's clock. */
  #dueAt: number;

  constructor(deps: Deps, hints: Hints) {
    this.#deps = deps;
    this.#done = new Set(hints.decommissioned);
    this.#dueAt = deps.now();
  }

  /** An unreachable node doesn't keep the shard awake. The leader asks it in its sleep. */
  get tickAt(): number | null {
    return this.#pending.length > 0 ? this.#dueAt : null;
  }

  tick(): void {
    const pending = this.#pending;
    if (pending.length === 0 || this.#deps.now() < this.#dueAt) return;
    this.#pause(SILENT_PAUSE_TIMEOUTS);
    for (const id of pending) this.#ask(id);
  }

  sleep(): Hints {
    return this.#done.size > 0 ? { decommissioned: [...this.#done] } : {};
  }

  /**
   * The former members that may still have rows. Suppose that a removal is not committed, and the next leader
   * discards it. That node's vote and its copy then count again, so it must have kept both.
   */
  get #pending(): readonly NodeId[] {
    const { role, configuration, configurationIndex, commitIndex } = this.#deps.raft.state;
    if (role.name !== "leader" || configurationIndex > commitIndex) return [];
    const pending: NodeId[] = [];
    for (let id = 1; id < configuration.nextId; id += 1)
      if (!isMember(configuration, id) && !this.#done.has(id)) pending.push(id);
    return pending;
  }

  #ask(id: NodeId): void {
    const { host, raft, enter } = this.#deps;
    const identity = identityFor(this.#deps, id, this.#deps.identity.regions[id - 1] ?? "");
    host.ask(identity, { kind: "decommission", identity }, raft.state.electionTimeoutMs, (answer) => {
      if (answer?.kind === "decommission")
        enter(() => (answer.isDone ? this.#finish(id) : this.#pause(PAUSE_TIMEOUTS)));
    });
  }

  #pause(timeouts: number): void {
    const { raft, now } = this.#deps;
    this.#dueAt = now() + timeouts * raft.state.options.electionTimeoutMs;
  }

  /** A sleeping leader wakes, because it only stores its hints as it falls asleep. */
  #finish(id: NodeId): void {
    const { raft, now, write } = this.#deps;
    this.#done.add(id);
    if (this.#pending.length === 0) this.#pause(0);
    if (raft.state.role.name !== "leader" || raft.state.sleepState === null) return;
    raft.wake(now());
    write();
  }
}
