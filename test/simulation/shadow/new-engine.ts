/** The state machine on a real store, driven as a leader will drive it. Its pages are tiny. */

import { continues, encodeLogEntry, markContinues } from "../../../src/core/log/entry-codec.ts";
import { ALIASES_LOG } from "../../../src/core/log/limits.ts";
import type { Slots } from "../../../src/core/log/slot.ts";
import type { KeyRange, LogEntry } from "../../../src/core/log/types.ts";
import { initialConfiguration } from "../../../src/core/raft/configuration.ts";
import { createEntry } from "../../../src/core/raft/messages.ts";
import { type Entry, type Index, type LogReader, toIndex } from "../../../src/core/raft/types.ts";
import { stateMachine } from "../../../src/node/state-machine/apply.ts";
import { cleanupStep } from "../../../src/node/state-machine/cleanup.ts";
import { EntryEffects } from "../../../src/node/state-machine/effects.ts";
import { tombstoneKeys, withFrees } from "../../../src/node/state-machine/frees.ts";
import { LatestMap } from "../../../src/node/state-machine/latest.ts";
import { schema } from "../../../src/node/state-machine/schema.ts";
import { isInheritedBy } from "../../../src/node/state-machine/split.ts";
import { toLogEntry } from "../../../src/node/storage/row.ts";
import { AFTER_KEYS, type MapChange, type MapView } from "../../../src/node/store/keys.ts";
import { StoreMemory } from "../../../src/node/store/memory.ts";
import { defaultRaftStoreOptions, RaftStore } from "../../../src/node/store/raft-store.ts";
import type { StateMachine } from "../../../src/node/store/store.ts";
import { optionsFrom } from "../../../src/protocol/platform/node-options.ts";
import { noop, persist } from "../../node/storage/fixture.ts";
import { NodeDatabase } from "../../node/storage/node-database.ts";
import type { Random } from "../world/random.ts";
import type { Coverage } from "../world/trace.ts";
import type { Dropped } from "./old-engine.ts";

const options = { ...defaultRaftStoreOptions, pageBytes: 600, stepBytes: 3_000, spareRows: 128 };

const follower = {
  id: 1,
  base: { configuration: initialConfiguration(["weur", "enam", "wnam"]), index: toIndex(0) },
  options: { ...optionsFrom({}), rank: 0, ranks: 1 },
  continues,
  random: () => 0,
};

/** What the new engine knows about a stretch of its log. */
export interface Stretch {
  readonly log: LogReader;
  readonly effects: EntryEffects;
}

export class NewEngine {
  latest: LatestMap;
  readonly #random: Random;
  readonly #coverage: Coverage;
  readonly #machine: StateMachine;
  readonly #database = new NodeDatabase();
  /** Nobody pins the log, and no core needs to know how far it is compacted. */
  readonly #consensus: Parameters<RaftStore["step"]>[0];
  /** All entries so far, with what they free. */
  readonly #entries: Entry[] = [];
  #storage: RaftStore;
  #cleanedTo = "";

  constructor(random: Random, coverage: Coverage, machine = stateMachine) {
    this.#random = random;
    this.#coverage = coverage;
    this.#machine = machine;
    RaftStore.create(this.#database);
    this.#storage = new RaftStore(this.#database, machine, new StoreMemory(), options);
    this.#consensus = { state: this.#storage.boot(follower, 0).state, compact: () => {} };
    this.latest = new LatestMap(this.#committed, this.#storage.store);
  }

  get #committed(): MapView {
    const { map } = this.#storage;
    if (map === null) throw new Error("The shadow receives no copy.");
    return map;
  }

  propose(entry: Entry, dropped: readonly Dropped[]): void {
    const logged = toLogEntry(entry);
    const freeing = logged && withFrees(this.#withBackgroundWork(logged, dropped), entry, this.latest);
    const data = freeing === null ? entry.data : encodeLogEntry(freeing);
    const marked = continues(entry) ? markContinues(data) : data;
    const proposed = createEntry(entry.index, entry.term, entry.kind, marked);
    this.#entries.push(proposed);
    this.latest.add(proposed);
    this.#coverage.count(`shadow: entry ${(logged ?? entry).kind}`);
  }

  /** The history has no entries for the cleanup, so its steps go with other entries. */
  #withBackgroundWork(entry: LogEntry, dropped: readonly Dropped[]): LogEntry {
    if (entry.kind !== "metadata") return entry;
    const frees = [...dropped.flatMap(keysOf), ...(this.#random.chance(0.1) ? this.#cleanUp() : [])];
    if (dropped.length > 0) this.#coverage.count("shadow: a dropped tombstone", dropped.length);
    return frees.length === 0 ? entry : { ...entry, frees };
  }

  #cleanUp(): readonly KeyRange[] {
    const { frees, next } = cleanupStep(this.latest, this.#cleanedTo, this.#random.between(1, 12));
    this.#cleanedTo = next ?? "";
    return frees;
  }

  write(): void {
    this.#storage.write(persist({ append: this.#entries.slice(this.#storage.store.log.lastIndex) }));
  }

  stretch(after: Index, upTo: Index): Stretch {
    const { store, logReader: log } = this.#storage;
    const aliases = schema.names().at(ALIASES_LOG).get(this.latest);
    return { log, effects: new EntryEffects(store.log.entries(toIndex(after + 1), upTo), aliases) };
  }

  /** Returns the committed view, after some steps of a checkpoint and perhaps a restart. */
  commit(index: Index): MapView {
    const storage = this.#storage;
    this.#applyUpTo(index);
    this.latest.shrink();
    storage.store.requestCheckpoint();
    let steps = this.#random.pick([0, 2, 3, 5, 1_000]);
    while (steps > 0 && storage.step(this.#consensus, 0)) steps -= 1;
    if (this.#random.chance(0.3)) this.#restart(storage.store.appliedIndex);
    return this.#committed;
  }

  #applyUpTo(index: Index): void {
    this.#storage.commit(index);
    while (this.#storage.store.appliedIndex < index && this.#storage.step(this.#consensus, 0));
  }

  #restart(commitIndex: Index): void {
    this.#storage = new RaftStore(this.#database, this.#machine, new StoreMemory(), options);
    this.#applyUpTo(commitIndex);
    this.latest = new LatestMap(this.#committed, this.#storage.store);
    this.#coverage.count("shadow: a restart");
  }

  /** The new shard gets the keys as they are now, and then the commands since the plan once more. */
  splitOff(slots: Slots, planned: number): NewEngine {
    const isInherited = isInheritedBy(slots, this.latest);
    const items = [...this.latest.scan("", AFTER_KEYS)].filter(([key]) => isInherited(key));
    const copy = items.map(([key, value]): MapChange => ({ kind: "put", key, value }));
    const apply = (entry: Entry) => (entry.index === planned ? copy : stateMachine.apply(entry));
    const engine = new NewEngine(this.#random, this.#coverage, { apply, continues });
    for (const entry of this.#entries)
      engine.#entries.push(entry.index > planned && entry.kind === "command" ? entry : noop(entry.index));
    engine.write();
    engine.#restart(toIndex(this.#entries.length));
    return engine;
  }
}

const keysOf = (entry: Dropped): readonly KeyRange[] =>
  entry.kind === "delete"
    ? tombstoneKeys({ id: entry.log, name: entry.name })
    : [schema.removals(entry.log).at(entry.key).range];
