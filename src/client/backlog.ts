import { lowered } from "../core/soft-invariant.ts";
import { type Appended, type AppendTerms, type BatchNumber, randomId } from "./appending.ts";
import type { LogRecord } from "./codec.ts";

/** How a producer gathers records into batches. */
export interface BatchingOptions {
  /**
   * How long a record waits for others to share its batch, ms. A longer wait gives fewer batches, which cost
   * less, but delays each record. Choose the delay that your readers can accept.
   * @default 5
   */
  readonly lingerMs?: number;
  /**
   * The most bytes of a batch's JSON, up to 1,048,576. A larger record goes alone. Readers get whole batches,
   * so lower it for readers on slow connections.
   * @default 262_144
   */
  readonly batchBytes?: number;
  /**
   * The most records in a batch, up to 1,000. A batch fails as a whole. With 1, a refused record makes no
   * other record fail, but each record costs a write.
   * @default 1_000
   */
  readonly batchRecords?: number;
}

/** The largest batch that the server takes. */
const BYTES_MAX = 1_048_576;
const RECORDS_MAX = 1_000;

/** The memory that a record takes in addition to its text, roughly, bytes. */
const RECORD_COST = 200;
/** The memory at which the backlog is full, bytes. It is more than a session can have in flight. */
const MEMORY_MAX = 6_000_000;

const notAscii = /[^\0-\x7f]/;
const utf8 = new TextEncoder();

/**
 * The batches of a producer that have no outcome yet, in their order. The last batch takes records until it
 * is sent.
 */
export class Backlog {
  readonly batches: PendingBatch[] = [];
  #memory = 0;
  readonly #limits: Required<BatchingOptions>;
  readonly #wake: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Calls `wake` when a batch is ready. */
  constructor(options: BatchingOptions, wake: () => void) {
    const { lingerMs = 5, batchBytes = 262_144, batchRecords = RECORDS_MAX } = options;
    this.#limits = {
      lingerMs,
      batchBytes: Math.min(batchBytes, BYTES_MAX),
      batchRecords: Math.min(batchRecords, RECORDS_MAX),
    };
    this.#wake = wake;
  }

  /** Whether more records should wait. */
  get isFull(): boolean {
    return this.#memory >= MEMORY_MAX;
  }

  /** Adds a record, given as a JSON text. */
  add(record: string, closesLog: boolean): Promise<RecordPosition> {
    const bytes = notAscii.test(record) ? utf8.encode(record).length : record.length;
    const batch = this.#batchFor(bytes);
    const position = batch.add(record, bytes);
    this.#memory += bytes + RECORD_COST;
    batch.closesLog = closesLog;
    if (closesLog || batch.count === this.#limits.batchRecords) this.flush();
    else this.#timer ??= setTimeout(() => this.flush(), this.#limits.lingerMs);
    return position;
  }

  /** Makes the last batch ready now, without waiting for more records. */
  flush(): void {
    this.#stopWaiting();
    const last = this.batches.at(-1);
    if (last === undefined) return;
    last.isReady = true;
    this.#wake();
  }

  /** Removes the first batch, once it has an outcome. */
  shift(): PendingBatch | undefined {
    const first = this.batches.shift();
    const memory = first === undefined ? 0 : first.bytes + first.count * RECORD_COST;
    this.#memory = lowered(this.#memory, memory, "the memory of a producer");
    if (this.batches.length === 0) this.#stopWaiting();
    return first;
  }

  #stopWaiting(): void {
    clearTimeout(this.#timer ?? 0);
    this.#timer = undefined;
  }

  #batchFor(bytes: number): PendingBatch {
    const { batchBytes, batchRecords } = this.#limits;
    const last = this.batches.at(-1);
    const hasRoom = last !== undefined && last.count < batchRecords && last.bytes + bytes <= batchBytes;
    if (hasRoom && !last.isSealed) return last;
    if (last?.isReady === false) this.flush();
    const batch = new PendingBatch();
    this.batches.push(batch);
    return batch;
  }
}

/** Where a record is. */
export type RecordPosition = Pick<LogRecord, "seq" | "timestamp">;

