// The browser side of a resumable chat. It gives the AI SDK's transport a `fetch` that reconnects from the
// last event id, so that the SDK sees one unbroken stream, with each event once.

import { startPlainTimer } from "../../isolate/timers.ts";
import { readTextChunks } from "../failure.ts";
import { backoffMs, eitherSignal, pause, unlessAborted, whenAborted } from "../pause.ts";
import {
  ANSWER_HEADER,
  LAST_LINE,
  LAST_PARAMETER,
  MESSAGES_PARAMETER,
  messageVersion,
  POSITION_PARAMETER,
  SHOWN_IDS_FIELD,
  streamingBody,
} from "./events.ts";
import type { ChatMessage } from "./messages.ts";

type HeaderValues = Record<string, string> | Headers;
type Credentials = "omit" | "same-origin" | "include";
type MaybeLater<T> = T | PromiseLike<T>;

/** The options that `resumableTransport` accepts in addition to those of the transport class. */
export interface ResumableOptions {
  /** The address of a `chatRoute`, with the `id` of one chat. */
  readonly api: string;
  /**
   * The tab's initial messages, as the route returned them. They let the route detect that an answer ended
   * while the tab was loading, or that the tab is out of date.
   * @default only a running answer is shown
   */
  readonly messages?: readonly ChatMessage[];
  /**
   * Headers for each request. A function is called again for each stop and each reconnection.
   * @default none
   */
  readonly headers?: MaybeLater<HeaderValues> | (() => MaybeLater<HeaderValues>);
  /** Whether requests carry cookies, as in `fetch`. @default "same-origin" */
  readonly credentials?: MaybeLater<Credentials> | (() => MaybeLater<Credentials>);
  /** Sends the requests. @default the global fetch */
  readonly fetch?: typeof fetch;
}

/**
 * Creates a transport for one chat from the AI SDK's `DefaultChatTransport` or assistant-ui's
 * `AssistantChatTransport`. After a lost connection, it resumes with the next piece.
 *
 * The transport has two extra methods, which throw if the server refuses or can't be reached. `clear()`
 * deletes the chat on the server, and `stop()` ends the answer for all viewers. The `stop` of `useChat` only
 * disconnects, because it is also called when a component unmounts.
 *
 * A later version may redesign or remove this.
 * @experimental
 * @example const transport = resumableTransport(DefaultChatTransport, { api: "/api/chat?id=1" });
 */
export function resumableTransport<Class extends new (options: never) => object>(
  Transport: Class,
  options: ConstructorParameters<Class>[0] & ResumableOptions,
): InstanceType<Class> & { readonly stop: () => Promise<void>; readonly clear: () => Promise<void> } {
  const viewer = new Viewer(options);
  const { api } = options;
  const { prepareSendMessagesRequest: prepare } = options as { prepareSendMessagesRequest?: Prepare };
  const all = {
    ...(options as ResumableOptions),
    prepareSendMessagesRequest: prepare && withShownIds(prepare),
    fetch: (url: string, init: RequestInit) => viewer.fetch(url, init),
    prepareReconnectToStreamRequest: () => ({ api }),
    // assistant-ui resumes only if this storage has an id. It always has one, because only the server knows
    // what is running.
    resumable: { resumeApi: api, storage: { getStreamId: () => api, setStreamId() {}, clear() {} } },
  };
  return Object.assign(new Transport(all as never) as InstanceType<Class>, {
    stop: () => viewer.stop(),
    clear: () => viewer.clear(),
  });
}

type Prepare = (request: { messages: readonly ChatMessage[] }) => MaybeLater<{ body?: object } | undefined>;

/**
 * Adds the ids of all shown messages to the request's body. Otherwise a message that `prepare` leaves out
 * would look like one that an edit has removed.
 */
function withShownIds(prepare: Prepare): Prepare {
  return async (request) => {
    const ids = request.messages.map(({ id }) => id);
    const prepared = await prepare(request);
    return prepared?.body ? { ...prepared, body: { ...prepared.body, [SHOWN_IDS_FIELD]: ids } } : prepared;
  };
}

