import type { Seq } from "../../src/log/types.ts";
import type { NodeId } from "../../src/raft/types.ts";
import type { Agenda, AppendReply, AppendRequest, Reply } from "./network.ts";

/** How long the client waits for an answer before it asks the next node. */
const TIMEOUT_MS = 1_800;

/** How long the client waits if there is no leader. */
const PAUSE_MS = 200;

/** What the client knows about a record that it wants in the log. */
interface ClientRecord {
  readonly text: string;
  /** The client's own number for the record. It stays the same when the client asks again. */
  readonly seq: number;
  /** How often the client has asked. */
  attempts: number;
  /** Where the record is in the log, or null if the client does not know. */
  position: Seq | null;
}

interface ClientSetup {
  readonly size: number;
  readonly agenda: Agenda;
  readonly send: (to: NodeId, request: AppendRequest) => void;
  /** Tells in words what the client does and hears. */
  readonly tell: (text: string) => void;
}

/**
 * A client that appends one record after the other, and asks again until it knows that a record is in the
 * log.
 */
export class Client {
  readonly records: ClientRecord[] = [];
  readonly #setup: ClientSetup;
  #leader: NodeId = 1;
  /** The last node that did not answer. Others may still believe that it leads. */
  #silent: NodeId | null = null;
  #attempt = 0;
  #cancelWait = (): void => {};

  constructor(setup: ClientSetup) {
    this.#setup = setup;
  }

  /** The record that the client waits for. */
  get open(): ClientRecord | null {
    return this.records.find(({ position }) => position === null) ?? null;
  }

  /** Appends the next letter of the alphabet. */
  append(): void {
    const isIdle = this.open === null;
    const seq = this.records.length;
    this.records.push({ text: String.fromCharCode(65 + (seq % 26)), seq, attempts: 0, position: null });
    if (isIdle) this.#ask();
  }

  receive({ attempt, reply }: AppendReply): void {
    const record = this.open;
    // A late answer to an earlier request: the client has asked again since.
    if (record === null || attempt !== this.#attempt) return;
    this.#cancelWait();
    if (reply.kind === "appended") this.#done(record, reply);
    else this.#askElsewhere(reply);
  }

  #done(record: ClientRecord, { seq, duplicate }: Extract<Reply, { kind: "appended" }>): void {
    record.position = seq;
    const again = duplicate ? "was in the log already, as" : "is in the log, as";
    this.#setup.tell(`The client hears: ${record.text} ${again} record ${seq}.`);
    this.#ask();
  }

  #askElsewhere(reply: Exclude<Reply, { kind: "appended" }>): void {
    const leader = reply.kind === "not-leader" ? reply.leader : null;
    if (leader !== null && leader !== this.#silent && leader !== this.#leader) {
      this.#leader = leader;
      this.#ask();
      return;
    }
    this.#cancelWait = this.#setup.agenda.after(PAUSE_MS, () => this.#askNext());
  }

  #askNext(): void {
    this.#leader = (this.#leader % this.#setup.size) + 1;
    this.#ask();
  }

  #ask(): void {
    const record = this.open;
    if (record === null) return;
    const { text, seq } = record;
    const { agenda, send, tell } = this.#setup;
    record.attempts += 1;
    this.#attempt += 1;
    tell(`The client sends ${text} ${record.attempts === 1 ? "" : "again, "}to node ${this.#leader}.`);
    send(this.#leader, {
      type: "Append",
      attempt: this.#attempt,
      text,
      producer: { id: "client", epoch: 0, seq },
    });
    this.#cancelWait = agenda.after(TIMEOUT_MS, () => {
      tell(`The client has no answer about ${text}, and does not know if it is in the log.`);
      this.#silent = this.#leader;
      this.#askNext();
    });
  }
}
