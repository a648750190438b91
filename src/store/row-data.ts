/**
 * What a row of the write-ahead log holds: `[entries, state, stubs]`.
 *
 * A large entry is divided. Its payload goes into a blob, as the end of the value that the entry will put
 * into the map. The rest stays in the row, with a *stub* that says how to put them together again.
 *
 * ```text
 * the entry's data   │ head │ payload │ rest │
 * in the row         │ head │ rest │                  payloadAt = the size of the head
 * in the blob        │ start of the value │ payload │
 * ```
 */

import { concat } from "../base/bytes.ts";
import type { Payload } from "../base/map-change.ts";
import {
  listCodec,
  nullable,
  pack,
  packEntry,
  toBytes,
  toNatural,
  toRaftIndex,
  toText,
  tuple,
  unpack,
  unpackEntry,
} from "../base/packed.ts";
import type { Entry, Index } from "../raft/types.ts";
import type { Blobs } from "./blobs.ts";
import type { BlobReference } from "./map/keys.ts";
import type { StoreMemory } from "./memory.ts";

/** Stands for the payload that was cut out of an entry. The blob ends with those bytes. */
export interface PayloadStub extends BlobReference {
  readonly index: Index;
  /** The only key of the map that can refer to the blob. */
  readonly key: string;
  /** Where the payload was in the entry's data. */
  readonly payloadAt: number;
  readonly payloadBytes: number;
}

export interface RowData {
  /** The row's entries. An entry that has a stub lacks its payload. */
  readonly entries: readonly Entry[];
  /** The node's `RowState`, encoded. If a write takes several rows, only the last one has it. */
  readonly state: Uint8Array | null;
  readonly stubs: readonly PayloadStub[];
}

export const dataCodec = tuple<RowData>({
  entries: listCodec({ write: packEntry, read: unpackEntry }),
  state: nullable(toBytes),
  stubs: listCodec(
    tuple<PayloadStub>({
      index: toRaftIndex,
      key: toText,
      id: toNatural,
      length: toNatural,
      payloadAt: toNatural,
      payloadBytes: toNatural,
    }),
  ),
});

export const encodeRow = (row: RowData): Uint8Array => pack(dataCodec.write(row));

export const decodeRow = (data: Uint8Array): RowData => dataCodec.read(unpack(data));

/** The most that an entry takes in a row, besides its data. */
const FRAMING_BYTES = 32;

/** About what an entry takes in memory, besides its data. */
export const OVERHEAD_BYTES = 300;

/** A cached entry may keep a buffer alive that is this many times as large as its row. */
const SHARED_BUFFER_MAX = 1.25;

/** Cuts a write into rows of about `rowBytes`. The state comes last, in a row of its own if it must. */
export function splitIntoRows(
  entries: readonly Entry[],
  state: Uint8Array,
  rowBytes: number,
): readonly RowData[] {
  const full: RowData[] = [];
  let open: Entry[] = [];
  let bytes = 0;
  const makeRoom = (more: number): void => {
    if (open.length > 0 && bytes + more > rowBytes) {
      full.push({ entries: open, state: null, stubs: [] });
      open = [];
      bytes = 0;
    }
    bytes += more;
  };

  for (const entry of entries) {
    makeRoom(FRAMING_BYTES + entry.data.length);
    open.push(entry);
  }
  makeRoom(state.length);
  return [...full, { entries: open, state, stubs: [] }];
}

/**
 * Moves payloads into blobs, and puts entries together again. The rest of an entry stays in the log's row.
 * Suppose that it names a customer who is erased later. A blob would keep that name as long as its records.
 */
export class LargeEntries {
  readonly blobs: Blobs;
  readonly #memory: StoreMemory;
  /** Whole entries, by the id of their blob. */
  readonly #cached = new Map<number, Entry>();
  readonly #stubs = new WeakMap<Entry, PayloadStub>();

  constructor(blobs: Blobs, memory: StoreMemory) {
    this.blobs = blobs;
    this.#memory = memory;
  }

  /** Writes the blobs from the id `firstId` on, and returns the rest of the row. It needs a transaction. */
  divide(row: RowData, payloads: ReadonlyMap<Entry, Payload>, firstId: number): RowData {
    const stubs: PayloadStub[] = [];
    const rowBytes = row.entries.reduce((sum, { data }) => sum + data.length, 0);
    let id = firstId;

    const entries = row.entries.map((entry) => {
      const payload = payloads.get(entry);
      if (payload === undefined) return entry;

      const { index, data } = entry;
      const { key, bytes } = payload;
      const value = payload.encodeValue();
      const payloadAt = bytes.byteOffset - data.byteOffset;
      const stub = { index, key, id, length: value.length, payloadAt, payloadBytes: bytes.length };
      this.blobs.insert(id, value);
      id += value.length;
      stubs.push(stub);

      // A follower may take one entry from a large message, which must not stay in memory with it.
      const isInLargerBuffer = data.buffer.byteLength > SHARED_BUFFER_MAX * rowBytes;
      this.#cache(stub, { ...entry, data: isInLargerBuffer ? new Uint8Array(data) : data });

      const head = data.subarray(0, payloadAt);
      const rest = data.subarray(payloadAt + bytes.length);
      return { ...entry, data: concat([head, rest]) };
    });
    return { ...row, entries, stubs };
  }

  /** One of a row's entries, with its payload. Throws `StorageError`. */
  whole(entry: Entry, { stubs }: RowData): Entry {
    const stub = stubs.find(({ index }) => index === entry.index);
    if (stub === undefined) return entry;

    const whole = this.#cached.get(stub.id) ?? this.#cache(stub, this.#join(entry, stub));
    this.#memory.touch(whole);
    return whole;
  }

  /** The stub of an entry that `whole` has returned, if it has one. */
  stubOf(entry: Entry): PayloadStub | null {
    return this.#stubs.get(entry) ?? null;
  }

  #join(entry: Entry, { id, length, payloadAt, payloadBytes }: PayloadStub): Entry {
    const head = entry.data.subarray(0, payloadAt);
    const payload = this.blobs.read(id).subarray(length - payloadBytes);
    const rest = entry.data.subarray(payloadAt);
    return { ...entry, data: concat([head, payload, rest]) };
  }

  #cache(stub: PayloadStub, entry: Entry): Entry {
    const cached = this.#cached;
    cached.set(stub.id, entry);
    this.#stubs.set(entry, stub);
    this.#memory.cache(entry, entry.data.length + 2 * OVERHEAD_BYTES, () => cached.delete(stub.id));
    return entry;
  }
}
