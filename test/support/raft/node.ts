import { FIRST_FORMAT } from "../../../src/raft/format.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Progress } from "../../../src/raft/progress.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import type { ConfirmedRead, Persist, WritePosition } from "../../../src/raft/ready.ts";
import type { Leader } from "../../../src/raft/state.ts";
import { type Entry, type NodeId, type Term, toIndex } from "../../../src/raft/types.ts";
import { type CoreSetup, compactedTo, Disk, type Effects, type Image } from "./disk.ts";
import { bytesOf } from "./entries.ts";

interface NodeSetup extends CoreSetup {
  readonly clock: { readonly now: number };
  readonly image: Image;
  readonly send: (message: Message) => void;
}

type Proposed = ReturnType<Raft["propose"]>;

interface Change {
  readonly add?: readonly NodeId[];
  readonly remove?: readonly NodeId[];
  readonly expectedIndex?: number | null;
}

/**
 * One core with its disk. Each input's `persist` is written at once. It is also durable at once, unless
 * `holdWrites` is set: then it becomes durable with `sync`, and nothing leaves the node before that.
 */
export class TestNode {
  raft: Raft;
  holdWrites = false;
  isUp = true;
  /** Reads that were released as confirmed. */
  readonly reads: ConfirmedRead[] = [];
  /** All writes so far, in order. */
  readonly writes: Persist[] = [];
  readonly #setup: NodeSetup;
  readonly #disk: Disk;
  #held: Effects[] = [];

  constructor(setup: NodeSetup) {
    this.#setup = setup;
    this.#disk = new Disk(setup.image);
    this.raft = this.#disk.boot(setup, this.now);
  }

  get id(): NodeId {
    return this.#setup.id;
  }

  get state(): Raft["state"] {
    return this.raft.state;
  }

  get role(): string {
    return this.state.role.name;
  }

  get now(): number {
    return this.#setup.clock.now;
  }

  /** The log as the paper draws it: the term of each entry. */
  get terms(): readonly Term[] {
    return this.log.map(({ term }) => term);
  }

  get log(): readonly Entry[] {
    return this.#disk.log;
  }

  get durable(): Image {
    return this.#disk.durable;
  }

  /** Throws unless it leads. */
  get leadership(): Leader {
    const { role } = this.state;
    if (role.name !== "leader") throw new Error(`node ${this.id} is a ${role.name}`);
    return role;
  }

  progressOf(peer: NodeId): Progress {
    const progress = this.leadership.peers.get(peer);
    if (progress === undefined) throw new Error(`node ${peer} is no peer of ${this.id}`);
    return progress;
  }

  step(...messages: readonly Message[]): void {
    for (const message of messages) this.#input((raft) => raft.step(message, this.now));
  }

  /** The alarm fires. */
  wake(): void {
    this.#input((raft) => raft.tick(this.now));
  }

  /** A request needs the leader. */
  need(): void {
    this.#input((raft) => raft.wake(this.now));
  }

  transfer(to: NodeId): "begun" | "not-leader" | "no-such-peer" {
    return this.#input((raft) => raft.transfer(to, this.now));
  }

  /** Adds and removes nodes, by their numbers. */
  change({ add = [], remove = [], expectedIndex = null }: Change): ReturnType<Raft["changeMembers"]> {
    const added = add.map((id) => ({ id, region: "weur" }));
    const expected = expectedIndex === null ? null : toIndex(expectedIndex);
    return this.#input((raft) =>
      raft.changeMembers({ add: added, remove, expectedIndex: expected }, this.now),
    );
  }

  propose(...texts: readonly string[]): readonly Proposed[] {
    return this.proposeIn(FIRST_FORMAT, ...texts);
  }

  /** Proposes entries of a format. */
  proposeIn(format: number, ...texts: readonly string[]): readonly Proposed[] {
    return this.#input((raft) =>
      texts.map((text) => {
        const result = raft.propose(bytesOf(text), format);
        this.#hold(this.#disk.take(raft));
        return result;
      }),
    );
  }

  read(atLeast = 0): number | "not-leader" {
    return this.readTogether(1, atLeast)[0] ?? "not-leader";
  }

  /** A read that a peer forwards, in a term of that peer. */
  readFor(id: NodeId, term: number): number | "not-leader" {
    return this.#input((raft) => raft.read(toIndex(0), { id, term }));
  }

  /** `count` reads that arrive before anything is sent. */
  readTogether(count: number, atLeast = 0): readonly (number | "not-leader")[] {
    return this.#input((raft) => Array.from({ length: count }, () => raft.read(toIndex(atLeast))));
  }

  /** Readers begin to wait here, or the last one is gone. */
  expectCommits(hasReaders = true): void {
    this.#input((raft) => raft.expectCommits(hasReaders));
  }

  unreachable(peer: NodeId): void {
    this.#input((raft) => raft.unreachable(peer));
  }

  compact(index: number): void {
    this.#input((raft) => raft.compact(toIndex(index)));
    const disk = this.#disk;
    disk.written = compactedTo(disk.written, this.state.snapshot.index);
    if (!this.holdWrites) disk.durable = disk.written;
  }

  /** A completion that the test delivers later. */
  reportDurable(position: WritePosition): void {
    this.#input((raft) => raft.durable(position, this.now));
  }

  /** All writes are durable: messages that waited leave, and the core is notified. */
  sync(): void {
    while (this.#held.length > 0) {
      const position = this.raft.writePosition();
      const hadWrite = this.#held.some(({ writes }) => writes.length > 0);
      this.letOut();
      if (hadWrite) this.#run((raft) => raft.durable(position, this.now));
    }
  }

  /** All writes are durable, but the core is not notified yet. */
  letOut(): void {
    this.#disk.durable = this.#disk.written;
    for (const { reads, messages } of this.#held.splice(0)) {
      this.reads.push(...reads);
      for (const message of messages) this.#setup.send(message);
    }
  }

  /** Writes that were not durable are lost, and messages that waited for them are never sent. */
  crash(): void {
    this.isUp = false;
    this.#disk.crash();
    this.#held = [];
  }

  restart(): void {
    if (this.isUp) this.crash();
    this.isUp = true;
    this.raft = this.#disk.boot(this.#setup, this.now);
  }

  #input<T>(run: (raft: Raft) => T): T {
    const result = this.#run(run);
    if (!this.holdWrites) this.sync();
    return result;
  }

  #run<T>(run: (raft: Raft) => T): T {
    const result = run(this.raft);
    this.#hold(this.#disk.endCycle(this.raft, this.now));
    return result;
  }

  #hold(effects: Effects): void {
    this.writes.push(...effects.writes);
    this.#held.push(effects);
  }
}
