import type { Message } from "../core/raft/messages.ts";
import { mayTrail, type Persist } from "../core/raft/ready.ts";
import { lowered } from "../core/soft-invariant.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import type { Host } from "./host.ts";
import { CycleOutput, type MessageReply } from "./outbox.ts";
import { serveCoalesced } from "./requests/serve-command.ts";
import type { Boot, Write } from "./storage/contract.ts";
import { type MemberDeps, wire } from "./wiring.ts";

/** Feeds consensus with one input. */
type Input = () => void;

/**
 * The drive loop of a node that takes part in a shard, like the `Ready` loop of etcd. It feeds consensus,
 * does the writes that consensus asks for, sends its messages, and answers waiting requests. All inputs that
 * arrive during a write form one cycle. A cycle may write several times, but it has one round of messages,
 * and waits for the disk at most once (group commit).
 *
 * Requests enter through `requests/admission.ts`. The background tasks are in `tasks/task-list.ts`.
 */
export class Member {
  readonly deps: MemberDeps;
  #inputs: Input[] = [];
  /** The output of the current cycle. */
  #outbox = new CycleOutput();
  /**
   * What the current cycle has written. `before`: something that is stored before the messages are sent.
   * `behind`: only entries, which are stored after the messages are sent. `removed`: the cycle only removed
   * rows.
   */
  #wrote: "before" | "behind" | "removed" | null = null;
  /** Writes that are not durable yet. */
  #syncs = 0;

  constructor(host: Host, options: NodeOptions, boot: Boot) {
    const enter = (input: Input): void => {
      this.#inputs.push(input);
      this.#drain();
    };
    this.deps = wire(host, options, boot, { enter, write: () => this.#takeReady() });
  }

  /**
   * Runs a cycle, unless a write is in flight. Inputs that arrive during a write wait, and then form one
   * cycle.
   */
  #drain(): void {
    if (this.#syncs === 0 && this.#inputs.length > 0) this.#runCycle();
  }

  #runCycle(isAlarm = false): void {
    const { raft, storage, storageLimit, waiting, counters, readers, tasks, alarm, now } = this.deps;
    const inputs = this.#inputs;
    this.#inputs = [];
    this.#wrote = null;
    const outbox = new CycleOutput();
    this.#outbox = outbox;
    const { commitIndex } = raft.state;
    try {
      // Each write is atomic, and a crash between two writes is no worse than a crash after both.
      this.#step(inputs);
    } catch (error) {
      // The cause may be that a newer instance has replaced this one: then messages can contradict this
      // instance's state.
      storage.assertCurrent();
      throw error;
    }
    // A newer instance of this object may have voted in a later term. Then this instance must not confirm
    // reads, answer peers, or report commits. Every write also detects a newer instance. If the messages only
    // bring entries, the write just after them detects it soon enough.
    const isNew = this.#wrote === null || raft.state.commitIndex > commitIndex;
    const isProved = this.#wrote === "before" || this.#wrote === "removed";
    if (isNew && !isProved && !outbox.isEmpty) storage.assertCurrent();
    outbox.send(this.deps);
    storage.flush();
    storageLimit.review(now());
    if (this.#wrote === "before" || this.#wrote === "behind" || raft.awaitsOwnCopy) this.#awaitDisk();
    outbox.reply();
    // Callers get their answers here, also those of a deposed leader: see `requests/waiting.ts`.
    waiting.settle(outbox.reads);
    counters.watchLeader(raft.state);
    readers.review();
    for (const task of tasks) task.afterCycle?.();
    alarm.arm(isAlarm);
  }

  /** Feeds consensus with the inputs, and lets it make its messages. */
  #step(inputs: readonly Input[]): void {
    const { raft, log, storageLimit, splitter, waiting, tasks, alarm, now } = this.deps;
    const { sleepState } = raft.state;
    if (storageLimit.isExhausted) storageLimit.review(now());
    for (const input of inputs) input();
    serveCoalesced(this.deps);
    splitter.review(false);
    if (waiting.unconfirmed > 0) {
      raft.writeForReads();
      this.#takeReady();
    }
    const maySleep = raft.maySleep(now());
    if (maySleep) for (const task of tasks) task.tick?.(true);
    for (const task of tasks) task.beforeReplication?.();
    alarm.isKeptAwake = maySleep && tasks.some((task) => task.isBusy);
    raft.replicate(now(), maySleep && !alarm.isKeptAwake);
    this.#takeReady();
    this.#compact(sleepState !== null && sleepState === raft.state.sleepState);
    // A leader sends its peers the same entries at the same time, unless one lags. So committed entries count
    // as sent.
    log.shrink(raft.state.role.name === "leader" ? raft.state.commitIndex : raft.state.lastIndex);
  }

  /**
   * Takes the output of consensus, and writes it. The next input sees the write at once, even if the write is
   * stored only after the messages are sent.
   */
  #takeReady(reply: MessageReply | null = null): void {
    const { raft, storage, log, splits, counters, compaction, storageLimit } = this.deps;
    const { persist, afterPersist } = raft.ready();
    if (persist !== null) {
      if (raft.state.role.name === "leader" && mayTrail(persist)) {
        storage.append(persist.append);
        this.#wrote ??= "behind";
      } else {
        storage.write(this.#withHints(persist));
        this.#wrote = "before";
      }
      log.written(persist);
      splits.written(persist);
      counters.wrote(persist);
      compaction.written(persist);
      storageLimit.gauge.written(persist);
    }
    this.#outbox.add(afterPersist, reply);
  }

  /**
   * Adds the hints to the write of a leader that falls asleep, because the leader may lose its memory before
   * it wakes.
   */
  #withHints(persist: Persist): Write {
    const { role, sleepState } = this.deps.raft.state;
    if (role.name !== "leader" || sleepState === null || persist.sleep === null) return persist;
    const hints = Object.assign({}, ...this.deps.tasks.map((task) => task.sleep?.()));
    return { ...persist, hints: JSON.stringify(hints) };
  }

