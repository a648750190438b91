import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CodecError, pack } from "../../../src/base/packed.ts";
import {
  continuesTransaction,
  decodeLogEntry,
  encodeLogEntry,
  isMetadataEntry,
  markContinues,
} from "../../../src/log/entry-codec.ts";
import { mapSettings, type Setting, type Settings } from "../../../src/log/settings.ts";
import { type LogEntry, type LogState, toSeq } from "../../../src/log/types.ts";
import { NEWEST_FORMAT } from "../../../src/raft/format.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { madeLog } from "../../support/node/database/fixture.ts";

const natural = fc.maxSafeNat();
const seq = natural.map(toSeq);
const index = natural.map(toIndex);
const text = fc.string({ unit: "grapheme" });
const producer = fc.option(
  fc.record(
    { id: text, epoch: natural, seq: natural, fingerprint: text, nonce: natural },
    { requiredKeys: ["id", "epoch", "seq"] },
  ),
);

const bound = fc.option(natural);
const base = { start: seq, bytes: natural, timestamp: natural };
const batch = { count: natural, records: fc.uint8Array() };

const values: Record<Setting["type"], fc.Arbitrary<unknown>> = {
  boolean: fc.boolean(),
  count: natural,
  seconds: natural,
  time: natural,
  mediaType: text,
  retention: fc.record({ ageMs: bound, bytes: bound, records: bound }),
  archive: fc.record({ afterBytes: bound, afterAgeMs: bound }),
};
const settings = mapSettings<{ [Key in keyof Settings]: fc.Arbitrary<Settings[Key]> }>((setting) =>
  fc.option(values[setting.type], { nil: setting.default }),
);

const withoutSlot: fc.Arbitrary<LogState> = fc.record({
  start: seq,
  createdAt: natural,
  earliest: seq,
  trimmedBytes: natural,
  beyond: seq,
  closed: fc.boolean(),
  closedBy: producer,
  fencingToken: fc.option(text),
  writerSeq: fc.option(text),
  ...settings,
  archived: seq,
  fork: fc.option(
    fc.record({
      source: index,
      sourceName: text,
      anchor: seq,
      subOffset: natural,
      lineage: fc.array(fc.record({ log: index, until: seq })),
      slot: natural,
    }),
  ),
  restored: fc.option(fc.record({ from: text, denseFrom: fc.option(seq), trimmedTo: seq })),
  changedAt: fc.record({ incarnation: natural, fencingToken: natural, settings: natural }),
});

const fenced = fc.option(fc.record({ tail: seq, earliest: seq, closed: fc.boolean() }), { freq: 2 });

const someEpochs = fc.option(fc.array(fc.record({ id: natural, start: seq })), { freq: 2 });

const state = fc
  .tuple(withoutSlot, fc.option(fc.nat(0xffff)), fenced, fc.boolean(), someEpochs, fc.boolean())
  .map(
    ([rest, slot, fencedAt, isAutoCreated, epochs, hasPredecessor]): LogState => ({
      ...rest,
      ...(slot !== null && { slot }),
      ...(epochs && { epochs }),
      ...(fencedAt && { fencedAt }),
      ...(isAutoCreated && { isAutoCreated }),
      ...(hasPredecessor && { hasPredecessor }),
    }),
  );

const block = fc.record({ until: seq, timestamp: natural, length: natural, checksum: natural });
const segment = fc.record({
  slot: natural,
  term: natural,
  from: seq,
  until: seq,
  bytes: natural,
  timestamp: natural,
  blocks: fc.array(block),
});

const anyEntry: fc.Arbitrary<LogEntry> = fc.oneof(
  fc.record({
    kind: fc.constant("create"),
    ...base,
    name: text,
    state,
    producer,
    batch: fc.option(fc.record(batch)),
  }),
  fc.record({ kind: fc.constant("append"), ...base, log: index, producer, ...batch }),
  fc.record({ kind: fc.constant("delete"), ...base, name: text, log: index, state }),
  fc.record({
    kind: fc.constant("alter"),
    ...base,
    name: text,
    log: index,
    trims: fc.boolean(),
    state,
    producer,
    batch: fc.option(fc.record(batch)),
  }),
  fc.record({
    kind: fc.constant("metadata"),
    ...base,
    log: index,
    key: text,
    value: fc.option(fc.uint8Array()),
  }),
  fc.record({ kind: fc.constant("archive"), ...base, name: text, log: index, state, segment }),
);

