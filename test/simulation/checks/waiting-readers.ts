import { appendCommand } from "../../../src/log/state.ts";
import type { Answer, PageStart } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { type Ground, isDefinite, outcomeOf } from "../clients/client.ts";
import type { LogHistory } from "../clients/history.ts";
import { encodeBatch, recordsIn } from "../clients/payload.ts";
import type { Machine } from "../world/machine.ts";
import { require } from "./finding.ts";

/** How long the notification may take: trips between two nodes, and writes to disk, one after the other. */
interface Bound {
  readonly trips: number;
  readonly syncs: number;
}

/** A follower that is probed has to answer first, at worst. */
const notifiedBound: Bound = { trips: 3, syncs: 4 };

/** The follower asks its leader, which may have another read round in progress. */
const askedBound: Bound = { trips: 6, syncs: 6 };

const roundsJudged = 2;

/**
 * A round is repeated if leadership moves in it, a node has no room for another reader, or a node has
 * reason to think that it is cut off. None of these lasts.
 */
const roundsMax = 20;

/** Longer than any bound, in election timeouts. */
const waitTimeouts = 10;

/** A follower may count as cut off after this many election timeouts without news (decision 73). */
const cutOffTimeouts = 2.5;

/** An answer, and when it came, in milliseconds. */
interface Heard {
  answer: Answer | null;
  at: number;
}

const hadNoRoom = ({ answer }: Heard): boolean =>
  answer?.kind === "failure" && ["too-many-readers", "too-many-requests"].includes(answer.reason);

const wasSentAway = ({ answer }: Heard): boolean =>
  answer?.kind === "failure" && answer.reason === "not-leader";

const isAsleep = ({ disk }: Machine): boolean => disk.onDisk.sleepState !== null;

/**
 * A record is appended. Each follower has a reader that waited for it before, or one that comes just after,
 * and knows that the record is there. All must get it within a bounded time, which is shorter than most
 * heartbeats.
 */
export class WaitingReaders {
  readonly #ground: Ground;
  readonly #log: LogHistory;
  readonly #until: (isDone: () => boolean) => void;

  /** The cluster has the log. `until` runs the world. */
  constructor(ground: Ground, log: LogHistory, until: (isDone: () => boolean) => void) {
    this.#ground = ground;
    this.#log = log;
    this.#until = until;
  }

  /** `settled` gives the members once they hold the same log and nothing is in progress. */
  run(settled: () => readonly Machine[]): void {
    let judged = 0;
    for (let round = 0; judged < roundsJudged; round++) {
      require(round < roundsMax, "liveness", () => "leadership moves for ever, or no reader finds room");
      if (this.#round(settled(), judged % 2 === 0)) judged += 1;
      else this.#pause();
    }
  }

  /** For as long as a leadership transfer may take: meanwhile the leader takes no append. */
  #pause(): void {
    const { scheduler, plan } = this.#ground.world;
    let isOver = false;
    scheduler.after(plan.options.electionTimeoutMs, () => {
      isOver = true;
    });
    this.#until(() => isOver);
  }

