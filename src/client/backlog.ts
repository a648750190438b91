import { lowered } from "../soft-invariant.ts";
import type { Appended } from "./appending.ts";
import { Batch, type Place } from "./batch.ts";

/** How a producer gathers records into batches. */
export interface Gathering {
  /** How long a record waits for others that go with it, ms; without it 5. */
  readonly lingerMs?: number;
  /** Bytes of a batch's JSON, at most; without it 262,144. A record that has more goes alone. */
  readonly batchBytes?: number;
  /** Records of a batch, at most; without it 1,000. */
  readonly batchRecords?: number;
}

/** The largest batch that the server takes. */
const bytesMax = 1_048_576;
const recordsMax = 1_000;

/** What a record takes in memory beside its text, bytes, roughly. */
const recordCost = 200;
/** When this much memory is taken, `isFull`, bytes. It has room for more than a session has under way. */
const memoryMax = 6_000_000;

const notAscii = /[^\0-\x7f]/;
const utf8 = new TextEncoder();

/** The batches of a producer that have no outcome yet, in their order. The last takes records until it is sent. */
export class Backlog {
  readonly batches: Batch[] = [];
  #memory = 0;
  readonly #limits: Required<Gathering>;
  readonly #wake: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Calls `wake` when a batch is ready. */
  constructor(
    { lingerMs = 5, batchBytes = 262_144, batchRecords = recordsMax }: Gathering,
    wake: () => void,
  ) {
    this.#limits = {
      lingerMs,
      batchBytes: Math.min(batchBytes, bytesMax),
      batchRecords: Math.min(batchRecords, recordsMax),
    };
    this.#wake = wake;
  }

  /** Whether more records should wait. */
  get isFull(): boolean {
    return this.#memory >= memoryMax;
  }

  /** Adds a record, a JSON text. */
  add(record: string): Promise<Place> {
    const bytes = notAscii.test(record) ? utf8.encode(record).length : record.length;
    const batch = this.#batchFor(bytes);
    const place = batch.add(record, bytes);
    this.#memory += bytes + recordCost;
    if (batch.count === this.#limits.batchRecords) this.hurry();
    else this.#timer ??= setTimeout(() => this.hurry(), this.#limits.lingerMs);
    return place;
  }

  /** The last batch waits for no more records. */
  hurry(): void {
    this.#stopWaiting();
    const last = this.batches.at(-1);
    if (last === undefined) return;
    last.isReady = true;
    this.#wake();
  }

  /** The first batch is stored. */
  pass(appended: Appended): void {
    this.#shift()?.pass(appended);
  }

  /** The first batch has no place that is known. */
  fail(error: unknown): void {
    this.#shift()?.fail(error);
  }

  #shift(): Batch | undefined {
    const first = this.batches.shift();
    if (first !== undefined)
      this.#memory = lowered(
        this.#memory,
        first.bytes + first.count * recordCost,
        "the memory of a producer",
      );
    if (this.batches.length === 0) this.#stopWaiting();
    return first;
  }

  #stopWaiting(): void {
    clearTimeout(this.#timer ?? 0);
    this.#timer = undefined;
  }

  #batchFor(bytes: number): Batch {
    const { batchBytes, batchRecords } = this.#limits;
    const last = this.batches.at(-1);
    const hasRoom = last !== undefined && last.count < batchRecords && last.bytes + bytes <= batchBytes;
    if (hasRoom && !last.isSealed) return last;
    if (last?.isReady === false) this.hurry();
    const batch = new Batch();
    this.batches.push(batch);
    return batch;
  }
}
