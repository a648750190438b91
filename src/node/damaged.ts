// What remains of a node after it has found damage (decision 30). A damaged node does not vote, lead, store
// an entry or serve a read, so to Raft it has crashed. It only comes back if a later start shows that it had
// misread (`store/recheck.ts`). It keeps its rows for a salvage until it is replaced, and tells Workers which
// members it knew, so that they can find the shard.

import type { Status } from "../protocol/transport/status.ts";
import { decodeConfiguration, type Identity, votersOf } from "../raft/configuration.ts";
import type { Message } from "../raft/messages.ts";
import { type Fault, toIndex } from "../raft/types.ts";
import { nullIfDamaged, type StorageError } from "../store/errors.ts";
import type { BootState, NodeTables } from "./database/node-tables.ts";
import type { Host } from "./host.ts";

/** The timeout of the RPC that wakes another member. */
const WAKE_MS = 5_000;

type Known = Pick<Identity, "configuration" | "configurationIndex">;

export class DamagedNode {
  readonly #host: Host;
  /** Null if even the node's identity is unreadable. */
  readonly boot: BootState | null;
  /** The newest configuration that the node can read and knows to be committed. */
  readonly known: Known | null;

  constructor(host: Host, boot: BootState | null) {
    this.#host = host;
    this.boot = boot;
    this.known = boot && (nullIfDamaged(() => committedIn(host.storage, boot)) ?? boot.identity);
  }

  /** Records in storage that the node is damaged, and sets the alarm that wakes its peers. */
  static after(host: Host, { message, suspect }: StorageError): DamagedNode {
    // All reads come first. Once SQLite finds its file corrupt in a transaction, it refuses to commit that.
    const boot = nullIfDamaged(() => host.storage.load(message));
    const damaged = new DamagedNode(host, boot);
    // The row with the identity needs no mark, because each start reads it.
    if (boot !== null) host.storage.markDamaged(message, suspect);
    host.wakeAt(host.now());
    return damaged;
  }

  /** Wakes the other members. A sleeping shard sends no heartbeats, so it would never notice the damage. */
  alarm(): void {
    const { boot } = this;
    if (boot?.phase === "prepared" && boot.identity.origin !== undefined)
      this.#host.storage.emptying(boot.identity, () => this.#deleteCopy(boot));
    if (boot?.phase !== "started" || this.known === null) return;
    for (const id of votersOf(this.known.configuration))
      if (id !== boot.identity.id) this.#host.forward(id, { kind: "read-index" }, WAKE_MS, () => {});
  }

  /**
   * Deletes the unfinished copy of a split. No salvage reads it, and if the split were cancelled, nobody else
   * would delete it.
   */
  #deleteCopy({ identity, damage = "" }: BootState): void {
    const { storage } = this.#host;
    const isDone = storage.transaction(() => {
      const isEmpty = storage.reset(identity);
      storage.markDamaged(damage);
      return isEmpty;
    });
    if (!isDone) this.#host.wakeAt(this.#host.now());
  }

  /**
   * The status fields that override what the node has stored. The term comes from the last entry, because the
   * stored term may be corrupt. If it were too high, the real leader would look out of date.
   */
  get status(): Partial<Status> {
    if (this.boot === null || this.known === null) return {};
    const { configuration, configurationIndex } = this.known;
    const { damage = "", lastTerm: currentTerm } = this.boot;
    return { damage, currentTerm, configuration, configurationIndex, commitIndex: configurationIndex };
  }
}

/**
 * Finds the newest configuration that is certainly committed. The commit index is not stored, but compacted
 * entries are committed, and a leader appends a configuration only after the previous one has committed.
 */
function committedIn(storage: NodeTables, { identity, lastIndex, snapshot }: BootState): Known | null {
  const newest = storage.store.logReader.configuration(lastIndex)?.index ?? 0;
  const entry = storage.store.logReader.configuration(toIndex(Math.max(snapshot.index, newest - 1)));
  if (entry === null || entry.index <= identity.configurationIndex) return null;
  return { configuration: decodeConfiguration(entry.data), configurationIndex: entry.index };
}

/** The reply of a damaged or empty node. It reports its fault to a leader, and ignores all other messages. */
export function faultyAnswers(messages: readonly Message[], fault: Fault): readonly Message[] {
  const request = messages.findLast(({ type }) => type === "AppendEntries" || type === "InstallSnapshot");
  return request ? [{ type: "Faulty", from: request.to, to: request.from, term: request.term, fault }] : [];
}