/** A connection that is silent for this long is lost. A healthy one carries the writer's keep-alives. */
const STALL_MS = 60_000;
/**
 * A viewer gives up after this many connections in a row without a new event. That takes about a minute if
 * they fail immediately.
 */
const ATTEMPTS_MAX = 30;

/** An answer that a tab shows. */
interface Shown {
  /** The id of the last event. */
  position: string;
  isComplete: boolean;
  /** The request that found the answer, without its body and its signal. */
  readonly request: RequestInit;
}

/** The requests of a tab about one chat. */
class Viewer {
  readonly #options: ResumableOptions;
  /** Tells the server what the tab was loaded with. */
  readonly #loaded: string;
  /** The latest answer. This is a promise so that `stop` can wait for a request that is in flight. */
  #shown: Promise<Shown | null> = Promise.resolve(null);

  constructor(options: ResumableOptions) {
    this.#options = options;
    const { messages } = options;
    this.#loaded = messages ? `${LAST_PARAMETER}=${encodeURIComponent(messageVersion(messages.at(-1)))}` : "";
  }

  /** The transport's `fetch`. If the response streams an answer, its body survives lost connections. */
  async fetch(url: string, init: RequestInit): Promise<Response> {
    const signal = init.signal ?? new AbortController().signal;
    const before = this.#shown;
    const asked = init.method === "POST" ? this.#ask(url, init, before) : this.#resume(url, init, before);
    const found = asked.then((response) => shownIn(response, init));
    this.#shown = found.then((shown) => shown ?? before).catch(() => before);
    const shown = await unlessAborted(found, signal);
    const response = await asked;
    if (shown === null) return response;
    const events = (left: AbortSignal) => this.#events(response, shown, eitherSignal(signal, left));
    return new Response(streamingBody(events), response);
  }

  /** The request names the answer, so a late stop does not end the next answer. */
  async stop(): Promise<void> {
    const response = await this.#sendAgain(await this.#shown, { method: "DELETE" });
    if (!response.ok) throw await errorOf("The answer was not stopped", response);
  }

  /** The tab's next question waits for this request, so that it is not cleared too. */
  async clear(): Promise<void> {
    const before = this.#shown;
    const clearing = before.then((shown) => this.#sendAgain(shown, { method: "DELETE" }, MESSAGES_PARAMETER));
    this.#shown = clearing.catch(() => {}).then(() => before);
    const response = await clearing;
    if (!response.ok) throw await errorOf("The chat was not cleared", response);
  }

  /** Sends a question, after stopping any answer that this tab has not shown to its end. */
  async #ask(url: string, init: RequestInit, before: Promise<Shown | null>): Promise<Response> {
    const shown = await before;
    // If this fails, the server refuses the question.
    if (shown?.isComplete === false) await this.#sendAgain(shown, { method: "DELETE" }).catch(() => {});
    init.signal?.throwIfAborted();
    const position = shown === null ? "" : positionQuery(shown);
    return this.#send(withQuery(withQuery(url, this.#loaded), position), init);
  }

