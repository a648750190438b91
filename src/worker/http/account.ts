// Accounts for the memory of one request. All tenants share an isolate's memory, so a tenant that requests
// large pages and never reads them could otherwise crash it for everyone.
//
// Whatever a request holds counts against its sender: first its body and pages, in a `WorkingSet`, and then
// its response, in `UnreadBytes`. `test/e2e/accounting` checks this for every route.

import type { Context } from "hono";
import { ProblemError } from "../../protocol/http/problem.ts";

/** A response up to this size needs no `Permit`, because the fixed cost of a request covers it. */
export const SMALL_BYTES = 65_536;

/** The account of a request's tenant in this isolate. */
export interface MemoryAccount {
  /** Pays for bytes that have arrived. */
  payForBody(bytes: number): void;
  payForAnswer(bytes: number): void;
  /** Pays for the records of a body that may have very many. */
  payForRecords(count: number): void;
  /** Throws the problem `too-many-requests` if a new request would now be refused. */
  assertWithinQuota(): void;
  /** Waits until the tenant is within its time quota. */
  throttle(): Promise<void>;
  /**
   * Opens an empty permit. If it expires, `drop` frees its bytes. `drop` must do no I/O, because it may run
   * in another request, where the runtime forbids that.
   */
  permit(drop?: () => void): Permit;
}

/** A reservation of memory for one body or one response. */
export interface Permit {
  /**
   * Sets the size of the permit, and postpones its expiry. False if the tenant has no room for more, or the
   * permit is closed. Up to `SMALL_BYTES` only count for a body, which may wait long for a node.
   */
  hold(bytes: number, hasBody?: boolean): boolean;
  /**
   * Holds these bytes until `hold(0)`, and returns the copy to keep. The tenant's permits with equal bytes
   * share that copy, so nobody may change it. Returns null where `hold` would return false.
   */
  share(bytes: Uint8Array): Uint8Array | null;
  close(): void;
}

/** The account of each request that was admitted. */
export const accounts = new WeakMap<Request, MemoryAccount>();

/**
 * The memory that a request uses while it builds its response, or the next page of it: its body, and the
 * pages that it has read.
 */
export class WorkingSet {
  readonly #request: Request;
  readonly #permit: Permit;
  #bytes = 0;
  #hasBody = false;
  #isWatching = false;

  constructor(request: Request, permit: Permit) {
    this.#request = request;
    this.#permit = permit;
  }

  /** Throws the problem `too-many-requests` if the sender has no room. */
  add(bytes: number): void {
    if (!this.tryAdd(bytes, 0)) throw overMemoryQuota();
  }

  /** Like `add`, for a part of the request's body. From now on, even a small working set counts. */
  addBody(bytes: number): void {
    this.#hasBody = true;
    this.add(bytes);
  }

