/** Those who use the shard: writers, an operator, vacuums and backups. They go on when the faults end. */

import { copyStart, decodeChanges, isCopyStart } from "../../../src/backup/changes.ts";
import { backupPart } from "../../../src/node/backup.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import type { NodeId } from "../../../src/raft/types.ts";
import { startQuietPeriods, strikes } from "../world/world.ts";
import type { SnapshotCluster } from "./cluster.ts";
import { afterChanges, drawTransaction, machine, plainMapOf } from "./commands.ts";
import type { SnapshotMachine } from "./machine.ts";
import { TIMEOUT_MS } from "./plan.ts";

export class SnapshotWorkload {
  /** The index of the last backup that ended. */
  backedUp = 0;
  wantsBackup = false;
  readonly #cluster: SnapshotCluster;

  constructor(cluster: SnapshotCluster) {
    this.#cluster = cluster;
    const { world } = cluster;
    const backups = this.#backUpForEver();
    this.#every(world.plan.writeEveryMs, () => this.#write());
    this.#every(world.plan.vacuumEveryMs, () => this.#vacuum());
    this.#every(TIMEOUT_MS / 2, () => backups.next());
    this.#every(3 * TIMEOUT_MS, () => this.#atLeaders((raft) => this.#replaceLost(raft)));
    world.repeat(world.plan.changeEveryMs, () => this.#atLeaders((raft) => this.#changeAtRandom(raft)));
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

  #vacuum(): void {
    const { world, members, leaders } = this.#cluster;
    if (this.#isQuiet) return;
    world.random.pick([...members, ...leaders, ...leaders]).cycle(({ storage }) => storage.requestVacuum());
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

  /** Each step is one call to a node. */
  *#backUpForEver(): Generator<void> {
    const { world } = this.#cluster;
    for (; ; yield) {
      if (this.#isQuiet || !(world.plan.hasBackups || this.wantsBackup)) continue;
      yield* this.#backUp();
      for (let pause = world.healed ? 0 : world.random.below(20); pause > 0; pause -= 1) yield;
    }
  }

  /** During the faults, it often goes on at another member. Afterwards it reads faster than writers write. */
  *#backUp(): Generator<void> {
    const { world, oracle } = this.#cluster;
    let [from, map] = [copyStart, plainMapOf([])];
    let source: SnapshotMachine | undefined;
    for (; !strikes(world, 0.02, "a backup's reader vanishes"); yield) {
      // Without CheckQuorum, a node that was removed may go on believing that it leads.
      if (world.healed) source = this.#cluster.leaders.find((one) => this.#cluster.members.includes(one));
      else if (!source || world.random.chance(0.3)) source = world.random.pick(this.#cluster.members);
      if (!source?.running) continue;
      const { storage } = source.running;
      const { appliedIndex } = storage;
      const bytesMax = world.healed ? 1_000 : world.random.pick([200, 2_000]);
      const part = backupPart(storage, { from, bytesMax }, world.scheduler.now, machine.apply);
      if (part === null) {
        world.coverage.count("reached: a backup is refused before the consistent index");
        continue;
      }
      // An empty cycle lets the node set its alarm for the pin.
      source.cycle(() => {});
      const { changes } = part;
      if (isCopyStart(changes.from) && !isCopyStart(from))
        world.coverage.count("reached: a backup loses its pin");
      [from, map] = [changes.to, afterChanges(map, decodeChanges(changes.data))];
      if (from.key !== null || from.index < appliedIndex) continue;
      oracle.shows("a backup", from.index, map);
      world.coverage.count("reached: a backup ends");
      this.backedUp = from.index;
      return;
    }
  }
}
