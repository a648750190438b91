import { Problem } from "./problem.ts";

/** A body or an answer up to this size needs no `Place`, bytes. The fixed cost of a request covers such an answer. */
export const SMALL_BYTES = 65_536;

/** The account of a request's tenant in this isolate. */
export interface Payer {
  /** Pays for the bytes by which the body differs from its `Content-Length`. */
  payForBody(bytes: number): void;
  payForAnswer(bytes: number): void;
  /** Waits until the tenant is within its share of the time. */
  turn(): Promise<void>;
  /** Opens an empty place. If it expires, `drop` frees its bytes. `drop` must do no I/O: another request may call it. */
  place(drop?: () => void): Place;
}

/** A part of the isolate's memory that one body or one answer holds. */
export interface Place {
  /** Sets the size of the place, and postpones its expiry. False: the tenant has no room for more, or the place is closed. */
  hold(bytes: number): boolean;
  close(): void;
}

/** The payer of each request of a tenant. A request with a token for all logs has none. */
export const payers = new WeakMap<Request, Payer>();

/** The problem of a tenant that gets no place. */
export function noRoom(): Problem {
  const detail = "This tenant has too many bytes in unfinished bodies and unread answers.";
  return new Problem("too-many-requests", detail);
}

/**
 * The bytes of an answer that its reader has not taken yet. A tenant's bytes hold a place, and go to the runtime in small pieces,
 * because bytes that the runtime has taken can't be counted or dropped any more.
 */
export class UnreadBytes {
  readonly #place: Place | undefined;
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #isDropped = false;

  /** `dropped` is called if the place expires. It must do no I/O. */
  constructor(payer: Payer | undefined, dropped?: () => void) {
    this.#place = payer?.place(() => {
      this.#isDropped = true;
      this.#pieces = [];
      dropped?.();
    });
  }

  /** Whether the reader has taken all bytes so far. */
  get isRead(): boolean {
    return this.#bytes === 0;
  }

  /** Whether the place has expired. Then bytes are missing, and the answer must break off. */
  get isDropped(): boolean {
    return this.#isDropped;
  }

  /** Adds a chunk. False: there is no room, and nothing was added. */
  add(chunk: Uint8Array): boolean {
    if (this.#place?.hold(this.#bytes + chunk.length) === false) return false;
    this.#bytes += chunk.length;
    if (this.#place === undefined || chunk.length <= SMALL_BYTES) this.#pieces.push(chunk);
    // The pieces are copies: a view would keep the whole chunk in memory.
    else
      for (let at = 0; at < chunk.length; at += SMALL_BYTES)
        this.#pieces.push(chunk.slice(at, at + SMALL_BYTES));
    return true;
  }

  /** Gives the next bytes to the reader. */
  giveTo(controller: ReadableStreamDefaultController<Uint8Array>): void {
    const isAll = this.#place === undefined || this.#bytes <= SMALL_BYTES;
    for (const piece of this.#pieces.splice(0, isAll ? this.#pieces.length : 1)) {
      this.#bytes -= piece.length;
      controller.enqueue(piece);
    }
    this.#place?.hold(this.#bytes);
  }

  /** Gives the place back, because the reader is gone. */
  close(): void {
    this.#place?.close();
  }
}

/** The error of an answer whose bytes were dropped. */
export function readTooLate(): Error {
  return new Error("the reader took nothing for too long, and its room was needed");
}

type Bytes = Uint8Array<ArrayBuffer>;

/** The body of an answer with these bytes. A tenant pays, and holds a place until it has read them. Throws `too-many-requests`. */
export function paidBody(request: Request, bytes: Bytes): Bytes | ReadableStream<Uint8Array> {
  const payer = bytes.length > SMALL_BYTES ? payers.get(request) : undefined;
  if (payer === undefined) return bytes;
  const answer = new PaidAnswer(payer, null);
  if (!answer.take(bytes)) throw noRoom();
  return answer.bodyFor(request, bytes.length);
}

/**
 * As `paidBody`, for a stream with one chunk for each page. The stream must have a first page at once, and must not read ahead.
 * Later pages wait for the tenant's share of the time. If a later page gets no place, `whenFull` says what happens.
 */
export async function paidPages(
  request: Request,
  stream: ReadableStream<Uint8Array>,
  whenFull: Pages["whenFull"],
): Promise<ReadableStream<Uint8Array>> {
  const payer = payers.get(request);
  if (payer === undefined) return stream;
  const reader: Pages["reader"] = stream.getReader();
  const answer = new PaidAnswer(payer, { reader, whenFull });
  const { value: first = new Uint8Array() } = await reader.read();
  if (answer.take(first)) return answer.bodyFor(request);
  await reader.cancel();
  throw noRoom();
}

interface Pages {
  readonly reader: ReadableStreamDefaultReader<Uint8Array>;
  /** Use `end` only if each page tells the reader where to continue. */
  readonly whenFull: "end" | "break off";
}

/** An answer for a tenant: one page, and maybe later ones. */
class PaidAnswer {
  readonly #payer: Payer;
  readonly #unread: UnreadBytes;
  #later: Pages | null;

  constructor(payer: Payer, later: Pages | null) {
    this.#payer = payer;
    this.#later = later;
    this.#unread = new UnreadBytes(payer, () => {
      this.#later = null;
    });
  }

  /** Pays for a page, and keeps it if there is room. The tenant pays in either case, because the work is done. */
  take(page: Uint8Array): boolean {
    this.#payer.payForAnswer(page.length);
    return this.#unread.add(page);
  }

  /** The runtime sends `length` as `Content-Length`, so that a client notices an answer that breaks off. */
  bodyFor({ method }: Request, length?: number): ReadableStream<Uint8Array> {
    // Nobody reads or cancels the body of an answer to HEAD.
    if (method === "HEAD") this.#unread.close();
    const source = {
      ...(length !== undefined && { expectedLength: length }),
      pull: (controller: ReadableStreamDefaultController<Uint8Array>) => this.#pull(controller),
      cancel: () => this.#cancel(),
    };
    return new ReadableStream<Uint8Array>(source, { highWaterMark: 0 });
  }

  async #pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    if (this.#unread.isDropped) throw readTooLate();
    while (this.#unread.isRead && this.#later !== null) await this.#readPage(this.#later);
    if (this.#unread.isRead) controller.close();
    else this.#unread.giveTo(controller);
  }

  async #readPage({ reader, whenFull }: Pages): Promise<void> {
    await this.#payer.turn();
    const { done, value } = await reader.read();
    if (!done && this.take(value)) return;
    await this.#cancel();
    if (!done && whenFull === "break off") throw noRoom();
  }

  async #cancel(): Promise<void> {
    const reader = this.#later?.reader;
    this.#later = null;
    this.#unread.close();
    await reader?.cancel();
  }
}
