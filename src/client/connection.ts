import { camelCased, isProblem, OutcomeUnknownError } from "./errors.ts";
import {
  type AttemptFailure,
  type BufferedResponse,
  failureIn,
  fetchBuffered,
  isConclusive,
  unanswered,
  unread,
} from "./failure.ts";
import type { TimberlineOptions } from "./options.ts";
import { backoffMs, pause, unlessAborted } from "./pause.ts";

/** How long an attempt waits for an answer to begin, ms: longer than the server tries to find a leader. */
const ATTEMPT_MS = 15_000;
/**
 * The slowest upload that an attempt waits for, bytes per ms. The server allows the same rate for its largest
 * body.
 */
const UPLOAD_RATE = 32;
const RETRY_FOR_MS = 60_000;
/** The most items in one page of a list. */
const LISTED_MAX = 1_000;

/**
 * Keeps Next.js from caching each `GET`. Workers with an old compatibility date refuse the option `cache`,
 * and their `Request` has no property `cache`.
 */
const freshAnswers: RequestInit = "cache" in Request.prototype ? { cache: "no-store" } : {};

export type QueryParameters = Readonly<Record<string, string | number | boolean | undefined>>;

/** The attempts of a write so far. */
export interface AttemptHistory {
  /** An attempt got no answer, so the write may have happened. */
  isUncertain: boolean;
}

export interface ApiCall {
  /** The default is `GET`. */
  readonly method?: string;
  /** The path below `/v1/`, such as `logs/orders`. With a leading slash it is below the address itself. */
  readonly path: string;
  readonly query?: QueryParameters;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer>;
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether sending the request twice has the same effect as sending it once. Then it can be sent again after
   * a lost answer.
   */
  readonly isRepeatable?: boolean;
  /** Whether an earlier attempt of this write may have happened. The connection keeps it up to date. */
  readonly history?: AttemptHistory | undefined;
  /** How long the server may wait before it answers, ms. */
  readonly waitMs?: number;
  /** Replaces the client's option of this name. */
  readonly retryForMs?: number | undefined;
}

/** A request whose body and answer are JSON. */
interface JsonCall extends Omit<ApiCall, "method" | "path" | "body"> {
  /** The body, in the names of the API. */
  readonly json?: object | undefined;
}

/** Sends requests to the cluster, and repeats them as long as that is safe and may help. */
export class Connection {
  readonly options: TimberlineOptions;
  /** The absolute address of the API. Null: it is a path, and there is no page. */
  readonly #root: string | null;
  /** The newest committed index that this client has seen. */
  #index = 0;
  /**
   * Whether Timberline has answered at this address, or is expected to. Otherwise the address may be wrong.
   */
  #isKnown: boolean;

  constructor(options: TimberlineOptions) {
    this.options = options;
    this.#isKnown = options.retryForMs !== undefined;
    this.#root = rootOf(String(options.url));
  }

  /** Only a request fails for lack of a page, because server rendering also loads a page's modules. */
  #requireRoot(): string {
    if (this.#root !== null) return this.#root;
    throw new TypeError(`Outside of a page, "${this.options.url}" must begin with http:// or https://.`);
  }

  /** A read with this `min_index` sees all that this client appended or read before. */
  get index(): number {
    return this.#index;
  }

  saw(index: number): void {
    this.#index = Math.max(this.#index, index);
  }

  url(path: string, query: QueryParameters = {}): string {
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const search = new URLSearchParams(
      Object.fromEntries(given.map(([name, value]) => [name, String(value)])),
    ).toString();
    return this.#requireRoot() + (path.startsWith("/") ? path : `/v1/${path}`) + (search && `?${search}`);
  }

  /** The JSON of the answer; undefined: the body is empty. Throws as `request` does. */
  json<T>(call: ApiCall): Promise<T> {
    return this.request(call, ({ text }) => (text === "" ? undefined : JSON.parse(text)) as T);
  }

  /** The JSON of the answer, with its names in camel case. Throws as `request` does. */
  async ask<T>(method: string, path: string, { json, ...call }: JsonCall = {}): Promise<T> {
    const body = json && {
      headers: { ...call.headers, "Content-Type": "application/json" },
      body: JSON.stringify(json),
    };
    return camelCased<T>(await this.json({ method, path, ...call, ...body }));
  }

  /** All items of a list that the API gives in pages. `name` is the field that holds them. */
  async *list<Item>(
    name: string,
    path: string,
    { query, signal }: JsonCall,
  ): AsyncGenerator<Item, void, undefined> {
    let cursor: string | undefined;
    do {
      const call = { query: { limit: LISTED_MAX, ...query, cursor }, signal };
      const page = await this.ask<Readonly<Record<string, unknown>>>("GET", path, call);
      yield* page[name] as readonly Item[];
      cursor = (page.cursor as string | null) ?? undefined;
    } while (cursor !== undefined);
  }

  /**
   * Sends a request, and returns the answer as `read` parses it. Throws `TimberlineError` or the signal's
   * reason. If a write may have happened, the error is an `OutcomeUnknownError`.
   */
  async request<T>(call: ApiCall, read: (answer: BufferedResponse) => T): Promise<T> {
    this.#requireRoot();
    const { history = { isUncertain: false }, signal } = call;
    try {
      return await this.#retry(call, history, read);
    } catch (error) {
      signal?.throwIfAborted();
      throw history.isUncertain && !isConclusive(error) ? new OutcomeUnknownError(error) : error;
    }
  }

