// The drive loop of a shard's member, like the `Ready` loop of etcd. It feeds inputs to Raft, performs the
// writes that Raft asks for, sends the messages, and answers waiting requests.
//
// One iteration is called a cycle. Inputs that arrive while a write is in flight are queued, and run together
// in the next cycle (group commit), Raft's messages first. Requests enter through `serving/admission.ts`,
// and the background tasks are listed in `task-list.ts`.
//
// Invariants:
// - A cycle may write several times, but it sends one round of messages and waits for the disk at most once.
// - State is written before any message that reports it. The exception is a leader's new entries, which are
//   sent first so that all disks work in parallel (thesis §10.2.1).
// - A node counts its own vote, or its own copy of an entry, only once it is durable.

import { checkedSubtract } from "../base/soft-invariant.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import type { Message } from "../raft/messages.ts";
import { mayWriteAfterSend, type Persist } from "../raft/ready.ts";
import type { Write } from "../store/raft-store.ts";
import { CycleOutput, type MessageReply } from "./cycle-output.ts";
import { onlyAppends } from "./database/buffered-store.ts";
import type { BootState } from "./database/node-tables.ts";
import type { HostWithLayer } from "./layer/layer.ts";
import { serveCoalesced } from "./serving/serve-command.ts";
import { type MemberDeps, wire } from "./wiring.ts";

/** Work that runs within a cycle, such as a request or a peer's messages. */
type Input = () => void;

/** A node that has started and takes part in its shard's Raft group. */
export class Member {
  readonly deps: MemberDeps;
  #inputs: Input[] = [];
  /** The output of the current cycle. */
  #output = new CycleOutput();
  /**
   * What the current cycle has written, if anything:
   * - `before`: state that is stored before the messages are sent.
   * - `behind`: only a leader's new entries, which are stored after the messages are sent.
   */
  #wrote: "before" | "behind" | null = null;
  /** The number of cycles whose writes the node is still waiting for. */
  #syncs = 0;
  /** Set when this node is back from a restart while awake, or from being cut off. See `#proveWritable`. */
  #mustWrite: boolean;
  /** When `#withinBacklog` last took a message without its entries. */
  #emptiedAt = Number.NEGATIVE_INFINITY;

