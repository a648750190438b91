/**
 * The last phase of a run, which checks liveness.
 *
 * While faults are active, a cluster is allowed to make no progress. Once they stop, it must commit again,
 * bring every member up to date and finish its background work, each within a time limit.
 */

import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { rpcTimeoutMs } from "../../../src/node/timeouts.ts";
import type { QueryRequest, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { type Configuration, isJoint } from "../../../src/raft/configuration.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import type { Ground } from "../clients/client.ts";
import { logName } from "../clients/log-names.ts";
import type { Machine } from "../world/machine.ts";
import { CleanupCheck } from "./cleanup.ts";
import { require } from "./finding.ts";
import { holdRecords } from "./held-records.ts";
import { judge } from "./judgement.ts";
import { isQuorum } from "./quorums.ts";
import { Replay } from "./replay.ts";
import { missTombstones, straggle } from "./straggler.ts";
import { WaitingReaders } from "./waiting-readers.ts";

/** Within this many election timeouts the cluster must work again. */
const timeoutsMax = 30;

/** Longer than any log lives, and more than any clock is wrong. */
const longMs = 3_600_000;

/** How often a leader sweeps, maybe one log only. */
const sweepEveryMs = 1_000;

/** Ends the faults, waits until the cluster works again, and judges all requests and answers. */
export class FinalPhase {
  readonly #ground: Ground;
  readonly #replay: Replay;

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#replay = new Replay(ground.world.oracle.committed);
  }

  run(): void {
    const { world, network, machines } = this.#ground;
    world.healed = true;
    world.say(() => "the faults are over, but for a minority's links");
    this.#heal();
    // A change of members that is still in progress could remove the very nodes that will be left.
    if (world.plan.clients.changers > 0) this.#letRequestsEnd();
    if (world.plan.sleepsAtEnd) this.#fallAsleep();
    if (world.plan.sleepsAtEnd && world.random.chance(0.5)) this.#sleepWithoutOne();
    const quorum = this.#strandMinority();
    this.#probe("probe-of-quorum", quorum);
    world.say(() => "all faults are over");
    if (world.plan.clients.fillers > 0) this.#heal();
    network.joinAll();
    if (world.plan.clients.expirers > 0) for (const machine of machines) machine.clock.jump(longMs);
    const deadline = this.#probe("probe", machines) + this.#archivingMs();
    this.#until(deadline, "equal logs, and rest", () => this.#isSettled());
    this.#hearSoon();
    const compactsSoon = world.plan.options.store.catchUpMax.rows <= 4 && world.plan.clients.fillers === 0;
    if (compactsSoon && world.random.chance(0.2)) this.#straggle(straggle);
    if (compactsSoon && world.plan.options.forgetting.afterMs === 0) this.#straggle(missTombstones);
    if (world.plan.clients.forkers > 1 && world.plan.clients.fillers === 0) {
      const commit = (command: Command) => this.#probe(command.name, machines, command);
      holdRecords(this.#ground, commit, () => this.#letRequestsEnd());
    }
    this.#tidyUp();
    judge(this.#ground, this.#members());
  }

  #heal(): void {
    this.#ground.network.joinAll();
    for (const machine of this.#ground.machines) machine.heal();
  }

  #letRequestsEnd(): void {
    const { scheduler, plan } = this.#ground.world;
    const end = scheduler.now + plan.clients.timeoutMsMax * 2;
    while (scheduler.now < end && scheduler.step()) {
      // Each step checks itself.
    }
  }

  /**
   * Whatever the faults left behind, a cluster without requests falls asleep. Only a later event can notice
   * that an alarm was lost just before, so there are some: reads that wake no node. All members but `away`
   * must hold the whole log then.
   */
  #fallAsleep(away: Machine | null = null): void {
    const { scheduler, plan, oracle } = this.#ground.world;
    const { electionTimeoutMs, sleepAfterMs } = plan.options;
    const allowedMs =
      2 * timeoutsMax * electionTimeoutMs + 4 * sleepAfterMs + this.#catchUpMs() + this.#archivingMs();
    const isAsleep = (): boolean =>
      this.#members().every(
        (machine) => machine === away || machine.disk.onDisk.sleepState?.index === oracle.commits.last,
      );
    const ask = (): void => this.#askAll(this.#ground.machines, "local");
    this.#untilAsked(scheduler.now + allowedMs, plan.clock.alarmLostAfterMs + 1, ask, "sleep", isAsleep);
  }

  /**
   * A sleeping member is cut off, maybe the leader. The others commit and sleep. Then it must catch up,
   * although no client asks.
   */
  #sleepWithoutOne(): void {
    const { world, network, machines } = this.#ground;
    const away = world.random.pick(this.#members());
    const others = machines.filter((machine) => machine !== away);
    if (!this.#canDecide(others)) return;
    network.cutOff(away.id);
    this.#probe("probe-without-one", others);
    this.#fallAsleep(away);
    if (world.random.chance(0.5)) for (const machine of machines) machine.crash(0, Number.POSITIVE_INFINITY);
    network.joinAll();
    this.#fallAsleep();
  }

  #straggle(scenario: typeof straggle): void {
    const { random, scheduler, plan } = this.#ground.world;
    const { electionTimeoutMs } = plan.options;
    const straggler = random.pick(this.#members());
    const others = this.#members().filter((machine) => machine !== straggler);
    if (others.length < 2) return;
    const wake = (): void => this.#askAll(others, "linearizable");
    const deadline = (): number => scheduler.now + timeoutsMax * electionTimeoutMs + this.#catchUpMs();
    scenario(this.#ground, straggler, {
      commit: (command) => this.#probe(command.name, others, command),
      compactedIndex: () => Math.min(...others.map(({ storage }) => storage.store.log.compacted.index)),
      until: (isDone) =>
        this.#untilAsked(deadline(), electionTimeoutMs, wake, "snapshot, or notification of it", isDone),
    });
  }

  /**
   * Leaves some nodes half or wholly cut off, or with a disk that takes nothing more. They must not keep the
   * others, a quorum, from work. Returns the quorum.
   */
  #strandMinority(): readonly Machine[] {
    const { world, network, machines } = this.#ground;
    const { random, plan } = world;
    let quorum = [...machines];
    for (let i = 0; i < machines.length / 2; i++) {
      const stray = random.pick(quorum);
      const others = quorum.filter((machine) => machine !== stray);
      if (!this.#canDecide(others)) continue;
      quorum = others;
      if (plan.clients.fillers > 0 && random.chance(0.5)) {
        stray.faults.fill(Number.POSITIVE_INFINITY);
        continue;
      }
      // Without CheckQuorum, a leader that can't hear may hold back the nodes that hear it (thesis §6.2).
      const way = plan.options.checkQuorum ? random.pick(["both", "in", "out"] as const) : "both";
      for (const { id } of machines) {
        if (way !== "in") network.cut(stray.id, id);
        if (way !== "out") network.cut(id, stray.id);
      }
    }
    return quorum;
  }

  /**
   * By the newest configuration in each node's log, because any of them may be the one in force, and by its
   * next.
   */
  #canDecide(machines: readonly Machine[]): boolean {
    const ids = machines.map(({ id }) => id);
    const newest = this.#ground.machines.map(
      ({ disk, storage }) =>
        disk.written.configurations.at(-1)?.configuration ?? storage.load()?.identity.configuration ?? null,
    );
    return newest
      .flatMap((configuration) => (configuration === null ? [] : [configuration, promoted(configuration)]))
      .every((configuration) => isQuorum(configuration, (id) => ids.includes(id)));
  }

  /** A new entry, asked for at one of `machines` after the other, must be committed in time. */
  #probe(name: string, machines: readonly Machine[], command: Command = createCommand(name)): number {
    const { random, scheduler, plan } = this.#ground.world;
    const timeoutMs = plan.options.electionTimeoutMs;
    const deadline = scheduler.now + timeoutsMax * timeoutMs + this.#catchUpMs();
    let isCommitted = false;
    const attempt = (): void => {
      if (isCommitted) return;
      const request: Request = { kind: "commands", commands: [...this.#roomMakers(), command] };
      // Mostly a member: with many removed nodes, too few requests would reach one.
      const members = this.#members().filter((machine) => machines.includes(machine));
      const asked = random.pick(members.length > 0 && random.chance(0.8) ? members : machines);
      asked.request(request, timeoutMs, true, (answer) => {
        const last = answer.kind === "outcomes" ? answer.answers.at(-1) : undefined;
        isCommitted ||=
          last?.kind === "outcome" && (command.kind !== "create" || last.outcome.kind === "created");
      });
      scheduler.after(timeoutMs / 2, attempt);
    };
    attempt();
    this.#until(deadline, `commit of ${name}`, () => isCommitted);
    return deadline;
  }

  /**
   * Frees space, because a full storage accepts no new log, and the clients that filled it have gone. One log
   * is left, trimmed up to its committed tail. Its filler may know of fewer records, because answers get
   * lost.
   */
  #roomMakers(): readonly Command[] {
    const { plan, oracle } = this.#ground.world;
    return Array.from({ length: plan.clients.fillers }, (_, i) => {
      const name = logName("filled", i);
      if (i !== 1) return { kind: "delete", name };
      this.#replay.advance(oracle.commits.last);
      return { kind: "trim", name, before: this.#replay.tailAt(name, oracle.commits.last) ?? 0 };
    });
  }

  /** With the smallest window, each entry or chunk that a node lacks costs a round trip and two writes. */
  #catchUpMs(): number {
    const { world, machines } = this.#ground;
    const { network, disk } = world.plan;
    const ends = machines.map((machine) => machine.disk.written.log.lastIndex);
    const lag = Math.max(...ends) - Math.min(world.oracle.commits.last, ...ends);
    const chunks = machines.some((machine) => this.#needsSnapshot(machine)) ? this.#chunksOfSnapshot() : 0;
    return 2 * (lag + chunks) * (network.latencyMsMax + disk.syncMsMax);
  }

  #chunksOfSnapshot(): number {
    const { world, machines } = this.#ground;
    const sizes = machines.map(({ storage }) =>
      [...(storage.store.map?.scan("", AFTER_KEYS) ?? [])].reduce(
        (sum, [key, value]) => sum + key.length + value.length,
        0,
      ),
    );
    return Math.max(...sizes) / world.plan.options.store.chunkBytes;
  }

  /**
   * A leader stays awake while it has records to archive. Each may be a segment of its own, with some calls.
   */
  #archivingMs(): number {
    const { plan, oracle } = this.#ground.world;
    const { heartbeatMs, electionTimeoutMs } = plan.options;
    const lastCallMs = 10 * plan.archive.timeoutMs;
    return plan.archive.isThere ? oracle.commits.last * (heartbeatMs + electionTimeoutMs) + lastCallMs : 0;
  }

  /** Whether a node lacks what another one has compacted. */
  #needsSnapshot({ disk }: Machine): boolean {
    const { machines, world } = this.#ground;
    const compacted = Math.max(...machines.map(({ storage }) => storage.store.log.compacted.index));
    return disk.written.log.chains[compacted] !== world.oracle.commits.chains[compacted];
  }

  #until(deadline: number, what: string, isDone: () => boolean): void {
    const { scheduler } = this.#ground.world;
    while (!isDone()) {
      const goesOn = scheduler.step() && scheduler.now <= deadline;
      require(goesOn, "liveness", () =>
        `no ${what} within ${timeoutsMax} election timeouts: ${this.#describe()}`);
    }
  }

  /**
   * No change is in progress; every member holds the same log, on disk, and knows all of it as committed; and
   * no node counts anything as in flight.
   */
  #isSettled(): boolean {
    const { world } = this.#ground;
    const { last, chains } = world.oracle.commits;
    return this.#members().every(({ disk, status }) => {
      if (status === null || isJoint(status.configuration) || status.configuration.learners.length > 0)
        return false;
      const { log } = disk.onDisk;
      return (
        isAtRest(status) && status.commitIndex === last && log.lastIndex === last && log.last === chains[last]
      );
    });
  }

  /** The voters, as the leader has it. */
  #members(): readonly Machine[] {
    const { machines } = this.#ground;
    const leaders = machines.filter((machine) => machine.leads);
    const terms = leaders.map(({ status }) => status?.currentTerm ?? 0);
    const leader = leaders[terms.indexOf(Math.max(...terms))];
    const voters = leader?.status?.configuration.voters ?? machines.map(({ id }) => id);
    return machines.filter(({ id }) => voters.includes(id));
  }

  /**
   * First time passes: a call that a fault took is known to have failed only later, and the next heartbeat
   * repairs it. If the platform never reports the failure, the node's own time limit does.
   */
  #hearSoon(): void {
    const { world, histories } = this.#ground;
    const { scheduler, plan } = world;
    // Until all old records are archived, there is always something in progress.
    const allowedMs = timeoutsMax * plan.options.electionTimeoutMs + this.#archivingMs();
    let isCalm = false;
    const failedMs = Math.max(plan.network.timeoutMs, rpcTimeoutMs(plan.options));
    scheduler.after(failedMs + 2 * plan.options.heartbeatMs, () => {
      isCalm = true;
    });
    const until = (isDone: () => boolean): void =>
      this.#until(scheduler.now + allowedMs, "answers to readers that wait", isDone);
    until(() => isCalm);
    // Right after an election the disks are still equal, but the followers have yet to hear of their leader.
    const hasCommittedAll = ({ leads, status }: Machine) =>
      leads && status?.commitIndex === status?.lastIndex;
    const isReady = (): boolean => this.#isSettled() && this.#members().some(hasCommittedAll);
    new WaitingReaders(this.#ground, histories.log("probe"), until).run(() => {
      until(isReady);
      return this.#members();
    });
  }

  /**
   * Expired logs must be deleted, and the archive cleaned. All nodes are asked meanwhile, because a
   * sleeping node does not sweep.
   */
  #tidyUp(): void {
    const { scheduler, plan, oracle } = this.#ground.world;
    const { electionTimeoutMs } = plan.options;
    const cleanup = new CleanupCheck(oracle, this.#ground.bucket);
    const sweepMs = timeoutsMax * sweepEveryMs + this.#archivingMs();
    const allowedMs = (timeoutsMax + oracle.commits.last) * electionTimeoutMs + sweepMs;
    const ask = (): void => this.#askAll(this.#members(), "linearizable");
    const isDone = (): boolean => cleanup.holds(this.#members(), this.#ground.machines);
    this.#untilAsked(scheduler.now + allowedMs, electionTimeoutMs / 2, ask, "end of what is over", isDone);
  }

  /** Like `#until`, but sends a request at regular intervals. */
  #untilAsked(deadline: number, everyMs: number, ask: () => void, what: string, isDone: () => boolean): void {
    const { scheduler } = this.#ground.world;
    let isOver = false;
    const again = (): void => {
      if (isOver) return;
      ask();
      scheduler.after(everyMs, again);
    };
    scheduler.after(everyMs, again);
    this.#until(deadline, what, isDone);
    isOver = true;
  }

  /** A local read wakes no node. */
  #askAll(machines: readonly Machine[], consistency: QueryRequest["consistency"]): void {
    const { electionTimeoutMs } = this.#ground.world.plan.options;
    const query = { kind: "describe", name: "nothing" } as const;
    const request = { kind: "query", query, consistency, minIndex: toIndex(0) } as const;
    for (const machine of machines) machine.request(request, electionTimeoutMs, true, () => {});
  }

  #describe(): string {
    return this.#ground.machines.map(({ id, status }) => `n${id} ${describe(status)}`).join(", ");
  }
}

function isAtRest({ load }: Status): boolean {
  return Object.values(load).every((count) => count === 0);
}

function describe(status: Status | null): string {
  if (status === null) return "has no memory";
  const { role, currentTerm, commitIndex, lastIndex, load } = status;
  const inFlight = Object.values(load).join("/");
  return `${role} term ${currentTerm} commit ${commitIndex} last ${lastIndex} in flight ${inFlight}`;
}

/** The configuration that follows once the learners have caught up. */
function promoted(configuration: Configuration): Configuration {
  const { voters, learners, leaving } = configuration;
  return { ...configuration, voters: [...voters.filter((id) => !leaving.includes(id)), ...learners] };
}
