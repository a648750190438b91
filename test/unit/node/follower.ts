import { decodeRecords } from "../../../src/log/records.ts";
import { type LogId, toSeq } from "../../../src/log/types.ts";
import type { LogSubscriber } from "../../../src/node/reading/replica.ts";
import type { ReaderEnd, ReaderPosition } from "../../../src/protocol/sessions/protocol.ts";
import type { PageResult } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";

interface Got {
  readonly seq: number;
  /** The record's first byte. */
  readonly byte: number | undefined;
}

/** A live reader of a log in a test, which keeps what it got. */
export class Listener implements LogSubscriber {
  tenant = "";
  position: ReaderPosition;
  readonly got: Got[][] = [];
  ended: ReaderEnd | null = null;

  constructor(log: LogId, parts: Partial<ReaderPosition> = {}) {
    const fresh = { name: "a", next: toSeq(0), credit: 1_000_000, minIndex: toIndex(0), stalledAt: null };
    this.position = { ...fresh, log, ...parts };
  }

  get credit(): number {
    return this.position.credit;
  }

  get heldUpBy(): readonly Listener[] {
    return [this];
  }

  /** Sequence numbers, a list a page. */
  get pages(): readonly (readonly number[])[] {
    return this.got.map((page) => page.map(({ seq }) => seq));
  }

  get seqs(): readonly number[] {
    return this.pages.flat();
  }

  move(position: ReaderPosition): void {
    this.position = position;
  }

  send(page: PageResult): number {
    this.got.push(recordsIn(page));
    return page.batches.reduce((sum, { records }) => sum + records.length, 0);
  }

  end(why: ReaderEnd): void {
    this.ended = why;
  }
}

/** The records of a page; a fork has only the beginning of some batches. */
export function recordsIn({ batches, from, next }: PageResult): Got[] {
  const all = batches.flatMap(({ start, count, records }) =>
    decodeRecords(records)
      .slice(0, count)
      .map(({ value }, at) => ({ seq: start + at, byte: value[0] })),
  );
  return all.filter(({ seq }) => seq >= from && seq < next);
}
