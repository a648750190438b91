import type { ProducerTuple, Seq } from "../../src/log/types.ts";
import type { Message } from "../../src/raft/messages.ts";
import type { NodeId } from "../../src/raft/types.ts";

/** How long lost mail stays visible. */
const LOST_MS = 60;

/** Something on its way from one place to another. */
export interface Flight {
  readonly id: number;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly mail: Mail;
  readonly leftAt: number;
  readonly arrivesAt: number;
  /** When a cut link swallowed it. */
  lostAt: number | null;
}

/** The time between two places, in milliseconds: some are nearer than others. */
function distance(from: NodeId, to: NodeId): number {
  return from === CLIENT || to === CLIENT ? 50 : 50 + 10 * ((from + to) % 3);
}

const linkOf = (a: NodeId, b: NodeId): string => `${Math.min(a, b)}-${Math.max(a, b)}`;

/** Links between all places. Mail takes its time, and is lost without a sign where a link is cut. */
export class Network {
  readonly flights = new Set<Flight>();
  #sent = 0;
  readonly #cut = new Set<string>();
  readonly #agenda: Agenda;
  readonly #deliver: (flight: Flight) => void;

  constructor(agenda: Agenda, deliver: (flight: Flight) => void) {
    this.#agenda = agenda;
    this.#deliver = deliver;
  }

  isCut(a: NodeId, b: NodeId): boolean {
    return this.#cut.has(linkOf(a, b));
  }

  send(from: NodeId, to: NodeId, mail: Mail): void {
    const ms = distance(from, to);
    const { now } = this.#agenda;
    this.#sent += 1;
    const flight: Flight = { id: this.#sent, from, to, mail, leftAt: now, arrivesAt: now + ms, lostAt: null };
    this.flights.add(flight);
    // The mail leaves visibly, and gets no further than the middle.
    if (this.isCut(from, to)) this.#agenda.after(ms / 2, () => this.#lose(flight));
    this.#agenda.after(ms, () => {
      if (flight.lostAt === null && this.flights.delete(flight)) this.#deliver(flight);
    });
  }

  /** Cuts a link. Mail that is on its way over it is lost too. */
  cut(a: NodeId, b: NodeId): void {
    this.#cut.add(linkOf(a, b));
    for (const flight of this.flights) {
      if (linkOf(flight.from, flight.to) === linkOf(a, b)) this.#lose(flight);
    }
  }

  heal(a: NodeId, b: NodeId): void {
    this.#cut.delete(linkOf(a, b));
  }

  #lose(flight: Flight): void {
    if (flight.lostAt !== null) return;
    flight.lostAt = this.#agenda.now;
    this.#agenda.after(LOST_MS, () => this.flights.delete(flight));
  }
}

/** Where the client is in the network. Nodes count from 1. */
export const CLIENT = 0;

/** The client asks a node to append a record. */
export interface AppendRequest {
  readonly type: "Append";
  /** Counts the client's requests; the answer repeats it. */
  readonly attempt: number;
  readonly text: string;
  readonly producer: ProducerTuple;
}

/** What a node tells the client. */
export type Reply =
  /** `duplicate`: an earlier request had appended it already. */
  | { readonly kind: "appended"; readonly seq: Seq; readonly duplicate: boolean }
  /** `leader` is the node that leads as far as this one knows. */
  | { readonly kind: "not-leader"; readonly leader: NodeId | null }
  /** Another entry has taken its place, so this request will never put it into the log. */
  | { readonly kind: "superseded" };

export interface AppendReply {
  readonly type: "Reply";
  readonly attempt: number;
  readonly reply: Reply;
}

/** Anything on its way over the network. */
export type Mail = Message | AppendRequest | AppendReply;

/** Something that happens at a time. */
interface Task {
  readonly at: number;
  readonly run: () => void;
}

/**
 * The clock of the simulated world, in ms. Time passes only from one event to the next, so a run can be
 * repeated.
 */
export class Agenda {
  now = 0;
  /** The tasks, in the order in which they happen. */
  readonly #tasks: Task[] = [];

  /**
   * Lets `run` happen after `ms`, after everything that is already planned for then. Returns a function that
   * cancels it.
   */
  after(ms: number, run: () => void): () => void {
    const task = { at: this.now + ms, run };
    const later = this.#tasks.findIndex(({ at }) => at > task.at);
    this.#tasks.splice(later === -1 ? this.#tasks.length : later, 0, task);
    return () => {
      const place = this.#tasks.indexOf(task);
      if (place !== -1) this.#tasks.splice(place, 1);
    };
  }

  /** When the next event is due. */
  get nextAt(): number {
    return this.#tasks[0]?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Goes on to the next event. */
  step(): void {
    const task = this.#tasks.shift();
    if (task === undefined) return;
    this.now = task.at;
    task.run();
  }
}