  /** The request with this bearer token. Throws a `TypeError` if a header can't be sent. */
  requestOf({ method = "GET", headers, body }: ApiCall, token: string | undefined): RequestInit {
    return {
      method,
      headers: new Headers({
        ...this.options.headers?.(),
        ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
        ...headers,
      }),
      ...(body === undefined ? {} : { body }),
      redirect: "manual",
      ...freshAnswers,
    };
  }

  /** Sends a request once, and returns the answer as it is. Rejects if no answer comes. */
  async send({ path, query }: ApiCall, request: RequestInit, signal: AbortSignal): Promise<Response> {
    const { fetch: send = (url, init) => fetch(url, init) } = this.options;
    return unlessAborted(Promise.resolve(send(this.url(path, query), { ...request, signal })), signal);
  }

  /** The bearer token; undefined: there is none. */
  async token(signal?: AbortSignal, refused?: string): Promise<string | undefined> {
    const { token } = this.options;
    return typeof token === "function" ? unlessAborted(Promise.resolve(token(refused)), signal) : token;
  }

  async #retry<T>(call: ApiCall, history: AttemptHistory, read: (answer: BufferedResponse) => T): Promise<T> {
    const { signal } = call;
    const isRead = (call.method ?? "GET") === "GET";
    const deadline = performance.now() + (call.retryForMs ?? this.options.retryForMs ?? RETRY_FOR_MS);
    let refusedToken: string | undefined;
    for (let attempt = 1; ; attempt++) {
      const token = await this.token(signal, refusedToken);
      const request = this.requestOf(call, token);
      signal?.throwIfAborted();
      const { isUncertain } = history;
      // Until an answer comes, assume that the write happened.
      history.isUncertain ||= !isRead;
      const result = await this.#attempt(call, request, attempt, read);
      if ("value" in result) return result.value;
      const { fate, error, retryAfterMs } = result;
      if (fate !== "unknown") history.isUncertain = isUncertain;
      // The refused token may just be old, so each request asks the token function once for a new one.
      const mayRefresh = typeof this.options.token === "function" && refusedToken === undefined;
      if (mayRefresh && error.problem.kind === "unauthorized") {
        refusedToken = token;
        continue;
      }
      const waitMs = retryAfterMs + backoffMs(attempt);
      const isSafe = fate === "later" || (fate === "unknown" && (isRead || call.isRepeatable === true));
      if (!isSafe || performance.now() + waitMs > deadline) throw error;
      await pause(waitMs, signal);
    }
  }

  async #attempt<T>(
    call: ApiCall,
    request: RequestInit,
    attempt: number,
    read: (answer: BufferedResponse) => T,
  ): Promise<{ readonly value: T } | AttemptFailure> {
    const { method = "GET", path, query, body = "", signal, waitMs = 0 } = call;
    const startedAt = performance.now();
    let answer: BufferedResponse | null = null;
    let result: { readonly value: T } | AttemptFailure;
    try {
      const patienceMs = ATTEMPT_MS + waitMs + body.length / UPLOAD_RATE;
      answer = await fetchBuffered((ended) => this.send(call, request, ended), patienceMs, signal);
      this.saw(Number(answer.headers.get("Timberline-Index")) || 0);
      result = answer.ok ? { value: read(answer) } : failureIn(answer);
    } catch (error) {
      result =
        answer === null
          ? unanswered(this.#requireRoot(), error, this.#isKnown)
          : unread(answer, error, this.#isKnown);
    }
    this.#isKnown ||= "value" in result || !isProblem(result.error, "unreachable", "unexpected-answer");
    this.options.onAttempt?.({
      method,
      url: this.url(path, query),
      attempt,
      status: answer?.status ?? null,
      durationMs: performance.now() - startedAt,
      ...("error" in result ? { error: result.error } : {}),
    });
    return result;
  }
}

/** An absolute address without a final slash; null for a path outside of a page. Throws a `TypeError`. */
function rootOf(url: string): string | null {
  const isPath = /^\.{0,2}\//.test(url);
  if (!isPath && !/^https?:/.test(url))
    throw new TypeError(`"${url}" does not begin with http:// or https://.`);
  const page = isPath ? (globalThis as { location?: { href: string } }).location?.href : url;
  if (page === undefined) return null;
  const { username, password, origin, pathname, search, hash } = new URL(url, page);
  // A path inherits the login in its page's address, which `origin` leaves out.
  if (!isPath && username + password !== "")
    throw new TypeError("The address has a user name or a password, but Timberline takes a token.");
  if (search + hash !== "")
    throw new TypeError(`Leave ${search}${hash} out of the address: the API is below it.`);
  return (origin + pathname).replace(/\/+$/, "");
}

/** The path of a log, or of something below it, such as `records`. */
export function logPath(name: string, below?: string): string {
  const path = `logs/${encodeURIComponent(name)}`;
  return below === undefined ? path : `${path}/${below}`;
}
