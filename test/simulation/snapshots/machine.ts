/** The smallest host for the real Raft core on the real store: a drive loop, an alarm and a faulty disk. */

import { faultyAnswers } from "../../../src/node/damaged.ts";
import { FIRST_FORMAT } from "../../../src/raft/format.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { mayWriteAfterSend, type Persist } from "../../../src/raft/ready.ts";
import type { IndexedConfiguration } from "../../../src/raft/state.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import type { Binding } from "../../../src/store/database.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { RaftStore } from "../../../src/store/raft-store.ts";
import { isRead, type Rows } from "../../support/node/database/node-database.ts";
import { strayBlobs } from "../../support/node/database/stored.ts";
import { UnsyncedDatabase } from "../../support/node/database/unsynced-database.ts";
import { require } from "../checks/finding.ts";
import { UnsyncedDisk } from "../world/base-disk.ts";
import { DiskFaults } from "../world/disk-faults.ts";
import { DiskFault } from "../world/instance-storage.ts";
import { OutputGate } from "../world/output-gate.ts";
import type { Timer } from "../world/scheduler.ts";
import { machine } from "./commands.ts";
import type { SnapshotOracle } from "./oracle.ts";
import { type SnapshotWorld, TIMEOUT_MS } from "./plan.ts";
import { isComplete, SnapshotWatch } from "./watch.ts";

/** Any statement that writes can fail, even in the middle of a transaction. */
class FaultyDatabase extends UnsyncedDatabase {
  faults: DiskFaults | null = null;

  protected override exec(query: string, bindings: readonly Binding[]): Rows {
    const fault = isRead(query) ? "none" : this.faults?.draw();
    if (fault === "before") throw new DiskFault();
    const rows = super.exec(query, bindings);
    if (fault === "after") throw new DiskFault();
    return rows;
  }
}

/** What a crash takes away. */
export interface Running {
  readonly raft: Raft;
  readonly storage: RaftStore;
  readonly watch: SnapshotWatch;
}

/** A machine's view of its cluster. */
interface Neighborhood {
  readonly world: SnapshotWorld;
  readonly oracle: SnapshotOracle;
  send(messages: readonly Message[]): void;
}

export class SnapshotMachine {
  readonly id: NodeId;
  readonly faults: DiskFaults;
  running: Running | null = null;
  hasLostStorage = false;
  readonly #cluster: Neighborhood;
  readonly #base: IndexedConfiguration;
  readonly #disk: UnsyncedDisk;
  readonly #gate: OutputGate;
  /** The next tick, or the restart. */
  #alarm: Timer | null = null;
  #background: Timer | null = null;
  /** The last write that even a leader's messages must wait for: see `mayWriteAfterSend`. */
  #awaitedUnit = 0;

  constructor(id: NodeId, base: IndexedConfiguration, cluster: Neighborhood) {
    this.id = id;
    this.faults = new DiskFaults(cluster.world);
    this.#cluster = cluster;
    this.#base = base;
    const database = new FaultyDatabase();
    RaftStore.create(database);
    database.markDurable(database.written);
    database.faults = this.faults;
    this.#disk = new UnsyncedDisk(database);
    this.#gate = new OutputGate(this.#disk, cluster.world, (done) => done());
    this.crash(0);
  }

