import { archival, nameOf, nextSegment } from "../../../src/core/log/archive.ts";
import { concat } from "../../../src/core/log/bytes.ts";
import { encodeBlock } from "../../../src/core/log/entry-codec.ts";
import { allSlots, slotOfLog } from "../../../src/core/log/slot.ts";
import { type Segment, toSeq } from "../../../src/core/log/types.ts";
import { crc32c } from "../../../src/core/raft/crc32c.ts";
import type { Index } from "../../../src/core/raft/types.ts";
import { BlockCache } from "../../../src/node/archive/block-cache.ts";
import { BlocksMissing } from "../../../src/node/archive/reading.ts";
import { resultOf } from "../../../src/node/reading/queries.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { toStoredBatch } from "../../../src/node/storage/row.ts";
import type { ResultOf } from "../../../src/protocol/transport/answers.ts";
import type { Query } from "../../../src/protocol/transport/requests.ts";
import { command, lastIndex, persist } from "../../node/storage/fixture.ts";

/** Segments in memory, and the storage whose old records they have. */
export class SmallArchive {
  readonly storage: Storage;
  readonly #objects = new Map<string, Uint8Array>();
  readonly #shelf = new BlockCache({
    get: (name, offset, length, done) =>
      done(this.#objects.get(name)?.slice(offset, offset + length) ?? null),
  });

  constructor(storage: Storage) {
    this.storage = storage;
  }

  /**
   * Makes one segment of the oldest records of a log, if it has enough. By default that is one or two
   * batches.
   */
  take(name: string, now: number, segmentBytes = 10): void {
    const last = lastIndex(this.storage);
    const view = this.storage.view(last);
    const incarnation = view.incarnation(name);
    if (incarnation === null || incarnation.deleted) return;
    const subject = { incarnation, tail: view.tail(incarnation.id), view, now };
    const span = nextSegment(subject, { afterBytes: 1, afterAgeMs: null }, segmentBytes);
    if (span === null) return;
    const [from, until] = [toSeq(span.from), toSeq(span.until)];
    const limits = { recordsMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY };
    const entries = this.storage.batchEntries({ log: incarnation.id, from, until, ...limits, upTo: last });
    const pieces = entries.map((entry) => encodeBlock([entry]));
    const blocks = entries.map((entry, at) => {
      const { start, count, timestamp } = toStoredBatch(entry);
      const piece = pieces[at] as Uint8Array;
      return {
        until: toSeq(start + count),
        timestamp,
        length: piece.length,
        checksum: crc32c(piece),
      };
    });
    const bytes = view.batchAt(incarnation.id, until - 1)?.bytes ?? 0;
    const timestamp = blocks.at(-1)?.timestamp ?? 0;
    const segment: Segment = { slot: slotOfLog(incarnation), term: 1, from, until, bytes, timestamp, blocks };
    const entry = archival(incarnation.id, segment, view, now);
    if (entry === null) throw new Error("the segment does not fit");
    this.#objects.set(nameOf(incarnation.id, segment), concat(pieces));
    this.storage.write(persist({ append: [command(last + 1, entry)] }));
  }

  ask<Q extends Query>(query: Q, upTo: Index, slots = allSlots): ResultOf<Q> {
    if (query.kind === "pull") throw new Error("nothing splits here");
    for (;;) {
      const result = resultOf(query, this.storage, upTo, this.#shelf, slots);
      if (!(result instanceof BlocksMissing)) return result as ResultOf<Q>;
      this.#shelf.fetch(result.locations, {
        tenant: "",
        isWaiting: () => true,
        done: (isThere) => {
          if (!isThere) throw new Error("a segment is missing");
        },
      });
    }
  }
}
