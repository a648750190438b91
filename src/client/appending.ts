// Appends over HTTP, exactly once.
//
// Every batch carries a producer id, an epoch and a sequence number. The log recognizes a retry by these
// three and a fingerprint of the records. Two appends may have equal records, hence the invariant: a batch
// number that has been sent is never used for another append.

import { UNREACHABLE_SEQ } from "../protocol/transport/settling.ts";
import { encodeBatch, encodeRecord, type RecordInput, type Schema } from "./codec.ts";
import { type ApiRequest, type Connection, logPath, type QueryParameters } from "./connection.ts";
import { isProblem } from "./errors.ts";
import { isBadRecordsError } from "./failure.ts";
import type { Signalled } from "./options.ts";

/** The options of `Log.append`. */
export interface AppendOptions extends Signalled {
  /**
   * Append only if this is the log's next sequence number. Otherwise the append throws `sequence-mismatch`,
   * whose `tail` is the actual number.
   * @default no condition
   */
  readonly expectedSeq?: number | undefined;
  /**
   * Append only if this is the log's fencing token. Otherwise the append throws `fenced`, which includes the
   * actual token.
   * @default no condition
   */
  readonly fencingToken?: string | undefined;
  /** Closes the log with this batch. That can't be undone. @default false */
  readonly close?: boolean | undefined;
  /**
   * Whether a new name creates a log. With false, it throws `log-not-found`, and nothing is stored. Use that
   * if the name comes from a request.
   * @default the client's `createsLogs`
   */
  readonly create?: boolean | undefined;
  /**
   * An idempotency key for this batch, in visible ASCII without commas. If the log already has these records
   * under this id, nothing is stored, and you get their position with `duplicate: true`. If it has other
   * records under it, the append throws `batch-mismatch`. Use it if your program may repeat the call, for
   * example after a crash. The log remembers the id for as long as it has the records, even in the archive,
   * and for at least seven days.
   * @default only the client's own retries are recognized
   */
  readonly id?: string | undefined;
}

/** The options of an append that are passed on to the server unchanged. */
export type AppendTerms = Omit<AppendOptions, "id" | "create" | "signal">;

/** The API's name for each of these options. The type check fails if a new option has no name here. */
const apiNames: Readonly<Record<keyof AppendTerms, string>> = {
  expectedSeq: "expected_seq",
  fencingToken: "fencing_token",
  close: "close",
};

/** Renames the options for the API, for use in a query string or a session message. */
export function toApiParameters(terms: AppendTerms): QueryParameters {
  return Object.fromEntries(
    Object.entries(apiNames).map(([name, api]) => [api, terms[name as keyof AppendTerms]]),
  );
}

/** The result of an append. */
export interface Appended {
  /** The first record's sequence number. */
  readonly start: number;
  /** One after the last record's sequence number. */
  readonly end: number;
  /** The log's next sequence number right after this append. */
  readonly tail: number;
  /**
   * The append's index in the Raft log of its shard. Another client that reads with this `min_index` is
   * guaranteed to see the records.
   */
  readonly index: number;
  /** The Raft term in which the batch was stored. */
  readonly term: number;
  /** When the batch was stored, by the leader's clock, in milliseconds since the epoch. */
  readonly timestamp: number;
  /** True if an earlier attempt had already stored the batch. */
  readonly duplicate: boolean;
  /** Whether the log is now closed. */
  readonly closed: boolean;
  /** Set if this append created the log. It is never set on a `duplicate`. */
  readonly created?: true | undefined;
}

interface Sending extends AppendTerms, Pick<AppendOptions, "create">, Pick<ApiRequest, "history" | "signal"> {
  /** Set if later batches may mix JSON, text and bytes. A new log then gets no content type. */
  readonly isMixed?: boolean | undefined;
}

/**
 * Appends a batch atomically and exactly once. Each record is given as JSON text. This creates the log only
 * if the name has never been used, because a late retry must not bring a deleted log back.
 */
