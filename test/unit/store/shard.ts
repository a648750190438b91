/** Three Raft nodes on real stores. Writes are durable at once, and a test decides which messages arrive. */

import type { MapChange } from "../../../src/base/map-change.ts";
import { pack } from "../../../src/base/packed.ts";
import { initialConfiguration } from "../../../src/raft/configuration.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import type { StateMachine } from "../../../src/store/engine.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { RaftStore } from "../../../src/store/raft-store.ts";
import { NodeDatabase } from "../../support/node/database/node-database.ts";
import { defaults } from "../../support/raft/cluster.ts";
import { changesIn, contents, tiny } from "../../support/store/changes.ts";

export const storeOptions = { ...tiny, chunkBytes: 400, pinIdleMsMax: 3_000 };

/** The free space for pins. */
export const PIN_ROOM_BYTES = 2_000;

const machine: StateMachine = {
  apply: (entry) => (entry.kind === "command" ? changesIn(entry) : []),
  continues: () => false,
  payloadOf: () => null,
};

const base = { configuration: initialConfiguration(["weur", "weur", "weur"]), index: toIndex(0) };

class StoreNode {
  readonly database = new NodeDatabase();
  readonly id: NodeId;
  storage: RaftStore;
  raft: Raft;
  /** Whether it does its background work as time passes. */
  isWorking = true;
  readonly #shard: StoreShard;

  constructor(id: NodeId, shard: StoreShard) {
    this.id = id;
    this.#shard = shard;
    RaftStore.create(this.database);
    [this.storage, this.raft] = this.#open();
  }

  restart(): void {
    [this.storage, this.raft] = this.#open();
  }

  #open(): [RaftStore, Raft] {
    const storage = new RaftStore(this.database, machine, new StoreMemory(), storeOptions);
    storage.pins.limitBy((bytes) => bytes >= PIN_ROOM_BYTES);
    const options = { ...defaults, sleepAfterMs: this.#shard.sleepAfterMs };
    const settings = { id: this.id, base, options, continues: machine.continues, random: () => this.id / 4 };
    return [storage, storage.boot(settings, this.#shard.now)];
  }

  get contents() {
    return this.storage.map && contents(this.storage.map);
  }

  /** One step of background work. A vacuum waits for no member. */
  step(): boolean {
    const hasWorked = this.storage.step(this.raft, this.#shard.now, "nobody");
    this.#takeEffects();
    return hasWorked;
  }

  /** Compacts all that no snapshot needs. */
  compact(): void {
    this.storage.requestVacuum();
    while (this.step());
  }

  /** Does all that follows from an input to the core. */
  endCycle(): void {
    this.#takeEffects();
    this.raft.durable(this.raft.writePosition(), this.#shard.now);
    this.#takeEffects();
    this.storage.commit(this.raft.state.commitIndex);
    this.raft.replicate(this.#shard.now);
    this.#takeEffects();
  }

  #takeEffects(): void {
    const { persist, afterPersist } = this.raft.ready();
    if (persist !== null) this.storage.write(persist);
    this.#shard.inFlight.push(...afterPersist.messages);
  }
}

export class StoreShard {
  now = 0;
  readonly sleepAfterMs: number;
  readonly nodes: readonly [StoreNode, StoreNode, StoreNode];
  readonly inFlight: Message[] = [];
  /** All messages so far, even the lost ones. */
  readonly sent: Message[] = [];
  isLost = (_: Message): boolean => false;

  /** Node 1 leads. */
  constructor(sleepAfterMs = 0) {
    this.sleepAfterMs = sleepAfterMs;
    this.nodes = [new StoreNode(1, this), new StoreNode(2, this), new StoreNode(3, this)];
    this.pass(2_000);
  }

  isolate(id: NodeId | null): void {
    this.isLost = ({ from, to }) => from === id || to === id;
  }

  /** Proposes an entry at each node that leads, and lets a heartbeat pass. */
  write(...changes: readonly MapChange[]): void {
    for (const node of this.nodes) {
      node.raft.wake(this.now);
      node.raft.propose(pack(changes));
      node.endCycle();
    }
    this.#deliverAll();
    this.pass(defaults.heartbeatMs);
  }

  pass(ms: number): void {
    for (const end = this.now + ms; this.now < end; ) {
      this.now += defaults.heartbeatMs;
      for (const node of this.nodes) {
        node.raft.tick(this.now);
        node.endCycle();
        while (node.isWorking && node.step());
      }
      this.#deliverAll();
    }
  }

  deliver(message: Message): void {
    this.nodes[message.to - 1]?.raft.step(message, this.now);
    this.nodes[message.to - 1]?.endCycle();
  }

  #deliverAll(): void {
    for (let message = this.inFlight.shift(); message; message = this.inFlight.shift()) {
      this.sent.push(message);
      if (!this.isLost(message)) this.deliver(message);
    }
  }
}
