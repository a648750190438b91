import { cancels, type Split } from "../../log/splits.ts";
import { type NodeId, toIndex } from "../../raft/types.ts";
import type { Answer, NodeAddress, Request } from "../../transport/protocol.ts";
import type { NodeParts } from "../host.ts";

/**
 * Lets the leader of a new group ask the old group how their split has ended (decision 25). An operator may have given the new group
 * up while it was away, and the old group does not tell it later. Any node of the old group can answer, even in its sleep.
 */
export class Inquiry {
  readonly #parts: NodeParts;
  readonly #calling = new Set<NodeId>();
  /** The regions of the old group's nodes: those in the plan, and those that answers have named since. */
  readonly #regions = new Map<NodeId, string>();
  /** Until then only an alarm asks again, on the clock of consensus. So no answer leads to the next question. */
  #quietUntil = Number.NEGATIVE_INFINITY;
  /** The old group's last step of the split. Null: not known yet. */
  end: "cleared" | "cancelled" | null = null;

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  /** Asks as the group wakes, and at each alarm. That keeps no group awake, because the old group may be down for long. */
  review(split: Split, isAlarm: boolean): void {
    const { raft, now } = this.#parts;
    const { role, sleepMark } = raft.state;
    if (role.name !== "leader" || sleepMark !== null || !(isAlarm || now() >= this.#quietUntil)) return;
    for (const { id, region } of split.origin.nodes) this.#regions.set(id, region);
    for (const [id, region] of this.#regions)
      if (!this.#calling.has(id)) this.#ask({ cluster: split.origin.group, id, region }, split);
  }

  #ask(node: NodeAddress, split: Split): void {
    const { at } = split;
    const { host, raft, enter, now } = this.#parts;
    const { electionTimeoutMs } = raft.state.options;
    const query = { kind: "pull", at, after: toIndex(Number.MAX_SAFE_INTEGER), bytesMax: 0 } as const;
    const request: Request = { kind: "query", query, consistency: "local", minIndex: toIndex(0) };
    this.#calling.add(node.id);
    host.ask(node, request, electionTimeoutMs, (answer) => {
      this.#calling.delete(node.id);
      this.#quietUntil = now() + electionTimeoutMs;
      if (answer !== null) enter(() => this.#take(answer, split));
    });
  }

  #take(answer: Answer, split: Split): void {
    const { raft, now } = this.#parts;
    if (this.end !== null) return;
    for (const { id, region } of answer.voters ?? []) this.#regions.set(id, region);
    if (answer.cuts?.some((cut) => cancels(cut, split))) this.end = "cancelled";
    else if (answer.kind === "result" && answer.result.kind === "pulled" && answer.result.isCleared)
      this.end = "cleared";
    if (this.end !== null && raft.state.role.name === "leader") raft.wake(now());
  }
}
