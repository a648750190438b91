import type { Status } from "../../../src/protocol/transport/status.ts";
import { type Configuration, membersOf } from "../../../src/raft/configuration.ts";
import type { AppendEntries, AppendEntriesAccepted } from "../../../src/raft/messages.ts";
import type { NodeId, SleepState, Term } from "../../../src/raft/types.ts";
import { entryKey } from "./entries.ts";
import { require } from "./finding.ts";
import { isQuorum } from "./quorums.ts";

/** Checks which nodes sleep, and which leaders resume their term afterwards. */
export class SleepRegister {
  /** The sleep state that each node has written. */
  readonly #sleeps = new Map<NodeId, SleepState>();
  /** For (term, node): the latest round that it answered as asleep. */
  readonly #answers = new Map<number, number>();
  /** The (term, node) for which the node's disk ever held a sleep state. */
  readonly #slept = new Set<number>();
  /** By term, the latest read round that its leader sent. */
  readonly #rounds = new Map<Term, number>();

  /** A node starts anew, with this sleep state on its disk. */
  restarted(id: NodeId, sleep: SleepState | null): void {
    this.#note(id, sleep);
  }

  /** A node has this status, and has written this sleep state. True if the whole cluster now sleeps. */
  stepped(id: NodeId, status: Status, sleep: SleepState | null): boolean {
    const { asleep, role, commitIndex, lastIndex, currentTerm, configuration } = status;
    require(asleep === (sleep !== null), "stored sleep", () =>
      `node ${id} is ${asleep ? "asleep without a sleep state" : "awake with one"}`);
    const before = this.#sleeps.get(id);
    this.#note(id, sleep);
    if (sleep === null || sleep === before) return false;
    const isOfNow = sleep.term === currentTerm && sleep.index === lastIndex;
    require(isOfNow && commitIndex === lastIndex, "sleep on what is committed", () =>
      `node ${id} sleeps with commit ${commitIndex} of ${lastIndex}`);
    if (role === "leader") this.#requireAllAsleep(sleep, configuration);
    return role === "leader";
  }

  #note(id: NodeId, sleep: SleepState | null): void {
    if (sleep === null) this.#sleeps.delete(id);
    else this.#sleeps.set(id, sleep);
  }

  /** A leader sleeps last, and only with a majority. */
  #requireAllAsleep({ term, leader, round, absent = [] }: SleepState, configuration: Configuration): void {
    const isPresent = (id: NodeId): boolean => !absent.includes(id);
    require(isQuorum(configuration, isPresent), "a majority sleeps", () =>
      `leader ${leader} sleeps without ${absent}`);
    for (const id of membersOf(configuration).filter(isPresent)) {
      const answered = this.#answers.get(entryKey(term, id)) ?? -1;
      require(id === leader || answered >= round, "a leader sleeps last", () =>
        `leader ${leader} sleeps, and node ${id} never said that it does`);
    }
  }

  /** A node leads a term that it led before it was restarted; `sleep` was on its disk then. */
  resumed(id: NodeId, { currentTerm, lastIndex }: Status, sleep: SleepState | null): void {
    const isValid = sleep?.term === currentTerm && sleep.leader === id && sleep.index <= lastIndex;
    require(isValid, "leadership resumed by a sleep state", () =>
      `node ${id} leads ${currentTerm} once more`);
  }

  /** A node was elected in a later term: did the leader of an earlier term sleep meanwhile? */
  isReplaced(term: Term, by: NodeId): boolean {
    return [...this.#sleeps].some(([id, sleep]) => id !== by && sleep.leader === id && sleep.term < term);
  }

  appendLeft(message: AppendEntries, onDisk: SleepState | null, isLate: boolean): void {
    const { from, to, term, round, entries, sleep, prevIndex, commitIndex } = message;
    require(!sleep || prevIndex === commitIndex, "sleep on what is committed", () =>
      `leader ${from} puts node ${to} to sleep at ${prevIndex} of ${commitIndex}`);
    const isProbe = onDisk?.absent?.includes(to) === true && round === onDisk.round && entries.length === 0;
    require(onDisk === null || isProbe, "awake before sent", () =>
      `leader ${from} sends, and its disk says it sleeps`);
    const latest = this.#rounds.get(term) ?? 0;
    require(round >= latest || isLate, "unique rounds", () =>
      `leader ${from} of term ${term} sends round ${round} after ${latest}`);
    this.#rounds.set(term, Math.max(round, latest));
  }

  /** An answer confirms only a round that the leader of its term has sent. */
  roundAnswered({ from, term, round }: Pick<AppendEntriesAccepted, "from" | "term" | "round">): void {
    require(round <= (this.#rounds.get(term) ?? 0), "honest round", () =>
      `node ${from} answers round ${round}, which was not sent in term ${term}`);
  }

  /** A node's sleep state has reached its disk. */
  durable(id: NodeId, { term }: SleepState): void {
    this.#slept.add(entryKey(term, id));
  }

  /** The node may be awake again when this leaves: its answer is about its own round, and no later one. */
  acceptedLeft({ from, term, round, asleep }: AppendEntriesAccepted): void {
    if (!asleep) return;
    const key = entryKey(term, from);
    require(this.#slept.has(key), "asleep before said", () =>
      `node ${from} says it sleeps, and its disk never did in term ${term}`);
    this.#answers.set(key, Math.max(round, this.#answers.get(key) ?? 0));
  }
}
