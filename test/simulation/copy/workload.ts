/** Those who use the shard: writers, an operator, erasures and backups. They go on when the faults end. */

import { SCAN_START } from "../../../src/core/raft/copy.ts";
import type { Raft } from "../../../src/core/raft/raft.ts";
import type { NodeId } from "../../../src/core/raft/types.ts";
import { itemsOfChunk } from "../../../src/node/store/chunks.ts";
import type { KeyValue } from "../../../src/node/store/keys.ts";
import type { PulledCopy } from "../../../src/node/store/pulled-copy.ts";
import { startQuietPeriods } from "../world/quiet-periods.ts";
import { repeat, strikes } from "../world/world.ts";
import type { CopyCluster } from "./cluster.ts";
import { afterEntry, drawTransaction, plainMapOf } from "./commands.ts";
import type { CopyMachine } from "./machine.ts";
import { TIMEOUT_MS } from "./plan.ts";

export class CopyWorkload {
  /** The E of the last backup that ended. */
  backedUp = 0;
  wantsBackup = false;
  readonly #cluster: CopyCluster;

  constructor(cluster: CopyCluster) {
    this.#cluster = cluster;
    const { world } = cluster;
    const backups = this.#backUpForEver();
    this.#every(world.plan.writeEveryMs, () => this.#write());
    this.#every(world.plan.eraseEveryMs, () => this.#erase());
    this.#every(TIMEOUT_MS / 2, () => backups.next());
    this.#every(3 * TIMEOUT_MS, () => this.#atLeaders((raft) => this.#replaceLost(raft)));
    repeat(world, world.plan.changeEveryMs, () => this.#atLeaders((raft) => this.#changeAtRandom(raft)));
    startQuietPeriods(world);
  }

  #every(everyMs: number, act: () => void): void {
    const { scheduler, random } = this.#cluster.world;
    if (everyMs === 0) return;
    scheduler.after(2 * everyMs * random.float(), () => {
      act();
      this.#every(everyMs, act);
    });
  }

  get #isQuiet(): boolean {
    return this.#cluster.world.scheduler.now < this.#cluster.world.quietUntil;
  }

  #write(): void {
    const { world, leaders, members } = this.#cluster;
    if (this.#isQuiet) return;
    // A request wakes the node that it passes. Otherwise nobody would miss a leader that died in its sleep.
    const entrance = world.random.pick(members);
    if (entrance.running?.raft.state.sleepState) entrance.cycle(({ raft }, now) => raft.wake(now));
    for (const leader of leaders) leader.propose(drawTransaction(world));
  }

  #erase(): void {
    const { world, members, leaders } = this.#cluster;
    if (this.#isQuiet) return;
    world.random
      .pick([...members, ...leaders, ...leaders])
      .cycle(({ storage }) => storage.store.requestErasure());
  }

  #atLeaders(act: (raft: Raft) => void): void {
    for (const leader of this.#cluster.leaders) leader.cycle(({ raft }) => act(raft));
  }

  #replaceLost(raft: Raft): void {
    const lost = this.#cluster.members.find(({ hasLostStorage }) => hasLostStorage);
    const { learners } = raft.state.configuration;
    if (lost === undefined) return;
    if (learners.includes(lost.id)) this.#change(raft, 0, learners);
    else this.#change(raft, 1, [lost.id]);
  }

  /** Keeps three to five voters. */
  #changeAtRandom(raft: Raft): void {
    const { random } = this.#cluster.world;
    const { voters } = raft.state.configuration;
    const remove = voters.filter(() => random.chance(0.3));
    const staying = voters.length - remove.length;
    this.#change(raft, Math.max(0, random.pick([3, 3, 4]) - staying), remove);
  }

  #change(raft: Raft, count: number, remove: readonly NodeId[]): void {
    const { machines, world } = this.#cluster;
    const add = Array.from({ length: count }, (_, at) => ({ id: machines.length + 1 + at, region: "weur" }));
    raft.wake(world.scheduler.now);
    const begun = raft.changeMembers({ add, remove, expectedIndex: null }, world.scheduler.now);
    if (typeof begun === "string") return;
    for (const _ of add) this.#cluster.hire({ configuration: raft.state.configuration, index: begun.index });
  }

  /** Each step is one call to a node. Only a leader promises that a copy ends, so the last ones go there. */
  *#backUpForEver(): Generator<void> {
    const { world } = this.#cluster;
    for (; ; yield) {
      if (this.#isQuiet || !(world.plan.hasBackups || this.wantsBackup)) continue;
      const source = world.healed ? this.#cluster.leaders[0] : world.random.pick(this.#cluster.members);
      if (source !== undefined) yield* this.#backUp(source);
      for (let pause = world.healed ? 0 : world.random.below(20); pause > 0; pause -= 1) yield;
    }
  }

  *#backUp(source: CopyMachine): Generator<void> {
    const { world } = this.#cluster;
    const { running } = source;
    const copy = running?.storage.openCopy(world.scheduler.now);
    if (copy === null) world.coverage.count("reached: a backup is refused before E");
    if (!copy) return;
    // An empty cycle lets the node set its alarm, and go on with work that has waited for the pin.
    source.cycle(() => {});
    for (const _ of this.#pull(copy)) {
      yield;
      if (source.running !== running || strikes(world, 0.02, "a backup's reader vanishes")) return;
    }
    world.coverage.count(`reached: a backup ${copy.isClosed ? "loses its pin" : "ends"}`);
    copy.close();
    source.cycle(() => {});
  }

  *#pull(copy: PulledCopy): Generator<void> {
    const { world, oracle } = this.#cluster;
    const items: KeyValue[] = [];
    let end = copy.baseIndex;
    for (let start: string | null = SCAN_START; start !== null; yield) {
      const chunk = copy.chunkAt(start, world.scheduler.now);
      if (chunk === null) return;
      items.push(...itemsOfChunk(chunk.data));
      start = chunk.next;
      end = chunk.asOf;
    }
    let map = plainMapOf(items);
    for (let index = copy.baseIndex; index < end; yield) {
      const entries = copy.entriesAfter(index, world.scheduler.now);
      if (entries === null) return;
      map = entries.filter((entry) => entry.index <= end).reduce(afterEntry, map);
      index = entries.at(-1)?.index ?? index;
    }
    oracle.shows("a backup", end, map);
    this.backedUp = end;
  }
}