  get #now(): number {
    return this.#cluster.world.scheduler.now;
  }

  /** Loses some of the writes that are not durable, and starts again after `downMs`. */
  crash(downMs: number): void {
    const { random, scheduler, trace, coverage } = this.#cluster.world;
    trace.say(this.#now, () => `n${this.id} is down for ${downMs.toFixed()} ms`);
    const kept = random.between(0, this.#disk.unsyncedUnits);
    if (kept < this.#disk.unsyncedUnits && this.running?.raft.state.incomingSnapshot)
      coverage.count("reached: a receiver loses unsynced writes");
    this.running = null;
    this.#gate.crash();
    this.#disk.crash(kept);
    const strays = strayBlobs(this.#disk.database);
    require(strays.length === 0, "no stray blobs", () => `node ${this.id} keeps ${strays}`);
    this.#alarm?.cancel();
    if (!this.hasLostStorage) this.#alarm = scheduler.after(downMs, () => this.#start());
  }

  loseStorage(): void {
    this.hasLostStorage = true;
    this.crash(Infinity);
  }

  #start(): void {
    const { world, oracle } = this.#cluster;
    const { plan, random } = world;
    const storage = new RaftStore(this.#disk.database, machine, new StoreMemory(plan.memory), plan.store);
    storage.pins.limitBy((bytes) => bytes >= plan.pinRoomBytes);
    const settings = { id: this.id, base: this.#base, options: plan.raft, continues: machine.continues };
    const raft = storage.boot({ ...settings, random: () => random.float() }, this.#now);
    this.running = { raft, storage, watch: new SnapshotWatch(world, oracle, raft.state, storage) };
    this.cycle(() => this.#sync(raft));
  }

  receive(messages: readonly Message[]): void {
    if (this.hasLostStorage) this.#cluster.send(faultyAnswers(messages, "storage-lost"));
    this.cycle((running) => {
      for (const message of messages) {
        running.watch.receives(message);
        running.raft.step(message, this.#now);
        this.#takeEffects(running);
      }
    });
  }

  /** Proposes a transaction in one write, if this node leads and has room for it. */
  propose(commands: readonly Uint8Array[]): void {
    this.cycle((running) => {
      const { raft, storage, watch } = running;
      const { role } = raft.state;
      if (role.name !== "leader" || !raft.admitsTransaction || storage.lacksMemory) return;
      if (storage.pins.isFull(raft.state)) {
        this.#cluster.world.coverage.count("reached: a write waits for a snapshot");
        return;
      }
      watch.admits(role);
      raft.wake(this.#now);
      const writes = commands.flatMap((command) => {
        raft.proposeAdmitted(command, FIRST_FORMAT);
        return raft.ready().persist ?? [];
      });
      const [first] = writes;
      if (first) this.#write(running, { ...first, append: writes.flatMap(({ append }) => append) });
    });
  }

  /** Gives a running node one input, and does all that follows from it. */
  cycle(input: (running: Running, now: number) => void): void {
    const { running } = this;
    if (running === null) return;
    const { random, plan } = this.#cluster.world;
    const { raft, storage, watch } = running;
    try {
      input(running, this.#now);
      this.#takeEffects(running);
      if (!random.chance(plan.lateApply)) storage.commit(raft.state.commitIndex);
      raft.replicate(this.#now);
      this.#takeEffects(running);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      if (raft.state.incomingSnapshot)
        this.#cluster.world.coverage.count("reached: a receiver's write fails");
      this.crash(random.float() * TIMEOUT_MS);
      return;
    }
    watch.afterCycle();
    this.#setAlarm(running);
    this.#workSoon();
    this.#gate.open();
  }

  #takeEffects(running: Running): void {
    const { persist, afterPersist } = running.raft.ready();
    if (persist !== null) this.#write(running, persist);
    const mayLeave = running.raft.state.role.name === "leader" && this.#disk.durableUnit >= this.#awaitedUnit;
    const { messages } = afterPersist;
    for (const message of messages) running.watch.sends(message);
    if (mayLeave) this.#cluster.send(messages);
    else if (messages.length > 0) this.#gate.leave(() => this.#cluster.send(messages));
  }

  #write({ raft, storage }: Running, persist: Persist): void {
    storage.write(persist);
    if (raft.state.sleepState !== null) storage.prepareSleep();
    if (!mayWriteAfterSend(persist)) this.#awaitedUnit = this.#disk.unit;
    this.#sync(raft);
  }

  /** Tells the oracle and the core when all writes so far are durable. */
  #sync(raft: Raft): void {
    const position = raft.writePosition();
    const stored = { index: position.lastIndex, term: position.lastTerm, isComplete: isComplete(raft.state) };
    this.#gate.leave(() => this.#cluster.oracle.stores(this.id, stored));
    this.#gate.sync(() => this.cycle(() => raft.durable(position, this.#now)));
  }

  #setAlarm({ raft, storage }: Running): void {
    const at = Math.min(raft.wakeAt() ?? Infinity, storage.pins.expiresAt);
    this.#alarm?.cancel();
    if (at === Infinity) return;
    const tick = (): void => this.cycle(() => raft.tick(this.#now));
    this.#alarm = this.#cluster.world.scheduler.after(Math.max(0, at - this.#now) + 1, tick);
  }

  /** Takes a few steps of background work, so that other inputs fall between those of one checkpoint. */
  #workSoon(): void {
    const { scheduler, random, plan } = this.#cluster.world;
    this.#background ??= scheduler.after((random.float() * TIMEOUT_MS) / 2, () => {
      let hasMore = false;
      this.cycle((running) => {
        const { raft, storage } = running;
        storage.commit(raft.state.commitIndex);
        hasMore = true;
        for (let left = random.between(1, 8); left > 0 && hasMore; left -= 1) {
          hasMore = storage.step(raft, this.#now, plan.areVacuumsOverdue ? "nobody" : "members-up");
          this.#takeEffects(running);
        }
      });
      this.#background = null;
      if (hasMore) this.#workSoon();
    });
  }
}