  /** Adds bytes if the sender then still has room for `spare` more. */
  tryAdd(bytes: number, spare: number): boolean {
    const sum = this.#bytes + bytes;
    if (sum > SMALL_BYTES) {
      if (!this.#permit.hold(sum + spare)) return false;
      this.#permit.hold(sum);
      // If the client disconnects, the runtime cancels the handler, and nobody would call `clear`.
      if (!this.#isWatching) this.#request.signal.addEventListener("abort", () => this.#permit.close());
      this.#isWatching = true;
    } else if (this.#hasBody && !this.#permit.hold(sum, true)) return false;
    this.#bytes = sum;
    return true;
  }

  clear(): void {
    this.#bytes = 0;
    this.#hasBody = false;
    this.#permit.hold(0);
  }
}

/** The working set of each such request, also behind the cache. */
export const workingSets = new WeakMap<Request, WorkingSet>();

/** The requests whose handlers have paid for their responses. */
const paid = new WeakSet<Request>();

/**
 * Charges a tenant for a JSON response, such as a list, unless the route already has. This only applies to
 * reads. A write has happened by now, and `too-many-requests` would wrongly say that it has not.
 */
export async function settleAccount(c: Context): Promise<void> {
  const { raw } = c.req;
  if (raw.method !== "GET" || paid.has(raw)) return;
  const { res } = c;
  if (res.status !== 200 || !res.headers.get("Content-Type")?.startsWith("application/json")) return;
  const bytes = new Uint8Array(await res.arrayBuffer());
  // Otherwise Hono would copy the headers to the problem that `meteredBody` may throw.
  c.res = undefined;
  c.res = new Response(meteredBody(raw, bytes), res);
}

/** The problem of a tenant that gets no permit. */
export function overMemoryQuota(): ProblemError {
  const detail = "This user or tenant has too many bytes in unfinished bodies and unread answers.";
  return new ProblemError("too-many-requests", detail);
}

/**
 * The bytes of a response that its reader has not taken yet. A tenant's bytes hold a permit, and go to the
 * runtime in small pieces, because bytes that the runtime has taken can't be counted or dropped any more.
 */
export class UnreadBytes {
  readonly #permit: Permit | undefined;
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #isDropped = false;
  #isShared = false;

  /** `dropped` is called if the permit expires. It must do no I/O. */
  constructor(account: MemoryAccount | undefined, dropped?: () => void) {
    this.#permit = account?.permit(() => {
      this.#isDropped = true;
      this.#pieces = [];
      dropped?.();
    });
  }

  /** Whether the reader has taken all bytes so far. */
  get isRead(): boolean {
    return this.#bytes === 0;
  }

  /** Whether the permit has expired. Then bytes are missing, and the response must be aborted. */
  get isDropped(): boolean {
    return this.#isDropped;
  }

  /** Adds a chunk. False if there is no room, and nothing was added. */
  add(chunk: Uint8Array): boolean {
    if (this.#permit?.hold(this.#bytes + chunk.length) === false) return false;
    this.#bytes += chunk.length;
    if (this.#permit === undefined || chunk.length <= SMALL_BYTES) this.#pieces.push(chunk);
    // The pieces are copies: a view would keep the whole chunk in memory.
    else
      for (let at = 0; at < chunk.length; at += SMALL_BYTES)
        this.#pieces.push(chunk.slice(at, at + SMALL_BYTES));
    return true;
  }

  /**
   * Like `add`, but readers of identical pages share one copy. Call it only when all earlier bytes are read.
   */
  addPage(page: Uint8Array): boolean {
    this.#isShared = page.length > SMALL_BYTES;
    if (this.#permit === undefined || !this.#isShared) return this.add(page);
    const shared = this.#permit.share(page);
    if (shared === null) return false;
    this.#bytes = shared.length;
    for (let at = 0; at < shared.length; at += SMALL_BYTES)
      this.#pieces.push(shared.subarray(at, at + SMALL_BYTES));
    return true;
  }

  /** Gives the next bytes to the reader. */
  giveTo(controller: ReadableStreamDefaultController<Uint8Array>): void {
    const isAll = this.#permit === undefined || this.#bytes <= SMALL_BYTES;
    for (const piece of this.#pieces.splice(0, isAll ? this.#pieces.length : 1)) {
      this.#bytes -= piece.length;
      // The runtime may detach the buffer that it gets, or keep it after the permit is closed.
      controller.enqueue(this.#isShared ? piece.slice() : piece);
    }
    this.#permit?.hold(this.#bytes);
  }

  /** Gives the permit back, because the reader is gone. */
  close(): void {
    this.#pieces = [];
    this.#permit?.close();
  }
}

/** The error of a response whose bytes were dropped. */
export function slowReaderError(): Error {
  return new Error("the reader took nothing for too long, and its room was needed");
}

type Bytes = Uint8Array<ArrayBuffer>;

/**
 * Wraps bytes in a response body. The tenant is charged for them, and holds a permit until it has read them.
 * Throws `too-many-requests`.
 */
export function meteredBody(request: Request, bytes: Bytes): Bytes | ReadableStream<Uint8Array> {
  const account = accounts.get(request);
  if (account !== undefined) paid.add(request);
  if (account === undefined || bytes.length <= SMALL_BYTES) return bytes;
  const answer = new PaidAnswer(request, account, null);
  if (!answer.take(bytes)) throw overMemoryQuota();
  return answer.bodyFor(request, bytes.length);
}

/**
 * Like `meteredBody`, for a stream with one chunk for each page. The stream must have a first page
 * immediately, and must not read ahead. Later pages wait for the tenant's time quota. If a later page gets no
 * permit, `whenFull` says what happens.
 */
export async function meteredPages(
  request: Request,
  stream: ReadableStream<Uint8Array>,
  whenFull: Pages["whenFull"],
): Promise<ReadableStream<Uint8Array>> {
  const account = accounts.get(request);
  if (account === undefined) return stream;
  paid.add(request);
  const reader: Pages["reader"] = stream.getReader();
  const answer = new PaidAnswer(request, account, { reader, whenFull });
  const { value: first = new Uint8Array() } = await reader.read();
  if (answer.take(first)) return answer.bodyFor(request);
  await reader.cancel();
  throw overMemoryQuota();
}

interface Pages {
  readonly reader: ReadableStreamDefaultReader<Uint8Array>;
  /**
   * Whether the response ends cleanly or is aborted. Use `end` only if each page tells the reader where to
   * continue. Otherwise a truncated response would look complete.
   */
  readonly whenFull: "end" | "break off";
}

/** A response whose pages are charged to its tenant's memory account. */
class PaidAnswer {
  readonly #account: MemoryAccount;
  readonly #workingSet: WorkingSet | undefined;
  readonly #unread: UnreadBytes;
  #later: Pages | null;

  constructor(request: Request, account: MemoryAccount, later: Pages | null) {
    this.#workingSet = workingSets.get(request);
    this.#account = account;
    this.#later = later;
    this.#unread = new UnreadBytes(account, () => {
      this.#later = null;
    });
  }

  /**
   * Pays for a page, and keeps it if there is room. The tenant pays in either case, because the work is done.
   */
  take(page: Uint8Array): boolean {
    this.#account.payForAnswer(page.length);
    this.#workingSet?.clear();
    return this.#unread.addPage(page);
  }

  /** The runtime sends `length` as `Content-Length`, so that a client notices a truncated response. */
  bodyFor({ method }: Request, length?: number): ReadableStream<Uint8Array> {
    // Nobody reads or cancels the body of a response to HEAD.
    if (method === "HEAD") this.#unread.close();
    const source = {
      ...(length !== undefined && { expectedLength: length }),
      pull: (controller: ReadableStreamDefaultController<Uint8Array>) => this.#pull(controller),
      cancel: () => this.#cancel(),
    };
    return new ReadableStream<Uint8Array>(source, { highWaterMark: 0 });
  }

  async #pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    if (this.#unread.isDropped) throw slowReaderError();
    while (this.#unread.isRead && this.#later !== null) await this.#readPage(this.#later);
    if (this.#unread.isRead) controller.close();
    else this.#unread.giveTo(controller);
  }

  async #readPage({ reader, whenFull }: Pages): Promise<void> {
    await this.#account.throttle();
    const { done, value } = await reader.read().finally(() => this.#workingSet?.clear());
    if (!done && this.take(value)) return;
    await this.#cancel();
    if (!done && whenFull === "break off") throw overMemoryQuota();
  }

  async #cancel(): Promise<void> {
    const reader = this.#later?.reader;
    this.#later = null;
    this.#unread.close();
    await reader?.cancel();
  }
}
