import type { NodeId } from "../../../src/raft/types.ts";
import type { Agenda } from "./agenda.ts";
import { CLIENT, type Mail } from "./mail.ts";

/** How long lost mail stays to be seen, ms. */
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

/** The time between two places, ms: some are nearer than others. */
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
    // It is seen to leave, and to get no further than the middle.
    if (this.isCut(from, to)) this.#agenda.after(ms / 2, () => this.#lose(flight));
    this.#agenda.after(ms, () => {
      if (flight.lostAt === null && this.flights.delete(flight)) this.#deliver(flight);
    });
  }

  /** What is on its way over the link is lost too. */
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