export async function appendBatch(
  connection: Connection,
  log: string,
  records: readonly string[],
  producer: BatchNumber,
  { signal, history, isMixed, create = connection.options.createsLogs, ...terms }: Sending,
): Promise<Appended> {
  const untyped = isMixed ? "untyped" : undefined;
  const request = {
    method: "POST",
    path: logPath(log, "records"),
    query: { ...toApiParameters(terms), create: create === false ? false : untyped },
    headers: {
      "Content-Type": "application/json",
      "Producer-Id": producer.id,
      "Producer-Epoch": String(producer.epoch),
      "Producer-Seq": String(producer.seq),
      ...(producer.nonce !== undefined && { "Producer-Nonce": String(producer.nonce) }),
    },
    body: `{"records":[${records.join(",")}]}`,
    signal,
    history,
    isRepeatable: true,
  };
  const send = (): Promise<Appended> =>
    connection.request(request, ({ text }) => {
      const appended = JSON.parse(text) as Appended;
      // A wrong URL may lead to another server, which responds with some JSON but has stored nothing.
      if (!Number.isSafeInteger(appended.end))
        throw new TypeError("The response is not the result of an append.");
      connection.saw(appended.index);
      return appended;
    });
  try {
    return await send();
  } catch (error) {
    // The log was created meanwhile. No attempt was stored, so it is safe to send again.
    if (isProblem(error, "overtaken")) return send();
    throw error;
  }
}

export type SendBatch = (
  records: readonly string[],
  producer: BatchNumber,
  condition?: Pick<AppendTerms, "expectedSeq">,
) => Promise<Appended>;

/**
 * An idempotency key acts as a producer with a single batch, so a repeated append looks like a retry.
 *
 * Suppose that an append is stored, its program crashes, and the next version repeats it with another schema.
 * That schema rejects the records, or adds a default to them. An error would suggest that they were never
 * stored. So we first ask whether the log has them as they were given.
 */
export async function appendWithId<In>(
  id: string,
  schema: Schema<In>,
  records: readonly RecordInput<In>[],
  send: SendBatch,
): Promise<Appended> {
  const producer = { id, epoch: 0, seq: 0 };
  const given = records.map((record) => encodeRecord<In>(undefined, record));
  if (schema === undefined) return send(given, producer);
  try {
    return await send(await encodeBatch(schema, records), producer);
  } catch (error) {
    if (!isProblem(error, "invalid-value", "batch-mismatch")) throw error;
    return send(given, producer, { expectedSeq: UNREACHABLE_SEQ }).catch((answer) => {
      const isAbsent =
        isBadRecordsError(answer) || isProblem(answer, "sequence-mismatch", "log-not-found", "log-closed");
      throw isAbsent ? error : answer;
    });
  }
}

/** Identifies a batch, so that the log can recognize a retry. */
export interface BatchNumber {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
  /** Tells apart the producers that share an id and an epoch. */
  readonly nonce?: number;
}

/**
 * Provides batch numbers for the single appends to one log. A producer's batches must arrive in order, and
 * concurrent HTTP requests may not. So each append borrows a producer for itself, and the pool grows to the
 * largest number of concurrent appends.
 */
export class ProducerPool {
  /** The producers without an append in flight, each with the number of its next batch. */
  #free: BatchNumber[] = [];

  async run<T>(append: (batch: BatchNumber) => Promise<T>): Promise<T> {
    const batch = this.#free.pop() ?? { id: timeSortedId(), epoch: 0, seq: 0 };
    try {
      const result = await append(batch);
      this.#free.push({ ...batch, seq: batch.seq + 1 });
      return result;
    } catch (error) {
      if (batch.seq > 0 && isProblem(error, "producer-sequence-gap", "log-not-found")) {
        // The log does not know our producers: it was deleted and recreated, or the cluster was wiped. No
        // attempt is in doubt, or this would be an `OutcomeUnknownError`. So start again with a new producer.
        // Its first batch can create the log in a wiped cluster, but can't bring a deleted log back.
        this.#free = [];
        return this.run(append);
      }
      // A number that has left the client is never used for other records, whatever the answer was.
      // Suppose that a proxy sent this batch twice, and the second copy is stored after the refusal of the
      // first. The log would refuse the next batch, or take it for a retry if its records are equal.
      this.#free.push({ id: batch.id, epoch: batch.epoch + 1, seq: 0 });
      throw error;
    }
  }
}

/** Returns 96 random bits in hexadecimal. `crypto.randomUUID` is missing on sites without HTTPS. */
export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(3)), (word) =>
    word.toString(16).padStart(8, "0"),
  ).join("");
}

/**
 * A random id behind the current minute, counted backwards. A log keeps its producers in the order of their
 * ids, right after its tail. So the newest share a page with that tail, where each random id would cost the
 * write of another page. A wrong clock costs no more than that, and the record shows its time anyway.
 */
export const timeSortedId = (now = Date.now()): string => ((-now / 60_000) >>> 0).toString(16) + randomId();