  /**
   * A candidate's vote for itself and a leader's own copy count only when they are durable. New requests
   * gather meanwhile. A follower waits only if it commits by itself. Otherwise the output gate holds back its
   * answers.
   */
  #awaitDisk(): void {
    const { raft, host, now } = this.deps;
    const { role } = raft.state;
    if (role.name !== "candidate" && role.name !== "leader" && !raft.awaitsOwnCopy) return;
    const position = raft.writePosition();
    this.#syncs += 1;
    host.sync(() => {
      this.#syncs = lowered(this.#syncs, 1, "the writes in flight");
      this.#inputs.unshift(() => {
        raft.durable(position, now());
        this.#takeReady();
      });
      this.#drain();
    });
  }

  /**
   * Compacts the log. This comes after the messages are made, because they may need the compacted entries. A
   * follower also compacts as it falls asleep, and may remove rows while it is asleep: no other node notices
   * that.
   */
  #compact(staysAsleep: boolean): void {
    const { compaction, logs, quotas } = this.deps;
    if (!staysAsleep) compaction.advance();
    this.#takeReady();
    if (!compaction.collectGarbage()) return;
    logs.forget();
    // A cycle that only removes rows does not wait for the disk. So a pause comes before the next removal.
    this.#wrote ??= "removed";
    if (compaction.isClean) quotas.collected();
  }

  /**
   * Handles the messages of a peer. An entry is committed here, or in `#awaitDisk`, once a majority holds it
   * (`core/raft/answers.ts`).
   */
  receive(messages: readonly Message[], give: (messages: readonly Message[]) => void): void {
    const { raft, readers, detector, compaction, storageLimit, enter, now } = this.deps;
    const reply: MessageReply = { to: messages[0]?.from ?? null, messages: [], give };
    enter(() => {
      // After a message this node may not lead any more.
      serveCoalesced(this.deps);
      this.#outbox.addReply(reply);
      readers.report(messages);
      raft.reportStorage(storageLimit.bytes);
      for (const message of messages) {
        if (detector.ignores(message)) continue;
        if (message.type === "AppendEntries" && message.sleep) compaction.check(true);
        if (message.type === "AppendEntriesAccepted") storageLimit.heard(message.from, message.storageBytes);
        raft.step(message, now());
        this.#takeReady(reply);
        detector.received(message);
      }
    });
  }

  /**
   * Runs a cycle at once, even during a write: a leader must notice that it hears from no peer, and the alarm
   * must be set again.
   */
  alarm(): void {
    const { raft, counters, storageLimit, tasks, splitter, now } = this.deps;
    counters.alarms += 1;
    this.#inputs.push(() => {
      serveCoalesced(this.deps);
      raft.tick(now());
      this.#takeReady();
      storageLimit.alarm();
      for (const task of tasks) task.tick?.(false);
      splitter.review(true);
    });
    this.#runCycle(true);
  }
}
