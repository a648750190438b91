import type { RaftEvent, VoteRefusal } from "../../src/raft/trace.ts";
import type { Entry, NodeId, Options } from "../../src/raft/types.ts";
import { textOf } from "./appends.ts";
import { Client } from "./client.ts";
import { Agenda, CLIENT, type Flight, Network } from "./network.ts";
import { Server } from "./server.ts";

/**
 * The options of production, with two changes: the times are shorter than between regions, and sleep is off,
 * because it would hide the heartbeats.
 */
export const options: Omit<Options, "rank" | "ranks"> = {
  electionTimeoutMs: 800,
  heartbeatMs: 200,
  checkQuorum: true,
  sleepAfterMs: 0,
  inflightMax: 8,
  appendBytesMax: 524_288,
  uncommittedBytesMax: 8_388_608,
};

/** What a visitor, or a story, does to the world. */
export type Action =
  | { readonly kind: "append" }
  | { readonly kind: "crash" | "start"; readonly node: NodeId }
  /** All links between two groups of places. The client is 0. */
  | { readonly kind: "cut" | "heal"; readonly between: readonly NodeId[]; readonly and: readonly NodeId[] }
  /** The node's clock runs `rate` times as fast as it should. */
  | { readonly kind: "skew"; readonly node: NodeId; readonly rate: number };

interface WorldSetup {
  /** The nodes. The first one campaigns first, then the second, then the others. */
  readonly order: readonly NodeId[];
  /** Uniform in [0, 1). It must give the same numbers each time that a run is repeated. */
  readonly random: () => number;
}

/** How long dropped entries stay visible. */
const DROPPED_MS = 500;

/** Entries that a node has removed, because they were never committed. */
interface Drop {
  readonly at: number;
  readonly node: NodeId;
  readonly entries: readonly Entry[];
}

/** A line of what happened. */
interface Line {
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
      size,
      agenda,
      send: (to, request) => this.network.send(CLIENT, to, request),
      tell: (text) => this.#tell(text),
    });
    this.servers = [...order].sort().map((id): Server => {
      const ranked = { ...options, ...rankOf(id, order) };
      return new Server({
        id,
        size,
        agenda,
        random,
        options: ranked,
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

  /** Every entry that was ever committed, on any node. */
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

  /** Notes an event of the core, before its consequences are written. */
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

const refusals: Readonly<Record<VoteRefusal, string>> = {
  "older-term": "that term is over",
  "live-leader": "there is a leader",
  "voted-for-another": "it has voted for another in this term",
  "has-leader": "this term has a leader",
  "older-log": "its own log is newer",
  "no-member": "that is no member",
};

/**
 * An event in the core as a sentence; null if other sentences say it already. `log` is the node's, before the
 * event.
 */
function tellEvent(id: NodeId, event: RaftEvent, log: readonly Entry[]): string | null {
  switch (event.kind) {
    case "vote": {
      const { candidate, term, isPreVote, refusedFor } = event;
      if (refusedFor !== null) return `Node ${id} refuses node ${candidate}: ${refusals[refusedFor]}.`;
      return isPreVote ? null : `Node ${id} votes for node ${candidate} in term ${term}.`;
    }
    case "role":
      return tellRole(id, event);
    case "term":
      return event.why === "candidacy" ? null : `Node ${id} hears of term ${event.to}, and enters it.`;
    case "truncation": {
      const dropped = log.slice(event.from - 1).map((entry) => textOf(entry) ?? "an entry without a record");
      return `Node ${id} drops ${dropped.join(" and ")}: it was never committed, and the leader has another entry there.`;
    }
  }
}

function tellRole(id: NodeId, { from, to, term, why }: Extract<RaftEvent, { kind: "role" }>): string | null {
  if (to === "pre-candidate") return `Node ${id} hears no leader. It asks if the others would vote for it.`;
  if (to === "candidate") return `A majority would. Node ${id} begins term ${term} and votes for itself.`;
  if (to === "leader") return `Node ${id} has the votes of a majority, and leads term ${term}.`;
  if (from !== "leader") return null;
  return why === "no-majority-heard"
    ? `Node ${id} hears from no majority, and stops leading.`
    : `Node ${id} stops leading, because there is a newer term.`;
}

function places(ids: readonly NodeId[]): string {
  if (ids[0] === CLIENT) return "the client";
  const last = ids.at(-1);
  return ids.length === 1 ? `node ${last}` : `nodes ${ids.slice(0, -1).join(", ")} and ${last}`;
}

/** A change from outside as a sentence; null if the client tells it itself. */
function tellAction(action: Action): string | null {
  switch (action.kind) {
    case "append":
      return null;
    case "crash":
      return `Node ${action.node} crashes. Its disk keeps what was written.`;
    case "start":
      return `Node ${action.node} starts again, with what is on its disk.`;
    case "cut":
      return `Between ${places(action.between)} and ${places(action.and)}, all messages are lost from now on.`;
    case "heal":
      return `Between ${places(action.between)} and ${places(action.and)}, messages arrive again.`;
    case "skew":
      return `The clock of node ${action.node} runs ${action.rate === 1 ? "right again" : `${action.rate} times as fast as it should`}.`;
  }
}
