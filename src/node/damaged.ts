import { decodeConfiguration, type Identity, votersOf } from "../core/raft/configuration.ts";
import type { Message } from "../core/raft/messages.ts";
import { type Fault, toIndex } from "../core/raft/types.ts";
import type { Status } from "../protocol/transport/status.ts";
import type { Host } from "./host.ts";
import { type Boot, isFault, type Storage } from "./storage/contract.ts";

/** How long another member may take to wake up, ms. */
const WAKE_MS = 5_000;

type Known = Pick<Identity, "configuration" | "configurationIndex">;

/**
 * A node that has found a bad checksum (decision 30). It never votes, leads, stores an entry or serves a read
 * again. It keeps its rows for a salvage, and names the members that it knew, so that Workers find them.
 */
export class Damaged {
  readonly #host: Host;
  /** Null if even the node's identity is unreadable. */
  readonly boot: Boot | null;
  /** The newest configuration that the node can read and knows to be committed. */
  readonly known: Known | null;

  constructor(host: Host, boot: Boot | null) {
    this.#host = host;
    this.boot = boot;
    this.known = boot && (ifIntact(() => committedIn(host.storage, boot)) ?? boot.identity);
  }

  /** Stores the damage that a node has just found. */
  static after(host: Host, reason: string): Damaged {
    host.storage.markDamaged(reason);
    host.wakeAt(host.now());
    return new Damaged(
      host,
      ifIntact(() => host.storage.load()),
    );
  }

  /** Wakes the other members. A shard that sleeps would neither miss its leader nor replace anybody. */
  alarm(): void {
    if (this.boot?.phase !== "started" || this.known === null) return;
    for (const id of votersOf(this.known.configuration))
      if (id !== this.boot.identity.id) this.#host.forward(id, { kind: "read-index" }, WAKE_MS, () => {});
  }

  /**
   * How its status differs from that of a node that is only prepared. Its stored term may be wrong, and would
   * hide the leader.
   */
  get status(): Partial<Status> {
    if (this.boot === null || this.known === null) return {};
    const { configuration, configurationIndex } = this.known;
    const { damage = "", lastTerm: currentTerm } = this.boot;
    return { damage, currentTerm, configuration, configurationIndex, commitIndex: configurationIndex };
  }
}

/** A leader appends a configuration only after the one before it is committed. */
function committedIn(storage: Storage, { identity, lastIndex, snapshot }: Boot): Known | null {
  const newest = storage.configuration(lastIndex)?.index ?? 0;
  const entry = storage.configuration(toIndex(Math.max(snapshot.index, newest - 1)));
  if (entry === null || entry.index <= identity.configurationIndex) return null;
  return { configuration: decodeConfiguration(entry.data), configurationIndex: entry.index };
}

function ifIntact<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (isFault(error, "damaged")) return null;
    throw error;
  }
}

/** What a node that takes no part answers: it tells a leader why, and says nothing to anybody else. */
export function faultyAnswers(messages: readonly Message[], fault: Fault): readonly Message[] {
  const request = messages.findLast(({ type }) => type === "AppendEntries" || type === "InstallSnapshot");
  return request ? [{ type: "Faulty", from: request.to, to: request.from, term: request.term, fault }] : [];
}
