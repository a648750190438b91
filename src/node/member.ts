import { encodeLogEntry } from "../core/log/entry-codec.ts";
import { formatOf } from "../core/log/format-of.ts";
import { SHARDS_LOG } from "../core/log/limits.ts";
import { holds } from "../core/log/slot.ts";
import type { LogEntry } from "../core/log/types.ts";
import type { Message } from "../core/raft/messages.ts";
import { Raft } from "../core/raft/raft.ts";
import { mayTrail, type Persist } from "../core/raft/ready.ts";
import type { NodeId } from "../core/raft/types.ts";
import { lowered, softInvariants } from "../core/soft-invariant.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import { costMs, RateLimiter } from "../protocol/transport/rate-limiter.ts";
import type { Answer, Request } from "../protocol/transport/requests.ts";
import type { LoadStatus, MemberMeasures } from "../protocol/transport/status.ts";
import { Clock } from "../protocol/transport/time.ts";
import { Archiver } from "./archive/archiver.ts";
import { BlockCache } from "./archive/block-cache.ts";
import { Reclaimer } from "./archive/reclaimer.ts";
import { BriefWake } from "./brief-wake.ts";
import { FailureDetector } from "./failure-detector.ts";
import type { Host, NodeParts } from "./host.ts";
import { NodeCounters } from "./measures.ts";
import { type MessageReply, Outbox } from "./outbox.ts";
import { RecentEntries, RecentLogs } from "./reading/recent.ts";
import { Replica } from "./reading/replica.ts";
import { awaitTurn, type MemberParts, type MemberRequest } from "./requests/context.ts";
import { Load, requestCostMs } from "./requests/load.ts";
import { Quotas } from "./requests/quotas.ts";
import { RecentRequests } from "./requests/recent-requests.ts";
import { openRequest, replyTo } from "./requests/serve.ts";
import { serveCoalesced } from "./requests/serve-command.ts";
import { withConsistency } from "./requests/serve-query.ts";
import { type PendingRequest, Readers, Waiting } from "./requests/waiting.ts";
import { Growth } from "./splits/growth.ts";
import { Splits } from "./splits/splits.ts";
import { Splitter } from "./splits/splitter.ts";
import type { Boot, Write } from "./storage/contract.ts";
import { WriteBehind } from "./storage/write-behind.ts";
import { Compaction } from "./tasks/compaction.ts";
import type { Hints } from "./tasks/hints.ts";
import { Notifier } from "./tasks/notifier.ts";
import { Placement, rankIn } from "./tasks/placement.ts";
import { Replacer } from "./tasks/replacer.ts";
import { Scrubber } from "./tasks/scrubber.ts";
import { StorageLimit } from "./tasks/storage-limit.ts";
import { Sweeper } from "./tasks/sweeper.ts";

/** The pause between two removals of obsolete rows if nothing else happens, as a share of the heartbeat interval. */
const removalPause = 1 / 50;

/** How many tenants a node reports. Each one adds series to the metrics. */
const tenantsMax = 20;

/** Feeds consensus with one input. */
type Input = () => void;

/**
 * The drive loop of a node that takes part in a shard. It feeds consensus, does the writes that consensus asks for, then
 * sends its messages and answers waiting requests. All inputs that arrive during a write form one cycle, which has one
 * transaction and one round of messages.
 */
export class Member {
  readonly raft: Raft;
  readonly placement: Placement;
  readonly replica: Replica;
  readonly counters: NodeCounters;
  readonly readers: Readers;
  readonly splits: Splits;
  readonly splitter: Splitter;
  readonly growth: Growth;
  readonly #host: Host;
  readonly #storage: WriteBehind;
  readonly #clock: Clock;
  readonly #load: Load;
  readonly #waiting: Waiting;
  readonly #parts: MemberParts;
  readonly #log: RecentEntries;
  readonly #logs: RecentLogs;
  readonly #storageLimit: StorageLimit;
  readonly #compaction: Compaction;
  readonly #sweeper: Sweeper;
  /** The workers on the archive. Empty if there is no archive. */
  readonly #archiving: readonly [Archiver, Reclaimer] | readonly [];
  readonly #scrubber: Scrubber;
  readonly #replacer: Replacer;
  readonly #notifier: Notifier;
  readonly #briefWake: BriefWake;
  #inputs: Input[] = [];
  /** The output of the current cycle. */
  #outbox = new Outbox();
  /**
   * What the current cycle has written. `before`: something that is stored before the messages are sent. `behind`: only entries,
   * which are stored after the messages are sent. `removed`: the cycle only removed rows.
   */
  #wrote: "before" | "behind" | "removed" | null = null;
  /** Writes that are not durable yet. */
  #syncs = 0;
  /** Whether a timer waits for the next removal of obsolete rows. */
  #isRemoving = false;
  /** Whether only the node's own work kept its shard awake in the last cycle. */
  #isKeptAwake = false;