describe("a log entry", () => {
  it("keeps its derived changes", () => {
    const change = fc.oneof(
      fc.record({ kind: fc.constant("put"), key: text, value: fc.uint8Array() }),
      fc.record({ kind: fc.constant("delete"), key: text }),
      fc.record({ kind: fc.constant("delete-range"), from: text, until: text }),
    );
    fc.assert(
      fc.property(anyEntry, fc.array(change, { minLength: 1 }), index, (plain, derived, replaces) => {
        const entry = { ...plain, derived, ...(plain.kind === "create" && { replaces }) };
        expect(decodeLogEntry(encodeLogEntry(entry))).toEqual(entry);
      }),
    );
  });

  it("decodes to the encoded one", () => {
    fc.assert(
      fc.property(anyEntry, (entry) => {
        expect(decodeLogEntry(encodeLogEntry(entry))).toEqual(entry);
      }),
    );
  });

  it("shows without decoding whether it is a metadata entry", () => {
    fc.assert(
      fc.property(anyEntry, (entry) => {
        expect(isMetadataEntry(encodeLogEntry(entry))).toBe(entry.kind === "metadata");
      }),
    );
  });

  it("can be marked as part of a transaction, and means the same", () => {
    fc.assert(
      fc.property(anyEntry, (entry) => {
        const plain = encodeLogEntry(entry);
        const marked = markContinues(plain);
        expect(continuesTransaction(createEntry(toIndex(1), 1, "command", plain))).toBe(false);
        expect(continuesTransaction(createEntry(toIndex(1), 1, "command", marked))).toBe(true);
        expect(continuesTransaction(createEntry(toIndex(1), 1, "configuration", marked))).toBe(false);
        expect(decodeLogEntry(marked)).toEqual(entry);
        expect(isMetadataEntry(marked)).toBe(entry.kind === "metadata");
      }),
    );
  });

  it("keeps the slot of its log, also slot 0, and gets none that it did not have", () => {
    const plain = madeLog("a", 0, 1);
    const placed = { ...plain, state: { ...plain.state, slot: 0 } };
    expect(decodeLogEntry(encodeLogEntry(placed))).toHaveProperty("state.slot", 0);
    expect(decodeLogEntry(encodeLogEntry(plain))).not.toHaveProperty("state.slot");
  });

  it("keeps its bytes when others are encoded after it", () => {
    const entry = madeLog("first", 0, 1);
    const bytes = encodeLogEntry(entry);
    encodeLogEntry({ ...entry, name: "other" });
    expect(decodeLogEntry(bytes)).toEqual(entry);
  });

  it("costs few bytes beyond its records", () => {
    const records = new Uint8Array(100);
    const entry = {
      kind: "append",
      log: toIndex(9),
      start: toSeq(7),
      bytes: 123_456,
      count: 1,
      timestamp: 1.7e12,
      producer: null,
      records,
    } as const;
    expect(encodeLogEntry(entry).length).toBeLessThan(125);
  });

  it("that was cut off is refused with a CodecError", () => {
    fc.assert(
      fc.property(anyEntry, fc.nat(), (entry, at) => {
        const bytes = encodeLogEntry(entry);
        expect(() => decodeLogEntry(bytes.subarray(0, at % bytes.length))).toThrow(CodecError);
      }),
    );
  });

  it("from any bytes is an entry or a CodecError", () => {
    const decodeAny = (bytes: Uint8Array) => {
      try {
        decodeLogEntry(bytes);
      } catch (error) {
        expect(error).toBeInstanceOf(CodecError);
      }
    };
    fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), decodeAny));
    fc.assert(
      fc.property(fc.array(fc.oneof(natural, text, fc.constant(-1))), (fields) => decodeAny(pack(fields))),
    );
  });

  it("of a later format is refused", () => {
    const bytes = encodeLogEntry(madeLog("a", 0, 1));
    bytes[1] = NEWEST_FORMAT + 1;
    expect(() => decodeLogEntry(bytes)).toThrow("is not known");
  });

  it("that creates a plain log is small", () => {
    expect(encodeLogEntry(madeLog("a", 0, 1.7e12)).length).toBeLessThan(55);
  });
});
