import { decideAppend } from "../../src/log/decide-append.ts";
import type { Decision } from "../../src/log/decision.ts";
import { decodeLogEntry, encodeLogEntry } from "../../src/log/entry-codec.ts";
import type { Outcome } from "../../src/log/outcome.ts";
import { decodeRecords, encodeRecords } from "../../src/log/records.ts";
import { appendCommand, defaultLogState } from "../../src/log/state.ts";
import { type AppendEntry, type ProducerTuple, toSeq } from "../../src/log/types.ts";
import type { Incarnation, LogView, ProducerBatch, Tail } from "../../src/log/view.ts";
import type { Raft } from "../../src/raft/raft.ts";
import type { ConfirmedRead } from "../../src/raft/ready.ts";
import type { State } from "../../src/raft/state.ts";
import { type Entry, type Index, toIndex } from "../../src/raft/types.ts";
import type { AppendRequest, Reply } from "./network.ts";

interface AppendContext {
  readonly raft: Raft;
  readonly log: readonly Entry[];
  readonly waiting: Waiting;
  /** The node's time, in milliseconds. */
  readonly now: number;
}

/**
 * Serves a client's append. Like `src/node/serving/serve-command.ts`, it answers only when the outcome is
 * certain.
 */
export function serveAppend(
  { raft, log, waiting, now }: AppendContext,
  { text, producer }: AppendRequest,
  answer: (reply: Reply) => void,
): void {
  const refuse = (): void => answer({ kind: "not-leader", leader: raft.state.leader });
  if (raft.state.role.name !== "leader") {
    refuse();
    return;
  }
  const decision = decideRecord(text, producer, log, now);
  if (decision.kind === "answer") {
    // The record is there already. The node may say so only if it still leads.
    const context = raft.read(raft.state.lastIndex);
    if (context === "not-leader") refuse();
    else waiting.forRead(context, (isTrue) => (isTrue ? answer(replyOf(decision.outcome)) : refuse()));
    return;
  }
  const proposal = raft.propose(encodeLogEntry(decision.entry));
  if (typeof proposal === "string") {
    refuse();
    return;
  }
  const { index, term } = proposal;
  const reply = replyOf(decision.outcome(index, term));
  waiting.forEntry(index, () => answer(raft.isOfTerm(index, term) ? reply : { kind: "superseded" }));
}

function replyOf(outcome: Outcome): Reply {
  if (outcome.kind !== "appended") throw new Error(`the append was ${outcome.kind}`);
  return { kind: "appended", seq: outcome.start, duplicate: outcome.duplicate };
}

interface EntryWait {
  readonly index: Index;
  readonly run: () => void;
}

/** The client's requests that wait inside one node. They are lost with its memory. */
export class Waiting {
  #entries: readonly EntryWait[] = [];
  readonly #reads = new Map<number, (isConfirmed: boolean) => void>();

  /** `run` is called once the entry at `index` is committed, whichever entry that is. */
  forEntry(index: Index, run: () => void): void {
    this.#entries = [...this.#entries, { index, run }];
  }

  /** `run` learns whether a majority has confirmed that this node still leads. */
  forRead(context: number, run: (isConfirmed: boolean) => void): void {
    this.#reads.set(context, run);
  }

  /** Called after each input, with the reads that it confirmed. */
  settle({ role, commitIndex }: Readonly<State>, reads: readonly ConfirmedRead[]): void {
    for (const { context } of reads) this.#endRead(context, true);
    if (role.name !== "leader") for (const context of [...this.#reads.keys()]) this.#endRead(context, false);
    const over = this.#entries.filter(({ index }) => index <= commitIndex);
    this.#entries = this.#entries.filter(({ index }) => index > commitIndex);
    for (const { run } of over) run();
  }

  #endRead(context: number, isConfirmed: boolean): void {
    const run = this.#reads.get(context);
    this.#reads.delete(context);
    run?.(isConfirmed);
  }
}

/** The one log of this world. It exists from the beginning. */
const incarnation: Incarnation = {
  id: toIndex(0),
  name: "log",
  deleted: false,
  state: defaultLogState(toSeq(0), 0),
  index: toIndex(0),
};

/** A record as it is in the log. */
interface Batch extends ProducerBatch, AppendEntry {
  readonly text: string;
}

/** Entries never change, and the page looks at them with each frame. */
const decoded = new WeakMap<Entry, Batch>();

function batchOf(entry: Entry): Batch | null {
  if (entry.kind !== "command") return null;
  const known = decoded.get(entry);
  if (known !== undefined) return known;
  const append = decodeLogEntry(entry.data);
  if (append.kind !== "append" || append.producer === null) throw new Error("only a producer appends here");
  const { epoch, seq } = append.producer;
  const text = decodeRecords(append.records)
    .map(({ value }) => new TextDecoder().decode(value))
    .join();
  const batch = { ...append, epoch, seq, index: entry.index, term: entry.term, text };
  decoded.set(entry, batch);
  return batch;
}

/** The text of the record in an entry; null if there is none. */
export const textOf = (entry: Entry): string | null => batchOf(entry)?.text ?? null;

/**
 * Decides on the append of one record as a leader with these entries does: is it new, or in the log already?
 */
function decideRecord(
  text: string,
  producer: ProducerTuple,
  entries: readonly Entry[],
  now: number,
): Decision {
  const value = new TextEncoder().encode(text);
  const records = encodeRecords([{ format: "text", headers: [], value }]);
  const view = viewOf(entries.flatMap((entry) => batchOf(entry) ?? []));
  const subject = { incarnation, view, tail: view.tail(incarnation.id), now };
  return decideAppend(appendCommand(incarnation.name, { count: 1, records }, { producer }), subject);
}

/** What is in the log, for the leader's decision. There is one log and one producer. */
function viewOf(batches: readonly Batch[]): LogView {
  const last = batches.at(-1) ?? null;
  const tail: Tail = { seq: toSeq(batches.length), bytes: 0, timestamp: last?.timestamp ?? 0 };
  return {
    incarnation: () => incarnation,
    incarnationOf: () => incarnation,
    forksOf: () => [],
    segments: () => [],
    metadata: () => null,
    metadataChangedAt: () => 0,
    tail: () => tail,
    batchAt: (_, seq) => batches[seq] ?? null,
    lastBatch: () => last,
    batchStoredBy: (_log, _producer, time) => batches.find(({ timestamp }) => timestamp <= time) ?? null,
    batch: (_log, _producer, _epoch, seq) => batches.find((batch) => batch.seq === seq) ?? null,
  };
}
