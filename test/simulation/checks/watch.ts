import type { LeadershipTransfer, Status } from "../../../src/protocol/transport/status.ts";
import type { NodeId, SleepState } from "../../../src/raft/types.ts";
import type { Disk } from "../world/disk.ts";
import type { World } from "../world/world.ts";
import { require } from "./finding.ts";

/** What a sleeping node does not change. */
interface Stillness {
  readonly sleep: SleepState | null;
  readonly deeds: number;
  /** What it wrote for consensus. It may still take a checkpoint. */
  readonly persisted: number;
}

/** Checks each step of a machine's node, and reports the rarer events. */
export class Watch {
  /** Called when the node has just become the leader. */
  onElected: () => void = () => {};
  /** Called when the node leads, and has just fallen asleep as the last of all. */
  onAllAsleep: () => void = () => {};
  /** Counts the messages that it sends and the alarms that it sets of its own accord. */
  deeds = 0;
  /** The timers of its present instance that have not run. */
  readonly #timers: ReadonlySet<object>;
  /** Whether it has asked for its alarm since it last slept. */
  hasAlarm = false;
  readonly #id: NodeId;
  readonly #disk: Disk;
  readonly #world: World;
  #lastTransfer: LeadershipTransfer | null = null;

  constructor(id: NodeId, disk: Disk, world: World, timers: ReadonlySet<object>) {
    this.#timers = timers;
    this.#id = id;
    this.#disk = disk;
    this.#world = world;
  }

  stillness(): Stillness {
    return { sleep: this.#disk.written.sleepState, deeds: this.deeds, persisted: this.#disk.persisted };
  }

  /** A node that sleeps through a step does nothing in it. */
  requireStill(before: Stillness): void {
    const { sleep, deeds, persisted } = this.stillness();
    if (sleep === null || sleep !== before.sleep) return;
    require(deeds === before.deeds && persisted === before.persisted, "stillness", () =>
      `node ${this.#id} sends, writes or sets its alarm in its sleep`);
  }

  /** The node's status after a step, or null if it is no member yet. */
  stepped(status: Status | null): void {
    if (status === null) return;
    const { trace, oracle } = this.#world;
    const { currentTerm, commitIndex, lastIndex, role } = status;
    trace.mix(this.#id + currentTerm * 8);
    trace.mix(commitIndex * 65_536 + lastIndex);
    this.#world.say(() => `n${this.#id} ${role} term ${currentTerm} commit ${commitIndex} last ${lastIndex}`);
    if (status.lastTransfer !== this.#lastTransfer) this.#sawTransfer(status.lastTransfer);
    this.#requireDriven(status);
    const event = oracle.stepped(this.#id, status);
    if (event === "elected") this.onElected();
    if (event === "all asleep") this.onAllAsleep();
  }

  /** A node that woke must go on by itself, even if nothing else arrives. */
  #requireDriven({ asleep, configuration: { voters } }: Status): void {
    if (asleep) this.hasAlarm = false;
    if (asleep || this.hasAlarm || this.#timers.size > 0) return;
    const { hardState, isComplete } = this.#disk.written;
    const canLead = voters.includes(this.#id) && !hardState.isRemoved && isComplete;
    require(!canLead || voters.length === 1, "driven", () =>
      `node ${this.#id} is awake without an alarm or a timer`);
  }

  #sawTransfer(lastTransfer: LeadershipTransfer | null): void {
    this.#lastTransfer = lastTransfer;
    if (lastTransfer?.cause === "writers")
      this.#world.coverage.count("reached: the leader followed the writers");
    if (lastTransfer?.cause === "sickness") this.#world.coverage.count("reached: a sick leader handed over");
  }
}
