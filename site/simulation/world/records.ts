import { appendCommand } from "../../../src/log/commands.ts";
import { decideAppend } from "../../../src/log/decide-append.ts";
import type { Decision } from "../../../src/log/decision.ts";
import { decodeLogEntry } from "../../../src/log/entry-codec.ts";
import { decodeRecords, encodeRecords } from "../../../src/log/records.ts";
import { plainState } from "../../../src/log/state.ts";
import { type AppendEntry, type ProducerTuple, toSeq } from "../../../src/log/types.ts";
import type { Life, LogView, ProducerBatch, Tail } from "../../../src/log/view.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";

/** The one log of this world. It was always there. */
const life: Life = {
  id: toIndex(0),
  name: "log",
  deleted: false,
  state: plainState(toSeq(0), 0),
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

/** Decides on the append of one record as a leader with these entries does: is it new, or in the log already? */
export function decideRecord(
  text: string,
  producer: ProducerTuple,
  entries: readonly Entry[],
  now: number,
): Decision {
  const value = new TextEncoder().encode(text);
  const records = encodeRecords([{ format: "text", headers: [], value }]);
  const view = viewOf(entries.flatMap((entry) => batchOf(entry) ?? []));
  const subject = { life, view, tail: view.tail(life.id), now };
  return decideAppend(appendCommand(life.name, { count: 1, records }, { producer }), subject);
}

/** What is in the log, for the leader's decision. There is one log and one producer. */
function viewOf(batches: readonly Batch[]): LogView {
  const last = batches.at(-1) ?? null;
  const tail: Tail = { seq: toSeq(batches.length), bytes: 0, timestamp: last?.timestamp ?? 0 };
  return {
    life: () => life,
    lifeOf: () => life,
    forksOf: () => [],
    volumes: () => [],
    document: () => null,
    documentChangedAt: () => 0,
    tail: () => tail,
    batchAt: (_, seq) => batches[seq] ?? null,
    lastBatch: () => last,
    batch: (_log, _producer, _epoch, seq) => batches.find((batch) => batch.seq === seq) ?? null,
  };
}