  /** False if it must be repeated. */
  #round(members: readonly Machine[], isEarly: boolean): boolean {
    const leader = members.find((machine) => machine.leads);
    const term = leader?.status?.currentTerm;
    if (leader === undefined) return false;
    const followers = members.filter((machine) => machine !== leader);
    const snapshots = this.#snapshots;
    const refusedBefore = followers.map((machine) => machine.refusedReadIndexes);
    const isAwakeAlone = followers.map((machine) => isAsleep(leader) && !isAsleep(machine));
    const heardLeaderAt = followers.map((machine) => machine.heardLeaderAt);
    const early = isEarly ? followers.map((machine) => this.#read(machine, { at: "tail" })) : [];
    const record = this.#ground.histories.newRecords(1)[0] as number;
    const append = this.#append(leader, record);
    let isSuspected = false;
    const until = (isDone: () => boolean): void =>
      this.#until(() => {
        isSuspected ||= followers.some(({ status }) => status?.role === "pre-candidate");
        return isDone();
      });
    until(() => append.answer !== null);
    const outcome = append.answer?.kind === "outcome" ? append.answer.outcome : null;
    if (outcome?.kind !== "appended") return false;
    const late = isEarly
      ? []
      : followers.map((machine) => this.#read(machine, { at: "seq", seq: outcome.start }));
    const readers = [...early, ...late];
    until(() => readers.every(({ answer }) => answer !== null));
    if (!leader.leads || leader.status?.currentTerm !== term || readers.some(hadNoRoom)) return false;
    const { network, disk, options } = this.#ground.world.plan;
    // A log that keeps only one row for its members leaves the slower follower behind at each checkpoint.
    if (options.store.catchUpMax.rows === 1 && this.#snapshots > snapshots) return false;
    const { trips, syncs } = isEarly ? notifiedBound : askedBound;
    // A ping that is shorter than a round trip can fail without a fault. The follower then ignores its leader
    // briefly (decision 31).
    const ignoredMs = isSuspected && options.pingMs < 2 * network.latencyMsMax ? 2 * options.pingMs : 0;
    const boundMs = trips * network.latencyMsMax + syncs * disk.syncMsMax + ignoredMs;
    // Suppose that a late message wakes a follower while its leader sleeps. It hears nothing until it
    // campaigns, so it may count as cut off, and send its reader to another node (decision 73).
    const isExcused = readers.map((reader, at) => {
      // A node's clock shows whole milliseconds, so it may count up to one more than has passed.
      const silentMs = Math.ceil(reader.at - (heardLeaderAt[at] as number));
      const mayBeCutOff = isAwakeAlone[at] && silentMs >= cutOffTimeouts * options.electionTimeoutMs;
      return mayBeCutOff && wasSentAway(reader);
    });
    for (const [at, reader] of readers.entries()) {
      if (isExcused[at]) continue;
      // A full leader refuses the request that tells it of the reader. The slower follower of a busy shard
      // then gets the record with the next heartbeat (decision 90).
      const isUnknown = followers[at]?.refusedReadIndexes !== refusedBefore[at];
      this.#judge(reader, record, append.at, boundMs + (isUnknown ? options.heartbeatMs : 0));
    }
    return !isExcused.includes(true);
  }

  get #snapshots(): number {
    return this.#ground.world.coverage.counts.get("reached: a snapshot was received") ?? 0;
  }

  /** Waits for the record at `from`. */
  #read(machine: Machine, from: PageStart): Heard {
    const { electionTimeoutMs } = this.#ground.world.plan.options;
    const waitMs = waitTimeouts * electionTimeoutMs;
    const limits = { until: null, recordsMax: 1, bytesMax: 10_000, waitMs };
    const query = { kind: "page", name: this.#log.name, from, ...limits } as const;
    return this.#ask(machine, { kind: "query", query, consistency: "local", minIndex: toIndex(0) });
  }

  #append(leader: Machine, record: number): Heard {
    const { histories, world } = this.#ground;
    const open = histories.invoke(this.#log, [record], null);
    const batch = { count: 1, records: encodeBatch([record], world.random) };
    const command = appendCommand(this.#log.name, batch);
    return this.#ask(leader, { kind: "command", command }, (answer) => {
      const outcome = outcomeOf(answer);
      if (outcome.kind === "appended") histories.acknowledge(this.#log, open, outcome);
      else if (outcome.kind === "failure" && isDefinite(outcome)) histories.fail(open);
    });
  }

  #ask(machine: Machine, request: Parameters<Machine["request"]>[0], hear = (_: Answer): void => {}): Heard {
    const { scheduler, plan } = this.#ground.world;
    const heard: Heard = { answer: null, at: 0 };
    const timeoutMs = 2 * waitTimeouts * plan.options.electionTimeoutMs;
    machine.request(request, timeoutMs, false, (answer) => {
      Object.assign(heard, { answer, at: scheduler.now });
      hear(answer);
    });
    return heard;
  }

  #judge({ answer, at }: Heard, record: number, acknowledgedAt: number, boundMs: number): void {
    const result = answer?.kind === "result" ? answer.result : null;
    const records = result?.kind === "page" ? recordsIn(result.batches, result.from, result.next) : [];
    const isRight = records[0] === record && at - acknowledgedAt <= boundMs;
    require(isRight, "readers that wait hear soon", () =>
      `${at - acknowledgedAt} ms after record ${record} was acknowledged, a reader got ${records}; bound ${boundMs} ms`);
  }
}