  /**
   * Asks for an answer to resume. If this tab has shown only part of an answer, that answer is replayed from
   * its beginning, even if it has ended since.
   */
  async #resume(url: string, init: RequestInit, before: Promise<Shown | null>): Promise<Response> {
    const shown = await before;
    if (shown?.isComplete === true) return this.#send(url, init);
    const query = shown === null ? this.#loaded : positionQuery(shown).replace(/\d+$/, "0");
    return this.#send(withQuery(url, query), init);
  }

  /** Yields complete events until the answer ends, reconnecting as often as needed. */
  async *#events(
    first: Response,
    shown: Shown,
    signal: AbortSignal,
  ): AsyncGenerator<string, void, undefined> {
    for (let response: Response | null = first, attempt = 1; ; response = null, attempt += 1) {
      const { position } = shown;
      let failure: unknown;
      try {
        response ??= await unlessAborted(this.#sendAgain(shown, { method: "GET", signal }), signal);
        if (response.status === 200) yield* eventsOf(response, shown, signal);
      } catch (error) {
        failure = error;
      }
      if (shown.isComplete) break;
      signal.throwIfAborted();
      if (response !== null && isFinal(response.status))
        throw await errorOf("The rest of the answer is not available", response);
      if (shown.position !== position) attempt = 0;
      // The AI SDK looks for a `TypeError` with the word "network", and then resumes by itself when the tab
      // becomes visible again.
      if (attempt === ATTEMPTS_MAX)
        throw new TypeError("A network error interrupted the answer.", { cause: failure });
      await pause(backoffMs(attempt), signal);
    }
  }

  /**
   * Sends a follow-up request with the headers and credentials of the request that found the answer. A
   * `headers` function is called again, because its token may have expired.
   */
  async #sendAgain(shown: Shown | null, init: RequestInit, query = positionQuery(shown)): Promise<Response> {
    const { headers: given, credentials: mode } = this.#options;
    const credentials = await (typeof mode === "function" ? mode() : mode);
    const headers = new Headers(shown?.request.headers);
    const fresh = typeof given === "function" ? given() : shown === null ? given : undefined;
    for (const [name, value] of new Headers(await fresh)) headers.set(name, value);
    const url = withQuery(this.#options.api, query);
    return this.#send(url, { ...(credentials && { credentials }), ...shown?.request, headers, ...init });
  }

  /**
   * Sends a request that the caller's signal can abort only after the headers have arrived. If the user stops
   * right after submitting, we still need the answer's id from those headers to stop it.
   */
  async #send(url: string, init: RequestInit): Promise<Response> {
    const { fetch: send = fetch } = this.#options;
    const ended = new AbortController();
    const cancelTimer = startPlainTimer(STALL_MS, () =>
      ended.abort(new TypeError("The network request timed out.")),
    );
    try {
      const response = await send(url, { ...init, signal: ended.signal });
      if (init.signal) whenAborted(init.signal, () => ended.abort());
      return response;
    } finally {
      cancelTimer();
    }
  }
}

const positionQuery = (shown: Shown | null): string => `${POSITION_PARAMETER}=${shown?.position ?? "newest"}`;
const withQuery = (url: string, query: string): string =>
  query === "" ? url : `${url}${url.includes("?") ? "&" : "?"}${query}`;

const errorOf = async (what: string, response: Response): Promise<Error> =>
  new Error(`${what}: ${response.status} ${await response.text()}`);

function shownIn(response: Response, init: RequestInit): Shown | null {
  const request = { ...init, body: null, signal: null };
  const position = response.headers.get(ANSWER_HEADER);
  return position === null ? null : { position, isComplete: false, request };
}

/** Whether another attempt would get the same status. 204 means that the answer was deleted. */
const isFinal = (status: number): boolean => status > 200 && status < 500 && status !== 408 && status !== 429;

/** Yields the complete events of one connection, and records the position reached in `shown`. */
async function* eventsOf(
  { body }: Response,
  shown: Shown,
  signal: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  const stalled = new AbortController();
  const watch = () => startPlainTimer(STALL_MS, () => stalled.abort());
  let cancelTimer = watch();
  let rest = "";
  try {
    for await (const piece of readTextChunks(body, eitherSignal(signal, stalled.signal))) {
      cancelTimer();
      const events = (rest + piece).split("\n\n");
      rest = events.pop() ?? "";
      for (const event of events) {
        const [first = ""] = event.split("\n", 1);
        if (first.startsWith("id: ")) shown.position = first.slice(4);
        if (first === LAST_LINE) shown.isComplete = true;
        yield `${event}\n\n`;
      }
      cancelTimer = watch();
    }
  } finally {
    cancelTimer();
  }
}