  constructor(host: HostWithLayer, options: NodeOptions, boot: BootState) {
    const enter = (input: Input): void => {
      this.#inputs.push(input);
      this.#drain();
    };
    const enqueue = (serve: Input): void => {
      this.deps.queue.add(serve, this.deps.now());
      // Suppose that this node sleeps, and a neighbor in the isolate has taken its share of the memory. The
      // request waits for a checkpoint, which only a cycle begins.
      if (this.deps.storage.store.lacksMemory) this.#inputs.push(() => {});
      this.#drain();
    };
    this.deps = wire(host, options, boot, { enter, enqueue, write: () => this.#takeReady() });
    const { sleepState, currentTerm } = this.deps.raft.state;
    this.#mustWrite = sleepState === null && currentTerm > 0;
  }

  /** Runs cycles until nothing is queued, or a write is in flight. */
  #drain(): void {
    while (this.#syncs === 0 && (this.#inputs.length > 0 || this.#hasRequests)) this.#runCycle();
  }

  /** While the changes in memory wait for a checkpoint, new requests wait in their queue. */
  get #hasRequests(): boolean {
    return this.deps.queue.backlog.size > 0 && !this.deps.storage.store.lacksMemory;
  }

  /** `tick` is the input of an alarm. It runs last, so that it sees all that has arrived. */
  #runCycle(tick?: Input): void {
    const { raft, storage, storageLimit, waiting, counters, readers, tasks, alarm, now } = this.deps;
    const inputs = [...this.#inputs, ...(this.#hasRequests ? this.deps.queue.take() : [])];
    if (tick !== undefined) inputs.push(tick);
    this.#inputs = [];
    this.#wrote = null;
    const output = new CycleOutput();
    this.#output = output;
    const { commitIndex } = raft.state;
    try {
      // No transaction is needed: each write is atomic, and a crash between two is no worse than one after
      // both.
      this.#step(inputs);
      if (this.#mustWrite) this.#proveWritable();
    } catch (error) {
      // If a newer instance of the object has replaced this one, messages can contradict this instance's
      // stale state and trip an invariant. In that case, report the real cause.
      storage.assertCurrent();
      throw error;
    }
    // Suppose that the platform has started a newer instance of this object, which has since voted in a later
    // term. If this instance still acknowledged the old leader's heartbeat, it would help to confirm a stale
    // read. So it checks that it is current before it answers peers, confirms reads or reports commits. A
    // write makes the same check, and if the messages only carry new entries, the flush below is soon enough.
    const needsCheck = this.#wrote === null || raft.state.commitIndex > commitIndex;
    if (this.#wrote === "before") storage.flush();
    else if (needsCheck && !output.isEmpty) storage.assertCurrent();
    output.send(this.deps);
    storage.flush();
    storageLimit.review(now());
    if (this.#wrote !== null) this.#noteWrite();
    if (this.#wrote !== null || raft.awaitsOwnCopy) this.#awaitDisk();
    output.reply();
    // Callers get their answers here, even if this node no longer leads. See `requests/waiting.ts`.
    waiting.settle(output.reads);
    counters.watchLeader(raft.state);
    this.deps.host.history.afterCycle(raft, this.deps.host.now());
    this.deps.contact.afterCycle();
    readers.review();
    for (const task of tasks) task.afterCycle?.();
    alarm.arm(tick !== undefined);
  }

  /** Runs the inputs and the background tasks, and then lets Raft produce its messages. */
  #step(inputs: readonly Input[]): void {
    const { raft, storageLimit, splitter, waiting, tasks, alarm, now } = this.deps;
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
  }

  /**
   * Suppose that all writes of this node fail. Each one restarts it, but in between it could answer
   * heartbeats and ask for votes. Its leader would never count it as absent, and would keep sending it the
   * same entry. So it writes a row before it sends anything. A sleeping node does that anyway when it wakes.
   *
   * Likewise, an absent member with very slow writes would answer each probe in time, and then nothing else.
   */
  #proveWritable(): void {
    const { raft, storage, storageLimit } = this.deps;
    this.#mustWrite = false;
    // A node without room must go on, to tell its leader and to free some.
    if (this.#wrote !== null || raft.state.isRemoved || storageLimit.isExhausted) return;
    storage.write({ hardState: null, sleep: "awake", truncateFrom: null, append: [] });
    this.#wrote = "before";
  }

  #noteWrite(): void {
    const { host, sickness } = this.deps;
    sickness.wrote();
    if (host.history.mayBeUnwritable) host.sync(() => host.history.wroteDurably());
  }

  /**
   * Takes Raft's `Ready`, writes its state and queues its messages. The next input can read the new entries
   * immediately, even if they are flushed only after the messages are sent.
   */
  #takeReady(reply: MessageReply | null = null): void {
    const { raft, storage, splits, storageLimit, sickness, comparison, divergence } = this.deps;
    const { persist, afterPersist } = raft.ready();
    if (persist !== null) {
      const waits = raft.state.role.name === "leader" && onlyAppends(persist);
      if (waits) storage.append(persist);
      else storage.write(this.#withHints(persist));
      if (waits && mayWriteAfterSend(persist)) this.#wrote ??= "behind";
      else this.#wrote = "before";
      splits.written(persist);
      storageLimit.gauge.written(persist);
    }
    storage.commit(raft.state.commitIndex);
    const messages = divergence
      .sendable(afterPersist.messages)
      .map((message) => comparison.withGossip(sickness.withGossip(this.#withHostFields(message))));
    this.#output.add({ messages, reads: afterPersist.reads }, reply);
  }

  /** Adds what travels with Raft's messages, although consensus has no use for it. */
  #withHostFields(message: Message): Message {
    const { raft, storage, replica } = this.deps;
    if (message.type === "AppendEntries")
      return { ...message, slowestIndex: storage.store.lagging.announce(raft.state) };
    if (message.type !== "AppendEntriesAccepted") return message;
    const { writeRateMax } = replica.backupRate;
    return writeRateMax === undefined ? message : { ...message, writeRateMax };
  }

  /**
   * Adds the tasks' hints (see `BackgroundTask.sleep`) to the write with which a leader falls asleep. The
   * object may be evicted from memory before it wakes up.
   */
  #withHints(persist: Persist): Write {
    const { role, sleepState } = this.deps.raft.state;
    if (role.name !== "leader" || sleepState === null || persist.sleep === null) return persist;
    const hints = Object.assign({}, ...this.deps.tasks.map((task) => task.sleep?.()));
    return { ...persist, hints: JSON.stringify(hints) };
  }

  /**
   * Tells Raft when the writes so far are durable, and holds back new inputs until then. A candidate needs
   * this to count its own vote, and a leader to count its own copy. A follower needs it only to commit an
   * entry by itself (decision 32), because the output gate already delays its replies.
   */
  #awaitDisk(): void {
    const { raft, host, now } = this.deps;
    const { role } = raft.state;
    if (role.name !== "candidate" && role.name !== "leader" && !raft.awaitsOwnCopy) return;
    const position = raft.writePosition();
    this.#syncs += 1;
    host.sync(() => {
      this.#syncs = checkedSubtract(this.#syncs, 1, "the writes in flight");
      // Go ahead of the inputs that arrived during the write, so that they see what it commits. One of them
      // may also begin a new term, and Raft would then ignore this position.
      this.#inputs.unshift(() => {
        raft.durable(position, now());
        this.#takeReady();
      });
      this.#drain();
    });
  }

  /**
   * Handles a peer's messages. Entries commit either here or in `#awaitDisk`, depending on whose copy
   * completes the majority (`raft/answers.ts`).
   */
  receive(messages: readonly Message[], give: (messages: readonly Message[]) => void): void {
    const { raft, storage, readers, contact, detector, sickness, storageLimit, enter, now } = this.deps;
    const reply: MessageReply = { to: messages[0]?.from ?? null, messages: [], give };
    enter(() => {
      // Any message may depose this leader, so first propose the appends that it has queued.
      serveCoalesced(this.deps);
      this.#output.addReply(reply);
      readers.report(messages);
      raft.reportStorage(storageLimit.bytes);
      for (const sent of messages) {
        const message = detector.ignores(sent) ? null : this.#withinBacklog(sent);
        if (message === null) continue;
        if (message.type === "AppendEntriesAccepted") {
          storageLimit.heard(message.from, message.storageBytes);
          this.deps.writeThrottle.heard(message);
        }
        sickness.received(message);
        this.#mustWrite ||=
          message.type === "AppendEntries" && contact.isCutOff && !raft.hasLiveLeader(now());
        raft.step(message, now());
        // This precedes the write, which may be the last one before a sleep.
        if (message.type === "AppendEntries" && message.from === raft.state.leader && message.slowestIndex)
          storage.store.lagging.heard(message.slowestIndex, raft.state);
        this.deps.comparison.received(message);
        this.#takeReady(reply);
        contact.received(message);
        detector.received(message);
      }
    });
  }

  /**
   * Suppose that this follower's checkpoint takes minutes, while the others commit at full speed. If it were
   * elected, it would need all that it has not applied in memory. So it treats entries as lost meanwhile.
   *
   * Those messages are the leader's heartbeats too, so it takes one now and then without its entries. If it
   * answered each, the leader would send them again at once.
   */
  #withinBacklog(message: Message): Message | null {
    const { storage, options, now } = this.deps;
    if (message.type !== "AppendEntries" || message.entries.length === 0) return message;
    if (!storage.store.isBacklogged) return message;
    if (now() < this.#emptiedAt + options.heartbeatMs) return null;
    this.#emptiedAt = now();
    return { ...message, entries: [], sleep: false };
  }

  /**
   * Runs a cycle immediately, even if a write is in flight. However slow the disk is, a leader must notice
   * that it has lost its majority, and the next alarm must be set.
   */
  alarm(): void {
    const { raft, counters, storageLimit, tasks, splitter, now } = this.deps;
    counters.alarms += 1;
    this.#runCycle(() => {
      serveCoalesced(this.deps);
      raft.tick(now());
      this.#takeReady();
      storageLimit.alarm();
      for (const task of tasks) task.tick?.(false);
      splitter.review(true);
    });
  }
}
