import { concat } from "../../../src/base/bytes.ts";
import { archiveEntryFor, nextSegment, segmentObjectName } from "../../../src/log/archive.ts";
import { encodeBlock } from "../../../src/log/entry-codec.ts";
import { allSlots, slotOfLog } from "../../../src/log/slot.ts";
import { applyEntry } from "../../../src/log/state-machine/apply.ts";
import { withDerivedChanges } from "../../../src/log/state-machine/derived.ts";
import { type LogEntry, type Segment, toSeq } from "../../../src/log/types.ts";
import { BlockCache } from "../../../src/node/archive/block-cache.ts";
import { BlocksMissing } from "../../../src/node/archive/reading.ts";
import { readPart } from "../../../src/node/backup.ts";
import { tryEvaluateQuery } from "../../../src/node/reading/queries.ts";
import type { ResultOf } from "../../../src/protocol/transport/answers.ts";
import type { BackupPart, PartRange } from "../../../src/protocol/transport/backup.ts";
import type { Query } from "../../../src/protocol/transport/requests.ts";
import { crc32c } from "../../../src/raft/crc32c.ts";
import { type Entry, toIndex } from "../../../src/raft/types.ts";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import { Machine } from "../log/state-machine/machine.ts";
import { command } from "../node/database/fixture.ts";

/** A state machine with its log, and with segments in memory. */
export class SmallShard extends Machine {
  #log: Entry[] = [];
  readonly #objects = new Map<string, Uint8Array>();
  readonly #shelf = new BlockCache({
    get: (name, offset, length, done) =>
      done(this.#objects.get(name)?.slice(offset, offset + length) ?? null),
  });

  override propose(entry: LogEntry): void {
    const index = toIndex(this.lastIndex + 1);
    this.#log.push(command(index, withDerivedChanges(entry, { index, term: 1 }, this.map)));
    super.propose(entry);
  }

  /** Drops the log, whatever a backup still needs. */
  compact(): void {
    this.#log = [];
  }

  /**
   * Makes one segment of the oldest records of a log, if it has enough. By default that is one or two
   * batches.
   */
  take(name: string, now: number, segmentBytes = 10): void {
    const { view } = this;
    const incarnation = view.incarnation(name);
    if (incarnation === null || incarnation.deleted) return;
    const subject = { incarnation, tail: view.tail(incarnation.id), view, now };
    const span = nextSegment(subject, { afterBytes: 1, afterAgeMs: null }, segmentBytes);
    if (span === null) return;
    const [from, until] = [toSeq(span.from), toSeq(span.until)];
    const limits = { recordsMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY };
    const batches = view.batches({ log: incarnation.id, from, until, ...limits });
    const pieces = batches.map((batch) => encodeBlock([batch]));
    const blocks = batches.map(({ start, count, timestamp }, at) => {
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
    const entry = archiveEntryFor(incarnation.id, segment, view, now);
    if (entry === null) throw new Error("the segment does not fit");
    this.#objects.set(segmentObjectName(incarnation.id, segment), concat(pieces));
    this.propose(entry);
  }

  #part(range: PartRange): BackupPart {
    const { lastIndex } = this;
    return readPart(range, {
      compactedIndex: toIndex(lastIndex - this.#log.length),
      mapIndex: lastIndex,
      lastIndex,
      entries: (from, to) => this.#log.filter(({ index }) => from <= index && index <= to),
      scan: (start) => this.map.scan(start, AFTER_KEYS),
      apply: applyEntry,
    });
  }

  ask<Q extends Query>(query: Q, slots = allSlots): ResultOf<Q> {
    if (query.kind === "pull" || query.kind === "changed-logs") throw new Error("only backups ask here");
    if (query.kind === "backup")
      return { kind: "backup", ...this.#part(query), slots, storedBytes: 0 } as ResultOf<Q>;
    for (;;) {
      const result = tryEvaluateQuery(query, this.view, this.#shelf, slots);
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
