import { lowered } from "../soft-invariant.ts";
import { type Appended, type AppendTerms, type ProducerBatch, randomId } from "./appending.ts";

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
  add(record: string, closesLog: boolean): Promise<Place> {
    const bytes = notAscii.test(record) ? utf8.encode(record).length : record.length;
    const batch = this.#batchFor(bytes);
    const place = batch.add(record, bytes);
    this.#memory += bytes + recordCost;
    batch.closesLog = closesLog;
    if (closesLog || batch.count === this.#limits.batchRecords) this.hurry();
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

/** Where a record is. */
export interface Place {
  /** Its sequence number. */
  readonly seq: number;
  /** The leader's clock, ms since the epoch. */
  readonly timestamp: number;
}

/** Records of a producer that are appended together. */
export class Batch {
  /** Of its records' JSON together. */
  bytes = 0;
  /** It is full, or has waited long enough. */
  isReady = false;
  /** An attempt to append it got no answer: it may be stored. */
  isUncertain = false;
  /** The log is closed together with this batch. */
  closesLog = false;
  #records: string[] = [];
  #sealed: string | null = null;
  readonly #places: Promise<Place>[] = [];
  readonly #stored: Promise<Appended>;
  #resolve: (appended: Appended) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor() {
    this.#stored = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  get count(): number {
    return this.#places.length;
  }

  get isSealed(): boolean {
    return this.#sealed !== null;
  }

  /** `record` is a JSON text. */
  add(record: string, bytes: number): Promise<Place> {
    const at = this.#records.push(record) - 1;
    this.bytes += bytes;
    const place = this.#stored.then(({ start, timestamp }) => ({ seq: start + at, timestamp }));
    this.#places.push(place);
    return place;
  }

  /** Takes no more records, and returns all as JSON, with commas between them. */
  seal(): string {
    this.#sealed ??= this.#records.join(",");
    this.#records = [];
    return this.#sealed;
  }

  pass(appended: Appended): void {
    this.#resolve(appended);
  }

  /** The records have no place that is known. Nobody needs to wait for them. */
  fail(error: unknown): void {
    for (const place of this.#places) place.catch(() => {});
    this.#reject(error);
  }

  /** Waits until its outcome is known, or known to stay unknown. */
  async settled(): Promise<void> {
    await this.#stored.catch(() => {});
  }
}

/** Which producer appends, and on which conditions. */
export interface Identity extends Pick<AppendTerms, "fencingToken"> {
  /** A new producer of a name ends the one before it, in this log. At most 255 visible ASCII characters, without a comma. */
  readonly name?: string | undefined;
  /** Counts the producers of this name, so it must be higher than that of the one before. Without it the clock does this. */
  readonly epoch?: number | undefined;
  /** Begin only if this is the log's next sequence number; otherwise the problem `sequence-mismatch` has the actual one. */
  readonly expectedSeq?: number | undefined;
}

/**
 * Epochs that the log sees for each of `Identity`: two producers that begin at the same time hardly choose the same one, and
 * each has some to go on with.
 */
const epochsEach = 1_000;

/** Numbers the batches of a producer that have no outcome yet: 0 is the first of them. */
export class Numbering {
  readonly #identity: Identity;
  readonly #id: string;
  #epoch: number;
  #seq = 0;
  #hasStored = false;

  /** Throws a `TypeError` if the name is not valid. */
  constructor(identity: Identity) {
    const { name = randomId(), epoch = Date.now() } = identity;
    if (!/^[!-+\--~]{1,255}$/.test(name))
      throw new TypeError(`"${name}" is not 1 to 255 visible ASCII characters without a comma.`);
    this.#identity = identity;
    this.#id = name;
    this.#epoch = epoch * epochsEach + Math.floor(Math.random() * epochsEach);
  }

  batch(at: number): ProducerBatch {
    return { id: this.#id, epoch: this.#epoch, seq: this.#seq + at };
  }

  /** The terms of a batch. Only the first batch that is stored has an expected place: the others follow it. */
  terms(at: number, { closesLog }: Batch): AppendTerms {
    const { expectedSeq, fencingToken } = this.#identity;
    const isFirst = at === 0 && !this.#hasStored;
    return { fencingToken, expectedSeq: isFirst ? expectedSeq : undefined, close: closesLog || undefined };
  }

  /** The first batch is stored. */
  advance(): void {
    this.#seq += 1;
    this.#hasStored = true;
  }

  /** All batches get numbers of the epoch after this one. */
  renew(epoch = this.#epoch): void {
    this.#epoch = epoch + 1;
    this.#seq = 0;
  }

  /**
   * Whether a higher epoch that the log knows belongs to a producer before this one. Then a clock was wrong: not even a producer
   * that begins now would have it.
   */
  isOfPredecessor(epoch: number): boolean {
    const newest = (Date.now() + 1) * epochsEach;
    return this.#identity.epoch === undefined && !this.#hasStored && epoch > newest;
  }
}