  constructor(host: Host, options: NodeOptions, boot: Boot) {
    this.#host = host;
    const storage = new WriteBehind(host.storage);
    this.#storage = storage;
    this.#load = new Load(options);
    this.#clock = new Clock(() => host.now());
    const { hardState, sleepState, lastIndex, lastTerm, snapshot } = boot;
    const { id, region, configuration, configurationIndex } = boot.identity;
    const ranked = { ...options, ...rankIn(options.leaderRegions, region) };
    const random = (): number => host.random();
    this.#log = new RecentEntries(storage);
    const base = { configuration, index: configurationIndex };
    const stored = { hardState, sleepState, lastIndex, lastTerm, snapshot };
    const { trace } = host;
    const init = { id, options: ranked, base, log: this.#log, random, trace, ...stored };
    this.raft = new Raft(init, this.#clock.now());
    const { raft } = this;
    this.splits = new Splits(boot.identity, raft, storage);
    const node: NodeParts = {
      host,
      raft,
      storage,
      splits: this.splits,
      enter: (input) => this.#enter(input),
      now: () => this.now(),
    };
    this.placement = new Placement(raft, options, this.now());
    this.#scrubber = new Scrubber(node, options.heartbeatMs);
    const write = (): void => this.#take(null);
    this.#replacer = new Replacer({ ...node, identity: boot.identity, write });
    const limiter = this.#openLimiter(options);
    this.replica = new Replica(node, new BlockCache(host.archive, limiter), limiter);
    const hints: Hints = JSON.parse(boot.hints ?? "{}");
    this.#storageLimit = new StorageLimit(raft, storage, host.ballast, options.storageBytesMax, hints);
    this.#compaction = new Compaction(node, options);
    const propose = (entry: LogEntry): boolean => this.#proposeStep(entry);
    this.splitter = new Splitter({ ...node, identity: boot.identity, propose }, options);
    this.growth = new Growth(node, options.split, this.#storageLimit, hints);
    this.#sweeper = new Sweeper(node, hints);
    this.#archiving = this.#openArchive(node, options, hints);
    this.#notifier = new Notifier(node, hints);
    this.#briefWake = new BriefWake(raft, host, options.heartbeatMs, () => this.armAlarm());
    this.counters = new NodeCounters(() => host.now());
    // A node that starts asleep knows its leader already.
    this.counters.watchLeader(raft.state);
    this.#waiting = new Waiting(node);
    this.#logs = new RecentLogs(raft.state, storage);
    this.#parts = {
      ...node,
      replica: this.replica,
      limiter,
      placement: this.placement,
      counters: this.counters,
      waiting: this.#waiting,
      storageLimit: this.#storageLimit,
      notifier: this.#notifier,
      splitter: this.splitter,
      growth: this.growth,
      logs: this.#logs,
      quotas: new Quotas(node, this.#logs, limiter, hints),
      detector: new FailureDetector({ ...node, counters: this.counters, write }, options.pingMs),
      recent: new RecentRequests(),
      writesForReads: options.writesForReads,
      coalescing: [],
      write,
    };
    this.readers = new Readers({ ...this.#parts, load: this.#load }, options.electionTimeoutMs);
  }

  /** Milliseconds on the clock of `raft`. */
  now(): number {
    return this.#clock.now();
  }

  /** The work in progress. */
  get load(): LoadStatus {
    const { requests, bytes } = this.#load;
    const { role } = this.raft.state;
    const readers = Math.max(this.#load.readers.total, this.#waiting.unconfirmed);
    const uncommittedBytes = role.name === "leader" ? role.proposals.bytes : 0;
    return { requests: requests.total, readers, queuedBytes: bytes.total, uncommittedBytes };
  }

  /** What the node has counted since it started. */
  get measures(): MemberMeasures {
    const { state } = this.raft;
    return {
      ...this.counters.measures(state),
      tenants: this.#parts.limiter
        .busiest(tenantsMax)
        .map((one) => ({ ...one, ...this.#load.of(one.tenant) })),
      storageObsoleteBytes: this.#storage.obsoleteBytes(state.commitIndex),
      storageLimitBytes: this.#storageLimit.highWaterMark,
      storageIsFull: this.#storageLimit.isFull,
      storageIsExhausted: this.#storageLimit.isExhausted,
      brokenInvariants: softInvariants.broken,
    };
  }

  receive(messages: readonly Message[], give: (messages: readonly Message[]) => void): void {
    const reply: MessageReply = { to: messages[0]?.from ?? null, messages: [], give };
    this.#enter(() => {
      // After a message this node may not lead any more.
      serveCoalesced(this.#parts);
      this.#outbox.addReply(reply);
      this.readers.report(messages);
      this.raft.reportStorage(this.#storageLimit.bytes);
      for (const message of messages) {
        if (this.#parts.detector.ignores(message)) continue;
        if (message.type === "AppendEntries" && message.sleep)
          this.#compaction.look(this.now(), true, this.#storageLimit.isShort);
        if (message.type === "AppendEntriesAccepted")
          this.#storageLimit.heard(message.from, message.storageBytes);
        this.raft.step(message, this.now());
        this.#take(reply);
        this.#parts.detector.received(message);
      }
    });
  }

  unreachable(peer: NodeId): void {
    this.counters.lost(peer);
    this.#enter(() => this.raft.unreachable(peer));
  }

  /** Serves a request. Returns a function that cancels the request, for when its caller is gone. */
  request(
    asked: MemberRequest,
    timeoutMs: number,
    mayForward: boolean,
    give: (answer: Answer) => void,
  ): () => void {
    const request = withConsistency(asked, this.raft.state);
    const reply = replyTo(this.#parts, request, give);
    const measured = this.counters.arrived(request, reply);
    // A removed node learns of no more commits, so it can't serve reads.
    const { isOut } = this.replica;
    const refusal = isOut ? "not-leader" : this.#load.refusal(request, this.#waiting.unconfirmed);
    if (refusal !== null) {
      // If nothing else arrives, only this call can notice that the alarm was lost.
      this.armAlarm();
      measured.answer({ kind: "failure", reason: refusal, leader: this.raft.state.leader });
      return () => {};
    }
    const admitted = this.#load.admit(request);
    const { serve, pending } = openRequest(this.#parts, request, timeoutMs, mayForward, (given) => {
      admitted.answered();
      measured.answer(given);
    });
    this.#enterInTurn(request, pending, (waitedMs) => {
      if (request.asker) this.#waiting.forFollower({ follower: request.asker.id, pending, give: reply });
      measured.isForwarded = request.kind !== "query" && this.raft.state.role.name !== "leader";
      admitted.served();
      const { length } = this.#parts.coalescing;
      serve(waitedMs);
      // If the append waits for others, nothing is written yet. So the append and the end of a sleep cost one row together.
      if (this.#parts.coalescing.length <= length) this.#take(null);
    });
    return () => pending.answer(pending.ifLate());
  }

  /** A request waits for its tenant's turn. A query that this node does not forward waits later, when it reads. */
  #enterInTurn(request: Request, pending: PendingRequest, input: (waitedMs: number) => void): void {
    const { limiter } = this.#parts;
    const { tenant = "" } = request;
    const leads = this.raft.state.role.name === "leader";
    const enter = (waitedMs: number): void => {
      if (!pending.isAnswered) limiter.charge(tenant, leads ? requestCostMs(request) : costMs.request);
      this.#enter(() => input(waitedMs));
    };
    const isOwnQuery = request.kind === "query" && (leads || request.consistency === "local");
    // A node that lets a question for the leader wait would seem to hang.
    if (isOwnQuery || request.kind === "leader") this.#enter(() => input(0));
    else if (!limiter.mustWait(tenant)) enter(0);
    else {
      const since = this.now();
      awaitTurn(this.#parts, tenant, pending, () => enter(this.now() - since));
    }
  }

  /**
   * Runs a cycle at once, even during a write: a leader must notice that it hears from no peer, and the alarm must be set
   * again.
   */
  alarm(): void {
    this.counters.alarms += 1;
    this.#inputs.push(() => {
      serveCoalesced(this.#parts);
      this.raft.tick(this.now());
      this.#take(null);
      this.#storageLimit.alarm();
      this.#runTasks(false);
      this.splitter.review(true);
    });
    this.#runCycle();
  }

  #openLimiter({ tenantQuota: quota }: NodeOptions): RateLimiter {
    return new RateLimiter({
      quota,
      now: () => this.#host.now(),
      after: (ms, run) => this.#host.after(ms, run),
      seesAll: () => this.raft.state.role.name === "leader",
    });
  }

  #openArchive(node: NodeParts, { archive }: NodeOptions, hints: Hints): [Archiver, Reclaimer] | [] {
    const { archive: store } = this.#host;
    if (store === null) return [];
    const propose = (entry: LogEntry): boolean => this.#proposeOwn(entry);
    const parts = { ...node, store, propose };
    return [new Archiver(parts, archive, hints), new Reclaimer(parts, archive, hints)];
  }

  /** Runs the background tasks: at each alarm, and at a leader once more before its shard sleeps. */
  #runTasks(isLast: boolean): void {
    this.placement.review(this.now(), this.#host.now());
    this.#replacer.review();
    this.#sweeper.review(this.now(), this.#host.now(), (entry) => this.#proposeOwn(entry));
    for (const worker of this.#archiving) worker.review();
    if (this.growth.review() && typeof this.splitter.plan() === "string") this.growth.refused();
    this.#compaction.look(this.now(), isLast, this.#storageLimit.isShort);
    if (!this.#compaction.lacksEntry) return;
    this.raft.appendNoop();
    this.#take(null);
  }

  /** Proposes an entry of a background task, unless a split has moved its log. No request waits for it. */
  #proposeOwn(entry: LogEntry): boolean {
    const isMoved = "state" in entry && !holds(this.splits.slotsAt(this.raft.state.lastIndex), entry);
    return isMoved || this.#propose(entry);
  }

  /** Proposes an entry of the splitter: a step, or the deletion of a log that has moved. */
  #proposeStep(entry: LogEntry): boolean {
    if (entry.kind === "metadata") this.#parts.quotas.proposed(SHARDS_LOG, entry);
    return this.#propose(entry);
  }

  #propose(entry: LogEntry): boolean {
    const isTaken = typeof this.raft.propose(encodeLogEntry(entry), formatOf(entry)) !== "string";
    if (isTaken && "name" in entry) this.#parts.quotas.proposed(entry.name, entry);
    this.#take(null);
    this.#logs.forget();
    return isTaken;
  }

  /** Makes sure that the alarm fires when consensus or a background task next needs it. */
  armAlarm(): void {
    const { reviewAt } = this.#notifier;
    if (reviewAt !== null) this.#host.wakeAt(reviewAt);
    if (this.#briefWake.review()) return;
    const { role, options } = this.raft.state;
    // A leader without peers is due when it may sleep. While its work keeps it awake, that time stays in the past.
    const isOverdue = this.#isKeptAwake && role.name === "leader" && role.peers.size === 0;
    const dueAt = isOverdue ? this.now() + options.heartbeatMs : this.raft.wakeAt();
    for (const at of [dueAt, this.#sweeper.reviewAt])
      if (at !== null) this.#host.wakeAt(this.#clock.toWall(at));
  }

  #enter(input: Input): void {
    this.#inputs.push(input);
    this.#drain();
  }

  /** Runs a cycle, unless a write is in flight. Inputs that arrive during a write wait, and then form one cycle. */
  #drain(): void {
    if (this.#syncs === 0 && this.#inputs.length > 0) this.#runCycle();
  }

  /** Runs all waiting inputs as one cycle. */
  #runCycle(): void {
    const inputs = this.#inputs;
    this.#inputs = [];
    this.#wrote = null;
    const outbox = new Outbox();
    this.#outbox = outbox;
    const { commitIndex } = this.raft.state;
    try {
      // Each write is atomic, and a crash between two writes is no worse than a crash after both.
      this.#run(inputs);
    } catch (error) {
      // The cause may be that a newer instance has replaced this one: then messages can contradict this instance's state.
      this.#storage.assertCurrent();
      throw error;
    }
    // A newer instance of this object may have voted in a later term. Then this instance must not confirm reads, answer peers, or
    // report commits. Every write also detects a newer instance. If the messages only bring entries, the write just after them
    // detects it soon enough.
    const isNew = this.#wrote === null || this.raft.state.commitIndex > commitIndex;
    const isProved = this.#wrote === "before" || this.#wrote === "removed";
    if (isNew && !isProved && !outbox.isEmpty) this.#storage.assertCurrent();
    outbox.send((to, messages) => this.#send(to, messages));
    this.#storage.flush();
    this.#storageLimit.review(this.now());
    if (this.#wrote === "before" || this.#wrote === "behind" || this.raft.awaitsOwnCopy) this.#awaitDisk();
    outbox.reply();
    this.#waiting.settle(outbox.reads);
    this.counters.watchLeader(this.raft.state);
    this.readers.review();
    this.#scrubber.review();
    this.armAlarm();
  }

  #run(inputs: readonly Input[]): void {
    const { sleepState } = this.raft.state;
    if (this.#storageLimit.isExhausted) this.#storageLimit.review(this.now());
    for (const input of inputs) input();
    serveCoalesced(this.#parts);
    this.splitter.review(false);
    if (this.#waiting.unconfirmed > 0) {
      this.raft.writeForReads();
      this.#take(null);
    }
    const maySleep = this.raft.maySleep(this.now());
    if (maySleep) this.#runTasks(true);
    this.#notifier.review();
    // If this node dies while it notifies the dispatcher, the other nodes must be awake to do that instead.
    this.#isKeptAwake = maySleep && (this.#notifier.isBusy || this.#isAtWork() || !this.#compaction.isDone);
    this.raft.replicate(this.now(), maySleep && !this.#isKeptAwake);
    this.#take(null);
    this.#compact(sleepState !== null && sleepState === this.raft.state.sleepState);
    // A leader sends its peers the same entries at the same time, unless one lags. So committed entries count as sent.
    const { role, commitIndex, lastIndex } = this.raft.state;
    this.#log.shrink(role.name === "leader" ? commitIndex : lastIndex);
  }

  #isAtWork(): boolean {
    return this.splitter.isBusy || this.growth.isBusy || this.#archiving.some((worker) => worker.isBusy);
  }

  /**
   * Compacts the log. This comes after the messages are made, because they may need the compacted entries. A follower also
   * compacts as it falls asleep, and may remove rows while it is asleep: no other node notices that.
   */
  #compact(staysAsleep: boolean): void {
    if (!staysAsleep) this.#compaction.advance();
    this.#take(null);
    if (!this.#compaction.collectGarbage()) return;
    this.#storageLimit.gauge.removed();
    this.#logs.forget();
    // A cycle that only removes rows does not wait for the disk. So a pause comes before the next removal.
    this.#wrote ??= "removed";
    if (this.#compaction.isClean) this.#parts.quotas.collected();
    else this.#removeMoreSoon();
  }

  /** Frees space even if nothing else happens. If the timer is lost, the next event continues the removal. */
  #removeMoreSoon(): void {
    if (this.#isRemoving) return;
    this.#isRemoving = true;
    this.#host.after(this.raft.state.options.heartbeatMs * removalPause, () => {
      this.#isRemoving = false;
      this.#enter(() => {});
    });
  }

  /**
   * Takes the output of consensus, and writes it. The next input sees the write at once, even if the write is stored only after
   * the messages are sent.
   */
  #take(reply: MessageReply | null): void {
    const { persist, afterPersist } = this.raft.ready();
    if (persist !== null) {
      if (this.raft.state.role.name === "leader" && mayTrail(persist)) {
        this.#storage.append(persist.append);
        this.#wrote ??= "behind";
      } else {
        this.#storage.write(this.#withHints(persist));
        this.#wrote = "before";
      }
      this.#log.written(persist);
      this.splits.written(persist);
      this.counters.wrote(persist);
      this.#compaction.written(persist);
      this.#storageLimit.gauge.written(persist);
    }
    this.#outbox.add(afterPersist, reply);
  }

  /** Adds the hints to the write of a leader that falls asleep, because the leader may lose its memory before it wakes. */
  #withHints(persist: Persist): Write {
    const { role, sleepState } = this.raft.state;
    if (role.name !== "leader" || sleepState === null || persist.sleep === null) return persist;
    const parts = [
      this.#sweeper,
      ...this.#archiving,
      this.#storageLimit,
      this.#parts.quotas,
      this.#notifier,
      this.growth,
    ];
    return { ...persist, hints: JSON.stringify(Object.assign({}, ...parts.map((part) => part.sleep()))) };
  }

  /**
   * A candidate's vote for itself and a leader's own copy count only when they are durable. New requests gather meanwhile. A
   * follower waits only if it commits by itself. Otherwise the output gate holds back its answers.
   */
  #awaitDisk(): void {
    const { role } = this.raft.state;
    if (role.name !== "candidate" && role.name !== "leader" && !this.raft.awaitsOwnCopy) return;
    const position = this.raft.writePosition();
    this.#syncs += 1;
    this.#host.sync(() => {
      this.#syncs = lowered(this.#syncs, 1, "the writes in flight");
      this.#inputs.unshift(() => {
        this.raft.durable(position, this.now());
        this.#take(null);
      });
      this.#drain();
    });
  }

  #send(to: NodeId, messages: readonly Message[]): void {
    this.counters.sent(messages);
    this.#host.send(to, messages);
  }
}
