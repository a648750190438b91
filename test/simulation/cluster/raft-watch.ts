/**
 * Shows one node to the Raft oracle of its shard, which the simulation of the core uses too.
 *
 * The images of a disk outlive its rows. Suppose that a follower acknowledges an entry, and is then wiped or
 * decommissioned. Its leader may still count that copy. And if the node ever voted again, the oracle would
 * hold it to all that it has forgotten.
 */

import type { Node } from "../../../src/node/node.ts";
import { isRedirector } from "../../../src/node/redirector.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import type { Entry, NodeId } from "../../../src/raft/types.ts";
import { type Chain, chainOf, type Link } from "../checks/chain.ts";
import { require } from "../checks/finding.ts";
import type { Oracle } from "../checks/oracle.ts";
import type { DiskObserver, Image, Written } from "../world/disk.ts";

export class RaftWatch implements DiskObserver {
  readonly #raftOf: (shard: string) => Oracle;
  readonly #raft: Oracle;
  readonly #id: NodeId;
  readonly #observer: DiskObserver;
  /** That of the newest instance. No other can write. */
  #node: Node | null = null;

  constructor(raftOf: (shard: string) => Oracle, shard: string, id: NodeId) {
    this.#raftOf = raftOf;
    this.#raft = raftOf(shard);
    this.#id = id;
    this.#observer = this.#raft.observer(id);
  }

  get #isMember(): boolean {
    const identity = this.#node?.deps?.identity;
    return identity !== undefined && !isRedirector(identity);
  }

  /** The oracle of the old shard, while the node pulls from it. */
  get #parent(): Oracle | null {
    const origin = this.#node?.deps === null && this.#node.identity?.origin;
    return origin ? this.#raftOf(origin.shard) : null;
  }

  started(node: Node): void {
    this.#node = node;
    if (this.#isMember) this.#raft.restarted(this.#id);
    // The crash may have undone the very write that made it a member.
    else Object.assign(this.#raft.nodes.of(this.#id), { term: 0, commitIndex: 0, role: "follower" });
  }

  stepped(status: Status): void {
    if (this.#isMember) this.#raft.stepped(this.#id, status);
  }

  committed(index: number): Link {
    this.#inheritUpTo(index);
    return this.#observer.committed(index);
  }

  writing(image: Image, written: Written): void {
    if (this.#isMember) this.#observer.writing(image, written);
    else if (this.#parent !== null) this.#pulled(written);
  }

  durable(written: Written): void {
    this.#observer.durable(written);
  }

  /** A new shard begins asleep, with a leader that nobody has elected, and one entry of its term. */
  #pulled({ persist: { append, sleep }, filled, chains }: Written): void {
    const raft = this.#raft;
    const node = raft.nodes.of(this.#id);
    for (const chain of [...filled.map((link) => link.chain), ...chains]) node.everWritten.add(chain);
    const last = append.at(-1);
    if (last === undefined) return;
    this.#inheritUpTo(sleep === null ? last.index : last.index - 1);
    if (sleep === null || sleep === "awake") return;
    if (raft.commits.last < last.index) this.#inherit(last);
    raft.terms.lead(sleep.term, sleep.leader);
    raft.sleep.restarted(this.#id, sleep);
    node.sleepAtBoot = sleep;
  }

  /** A new shard's log begins with that of the old shard, without its changes of members. */
  #inheritUpTo(last: number): void {
    const parent = this.#parent;
    if (parent === null) return;
    require(last <= parent.commits.last, "pull what is committed", () => `node ${this.#id} has ${last}`);
    while (this.#raft.commits.last < last) {
      const { entry } = parent.committed(this.#raft.commits.last + 1);
      const { kind, index, term } = entry;
      this.#inherit(kind === "configuration" ? createEntry(index, term, "noop", new Uint8Array()) : entry);
    }
  }

  #inherit(entry: Entry): void {
    const { entries, commits } = this.#raft;
    const chain = chainOf(commits.chains.at(-1) as Chain, entry);
    entries.add(entry, chain);
    commits.chains.push(chain);
    commits.terms.push(entry.term);
    commits.note(entry.term, entry.index);
  }
}