/** Records of a producer that are appended together. */
export class PendingBatch {
  /** The size of its records' JSON. */
  bytes = 0;
  /** The batch is full, or has waited long enough. */
  isReady = false;
  /** An attempt got no answer, so the batch may be stored. */
  isUncertain = false;
  /** The log is closed together with this batch. */
  closesLog = false;
  #records: string[] = [];
  #sealed: string | null = null;
  readonly #positions: Promise<RecordPosition>[] = [];
  /** Resolves the positions of all records. */
  pass: (appended: Appended) => void = () => {};
  #reject: (error: unknown) => void = () => {};
  readonly #stored = new Promise<Appended>((resolve, reject) => {
    this.pass = resolve;
    this.#reject = reject;
  });

  get count(): number {
    return this.#positions.length;
  }

  get isSealed(): boolean {
    return this.#sealed !== null;
  }

  /** `record` is a JSON text. */
  add(record: string, bytes: number): Promise<RecordPosition> {
    const at = this.#records.push(record) - 1;
    this.bytes += bytes;
    const position = this.#stored.then(({ start, timestamp }) => ({ seq: start + at, timestamp }));
    this.#positions.push(position);
    return position;
  }

  /**
   * Returns the JSON of all records, with commas between them. After this the batch takes no more records.
   */
  seal(): string {
    this.#sealed ??= this.#records.join(",");
    this.#records = [];
    return this.#sealed;
  }

  /** Rejects the positions of all records. Nobody needs to handle these rejections. */
  fail(error: unknown): void {
    for (const position of this.#positions) position.catch(() => {});
    this.#reject(error);
  }

  /** Waits until the batch is stored or has failed. */
  async settled(): Promise<void> {
    await this.#stored.catch(() => {});
  }
}

/** Which producer appends, and on which conditions. */
export interface ProducerIdentity extends Pick<AppendTerms, "fencingToken"> {
  /**
   * The producer's name: at most 255 visible ASCII characters, without a comma. A new producer ends the
   * earlier one of the same name in this log. Give a name to stop the writes of an earlier program that seems
   * dead but may still run.
   * @default a random name
   */
  readonly name?: string | undefined;
  /**
   * Counts the producers of this name: it must be higher than the previous producer's epoch. Give an epoch if
   * you count your runs, or don't trust the clocks.
   * @default Date.now()
   */
  readonly epoch?: number | undefined;
  /**
   * Begin only if this is the log's next sequence number. Otherwise the problem `sequence-mismatch` has the
   * actual one.
   * @default no condition
   */
  readonly expectedSeq?: number | undefined;
}

/**
 * The log sees 1,000 epochs for each epoch of `ProducerIdentity`. So two producers that start together rarely
 * collide, and each can still raise its epoch.
 */
const EPOCHS_EACH = 1_000;

/** How many epochs a producer chooses from when it takes over: as many as a second has. */
const TAKE_OVER_EPOCHS = 1_000 * EPOCHS_EACH;

/**
 * Numbers a producer's batches that have no outcome yet. In the methods, `at` 0 means the first of these
 * batches.
 */
export class Sequencer {
  readonly #identity: ProducerIdentity;
  readonly #id: string;
  #epoch: number;
  #seq = 0;
  #hasStored = false;

  /** Throws a `TypeError` if the name is not valid. */
  constructor(identity: ProducerIdentity) {
    const { name = randomId(), epoch = Date.now() } = identity;
    if (!/^[!-+\--~]{1,255}$/.test(name))
      throw new TypeError(`"${name}" is not 1 to 255 visible ASCII characters without a comma.`);
    this.#identity = identity;
    this.#id = name;
    this.#epoch = epoch * EPOCHS_EACH + Math.floor(Math.random() * EPOCHS_EACH);
  }

  batch(at: number): BatchNumber {
    return { id: this.#id, epoch: this.#epoch, seq: this.#seq + at };
  }

  /**
   * The append options of a batch. `expectedSeq` applies only until a batch is stored: the other batches
   * follow that one.
   */
  terms(at: number, { closesLog }: PendingBatch): AppendTerms {
    const { expectedSeq, fencingToken } = this.#identity;
    const isFirst = at === 0 && !this.#hasStored;
    return { fencingToken, expectedSeq: isFirst ? expectedSeq : undefined, close: closesLog || undefined };
  }

  /** Call this when the first batch is stored. */
  advance(): void {
    this.#seq += 1;
    this.#hasStored = true;
  }

  /** Numbers all batches again, in the next epoch. */
  renew(): void {
    this.#epoch += 1;
    this.#seq = 0;
  }

  /**
   * Goes on in a random epoch after a predecessor's. Suppose that two producers take over at once, and both
   * choose the next epoch. The log would take the batches of the second for retries of the first.
   */
  takeOver(epoch: number): void {
    this.#epoch = epoch + Math.floor(Math.random() * TAKE_OVER_EPOCHS);
    this.renew();
  }

  /**
   * Whether a higher epoch in the log belongs to an earlier producer whose clock was ahead. This is the case
   * if even a producer that begins now would get a lower epoch.
   */
  isOfPredecessor(epoch: number): boolean {
    const newest = (Date.now() + 1) * EPOCHS_EACH;
    return this.#identity.epoch === undefined && !this.#hasStored && epoch > newest;
  }
}
