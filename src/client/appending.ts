import { type ApiCall, type Connection, logPath, type QueryParameters } from "./connection.ts";
import { isProblem } from "./errors.ts";
import type { Signalled } from "./options.ts";

/** The conditions of an append, and what else it does. */
export interface AppendOptions extends Signalled {
  /**
   * Append only if this is the log's next sequence number. Otherwise the problem `sequence-mismatch` has the
   * actual one.
   * @default no condition
   */
  readonly expectedSeq?: number | undefined;
  /**
   * Append only if this is the log's fencing token. Otherwise the problem `fenced` has the actual one.
   * @default no condition
   */
  readonly fencingToken?: string | undefined;
  /** Closes the log with this batch. That can't be undone. @default false */
  readonly close?: boolean | undefined;
  /**
   * A name for this batch: visible ASCII without commas. If the log has a batch of this name, nothing is
   * stored, and the answer is that batch's position (`duplicate`). Give an id if your program may repeat the
   * call, for example after a crash. The log knows the name as long as it has the records, archived ones too,
   * and for at least seven days.
   * @default only the client's own retries are recognized
   */
  readonly id?: string | undefined;
}

/** The options of an append that are passed on to the server unchanged. */
export type AppendTerms = Omit<AppendOptions, "id" | "signal">;

/** The API's name for each of these options. The type check fails if a new option has no name here. */
const apiNames: Readonly<Record<keyof AppendTerms, string>> = {
  expectedSeq: "expected_seq",
  fencingToken: "fencing_token",
  close: "close",
};

/** These options under the names of the API: for the query of a request, and for a message of a session. */
export function apiTerms(terms: AppendTerms): QueryParameters {
  return Object.fromEntries(
    Object.entries(apiNames).map(([name, api]) => [api, terms[name as keyof AppendTerms]]),
  );
}

/** Where the records of an append are. */
export interface Appended {
  /** The first record's sequence number. */
  readonly start: number;
  /** One after the last record's sequence number. */
  readonly end: number;
  /** The log's next sequence number right after this append. */
  readonly tail: number;
  /**
   * The append's position among all changes of its log's shard. Another client that reads with this
   * `min_index` sees the records.
   */
  readonly index: number;
  /** The term of the leader that stored it. */
  readonly term: number;
  /** The leader's clock, ms since the epoch. */
  readonly timestamp: number;
  /** The batch was already there: an earlier attempt had stored it. */
  readonly duplicate: boolean;
  /** The log is closed now. */
  readonly closed: boolean;
  /** This append has created the log. A `duplicate` does not say so. */
  readonly created?: true | undefined;
}

interface Sending extends AppendTerms, Pick<ApiCall, "history" | "signal"> {
  /** Later batches may have other forms of records than this one, so a new log gets no media type. */
  readonly isMixed?: boolean | undefined;
}

/**
 * Appends a batch as a whole, exactly once. Each record is a JSON text. Creates the log if no log ever had
 * this name. A deleted log stays deleted, because this may be the retry of an append to it.
 */
export async function appendBatch(
  connection: Connection,
  log: string,
  records: readonly string[],
  producer: BatchNumber,
  { signal, history, isMixed, ...terms }: Sending,
): Promise<Appended> {
  const untyped = isMixed ? "untyped" : undefined;
  const call = {
    method: "POST",
    path: logPath(log, "records"),
    query: { ...apiTerms(terms), create: connection.options.createsLogs === false ? false : untyped },
    headers: {
      "Content-Type": "application/json",
      "Producer-Id": producer.id,
      "Producer-Epoch": String(producer.epoch),
      "Producer-Seq": String(producer.seq),
    },
    body: `{"records":[${records.join(",")}]}`,
    signal,
    history,
    isRepeatable: true,
  };
  const send = (): Promise<Appended> =>
    connection.request(call, ({ text }) => {
      const appended = JSON.parse(text) as Appended;
      // The address may lead to another program, which answers with some JSON but has stored nothing.
      if (!Number.isSafeInteger(appended.end)) throw new TypeError("It says nothing of an append.");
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

/** A batch's number among its producer's batches. A log recognizes a retry by it. */
export interface BatchNumber {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
}

/**
 * The producers that make single appends to one log happen exactly once. Each append uses one producer alone,
 * and returns it to the pool afterwards. So the pool grows to the highest number of appends that were in
 * flight at the same time.
 */
export class ProducerPool {
  /** The producers without an append in flight, each with the number of its next batch. */
  #free: BatchNumber[] = [];

  async run<T>(append: (batch: BatchNumber) => Promise<T>): Promise<T> {
    const batch = this.#free.pop() ?? { id: randomId(), epoch: 0, seq: 0 };
    try {
      const result = await append(batch);
      this.#free.push({ ...batch, seq: batch.seq + 1 });
      return result;
    } catch (error) {
      if (batch.seq > 0 && isProblem(error, "producer-sequence-gap", "log-not-found")) {
        // The log was deleted and created again, or the cluster was wiped. No attempt is in doubt, or the
        // error would say so. Only a producer's first batch creates a log, and never one that was deleted.
        this.#free = [];
        return this.run(append);
      }
      // A number that has left the client is never used for other records, whatever the answer was.
      // Suppose that a proxy sent this batch twice, and the second copy is stored after the refusal of the
      // first. The log would take the next batch for a retry, and acknowledge it without storing it.
      this.#free.push({ id: batch.id, epoch: batch.epoch + 1, seq: 0 });
      throw error;
    }
  }
}

/** 96 random bits in hexadecimal. Pages without https have no `randomUUID`. */
export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(3)), (word) =>
    word.toString(16).padStart(8, "0"),
  ).join("");
}
