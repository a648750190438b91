import type { RaftEvent } from "../../../src/raft/trace.ts";
import type { Entry, NodeId, Options } from "../../../src/raft/types.ts";
import type { Action } from "./action.ts";
import { Agenda } from "./agenda.ts";
import { Client } from "./client.ts";
import { CLIENT } from "./mail.ts";
import { type Flight, Network } from "./network.ts";
import { textOf } from "./records.ts";
import { Server } from "./server.ts";
import { tellAction, tellEvent } from "./telling.ts";

/** As in production, but for the times, which are shorter than between regions, and for sleep, which would hide the heartbeats. */
export const options: Omit<Options, "rank" | "ranks"> = {
  electionTimeoutMs: 800,
  heartbeatMs: 200,
  checkQuorum: true,
  sleepAfterMs: 0,
  inflightMax: 8,
  appendBytesMax: 524_288,
  uncommittedBytesMax: 8_388_608,
};

export interface WorldSetup {
  /** The nodes. The first one campaigns first, then the second, then the others. */
  readonly order: readonly NodeId[];
  /** Uniform in [0, 1). It must give the same numbers each time that a run is repeated. */
  readonly random: () => number;
}

/** How long dropped entries stay to be seen, ms. */
const DROPPED_MS = 500;

/** Entries that a node has removed, because they were never committed. */
interface Drop {
  readonly at: number;
  readonly node: NodeId;
  readonly entries: readonly Entry[];
}

/** A line of what happened. */
export interface Line {
  readonly at: number;
  readonly text: string;
}

const rankOf = (id: NodeId, order: readonly NodeId[]) => ({ rank: Math.min(order.indexOf(id), 2), ranks: 3 });

/** Nodes, a network and a client. The same actions at the same moments always lead to the same world. */
export class World {
  readonly servers: readonly Server[];
  readonly network: Network;
  readonly client: Client;
  readonly lines: Line[] = [];
  readonly #agenda = new Agenda();
  #committed: readonly Entry[] = [];
  readonly #drops: Drop[] = [];

  constructor({ order, random }: WorldSetup) {
    const agenda = this.#agenda;
    const size = order.length;
    this.network = new Network(agenda, (flight) => this.#deliver(flight));
    this.client = new Client({
      ...{ size, agenda },
      send: (to, request) => this.network.send(CLIENT, to, request),
      tell: (text) => this.#tell(text),
    });
    this.servers = [...order].sort().map((id): Server => {
      const ranked = { ...options, ...rankOf(id, order) };
      return new Server({
        ...{ id, size, agenda, random, options: ranked },
        send: (to, mail) => this.network.send(id, to, mail),
        trace: (event) => this.#note(id, event),
      });
    });
  }

  get now(): number {
    return this.#agenda.now;
  }

  /** When the next event is due; infinity if nothing is planned, because all nodes are down. */
  get nextAt(): number {
    return this.#agenda.nextAt;
  }

  /** All that was ever committed, whichever node knows it. */
  get committed(): readonly Entry[] {
    return this.#committed;
  }

  server(id: NodeId): Server {
    const server = this.servers[id - 1];
    if (server === undefined) throw new Error(`there is no node ${id}`);
    return server;
  }

  /** The nodes that believe that they lead. Of two, the one with the higher term is right. */
  get leaders(): readonly NodeId[] {
    return this.servers.filter(({ state }) => state?.role.name === "leader").map(({ id }) => id);
  }

  /** Entries that a node has dropped a moment ago. */
  droppedAt(id: NodeId): readonly Entry[] {
    const recent = this.#drops.filter(({ node, at }) => node === id && this.now - at < DROPPED_MS);
    return recent.flatMap(({ entries }) => entries);
  }

  /** Goes on to the next event. */
  step(): void {
    this.#agenda.step();
    this.#noteCommits();
  }

  /** Lets time pass in which nothing happens. */
  rest(until: number): void {
    this.#agenda.now = Math.min(until, this.nextAt);
  }

  act(action: Action): void {
    this.#tell(tellAction(action));
    switch (action.kind) {
      case "append":
        this.client.append();
        break;
      case "crash":
        this.server(action.node).crash();
        break;
      case "start":
        this.server(action.node).start();
        break;
      case "cut":
      case "heal":
        for (const a of action.between) for (const b of action.and) this.network[action.kind](a, b);
        break;
      case "skew":
        this.server(action.node).skew(action.rate);
        break;
    }
  }

  #deliver({ to, mail }: Flight): void {
    if (mail.type === "Reply") this.client.receive(mail);
    else this.server(to).receive(mail);
  }

  /** The core has not written yet what follows from the event. */
  #note(node: NodeId, event: RaftEvent): void {
    const { log } = this.server(node).disk;
    this.#tell(tellEvent(node, event, log));
    if (event.kind === "truncation")
      this.#drops.push({ at: this.now, node, entries: log.slice(event.from - 1) });
  }

  #noteCommits(): void {
    for (const { state, disk } of this.servers) {
      if (state === null || state.commitIndex <= this.#committed.length) continue;
      const entries = disk.log.slice(this.#committed.length, state.commitIndex);
      this.#committed = [...this.#committed, ...entries];
      const texts = entries.flatMap((entry) => textOf(entry) ?? []);
      if (texts.length > 0) this.#tell(`Committed, because a majority has it: ${texts.join(", ")}.`);
    }
  }

  #tell(text: string | null): void {
    if (text !== null) this.lines.push({ at: this.now, text });
  }
}
