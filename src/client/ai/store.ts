// Replaces Redis for the `resumable-stream` package.
//
// That package keeps a stream in the memory of the server that writes it, and publishes a separate copy to
// each viewer. Doing the same with logs would cost appends for every viewer, and would lose the stream if the
// writer died. So this store poses as the writer's only viewer, writes what it receives to one log, and
// serves the real viewers from that log.

import { aName, aString, checkedOptions, checkedValue } from "../arguments.ts";
import { unlessAborted } from "../pause.ts";
import type { Timberline } from "../timberline.ts";
import { AnswerLog, type AnswerOptions, answerRules, broken, claim, stopped, type Writer } from "./answer.ts";
import { valuesIn } from "./fragments.ts";

/** Where a store keeps its streams, and how. */
export interface StoreOptions extends AnswerOptions {
  /** A stream's log has this prefix, then `stream-`, then the stream's id. @default "streams/" */
  readonly prefix?: string;
}

/** Asks a model. The signal is aborted when the stream is stopped or has failed. */
export type StreamSource = (signal: AbortSignal) => ReadableStream<string> | Promise<ReadableStream<string>>;

/**
 * The `publisher` and `subscriber` to pass to `createResumableStreamContext` from `resumable-stream/generic`,
 * plus two methods for your own code.
 */
export interface ResumableStreamStore {
  readonly publisher: {
    connect(): Promise<void>;
    publish(channel: string, message: string): Promise<void>;
    set(key: string, value: string): Promise<void>;
    get(key: string): Promise<string | null>;
    incr(key: string): Promise<number>;
  };
  readonly subscriber: {
    connect(): Promise<void>;
    subscribe(channel: string, callback: (message: string) => void): Promise<void>;
    unsubscribe(channel: string): Promise<void>;
  };
  /**
   * Wraps the function that creates a new stream. Always use this, because the package does not handle a
   * stream that fails: Node would exit with an unhandled rejection, and the viewers would never find out.
   * @example await context.resumableStream(id, store.source(id, (signal) => ask(signal)));
   */
  source(streamId: string, ask: StreamSource): () => ReadableStream<string>;
  /**
   * Ends a stream for all its viewers, from any server. It does nothing if the stream has ended, or does not
   * exist.
   */
  stop(streamId: string): Promise<void>;
}

/**
 * Creates a store for the `resumable-stream` package. The client's token needs the actions `read`, `append`
 * and `admin`.
 * @example
 * const context = createResumableStreamContext({ waitUntil: null, ...resumableStreamStore(client) });
 */
export function resumableStreamStore(client: Timberline, options: StoreOptions = {}): ResumableStreamStore {
  const store = new Store(client, checkedOptions(options, { ...answerRules, prefix: aString }));
  return {
    publisher: store,
    subscriber: store,
    source: (streamId, ask) => () => store.source(streamId, ask),
    stop: (streamId) => store.answer(streamId).endWith([stopped]),
  };
}

/** The package's value for a stream that has ended, and its message that ends a viewer's stream. */
const DONE_VALUE = "DONE";
const DONE_MESSAGE = "\n\n\nDONE_SENTINEL_hasdfasudfyge374%$%^$EDSATRTYFtydryrte\n";

/** Implements the few Redis commands that the package uses. */
class Store {
  readonly #client: Timberline;
  readonly #options: StoreOptions;
  /** The streams that this store has claimed in `incr`, and that have no writer yet. */
  readonly #won = new Set<string>();
  /** Keyed by stream id, which is also the viewer id under which this store listens to the writer. */
  readonly #writers = new Map<string, Writer>();
  /** Keyed by viewer id, which is a UUID. */
  readonly #viewers = new Map<string, Viewer>();

  constructor(client: Timberline, options: StoreOptions) {
    this.#client = client;
    this.#options = options;
  }

  answer(streamId: string): AnswerLog {
    checkedValue("streamId", streamId, aName);
    const { prefix = "streams/" } = this.#options;
    // An id may begin with `_` or `-`, but a part of a log's name may not.
    return new AnswerLog(this.#client.log(`${prefix}stream-${streamId}`), this.#options);
  }

  /** Wraps the model's stream in one that never fails, and that ends as soon as the writer does. */
  source(streamId: string, ask: StreamSource): ReadableStream<string> {
    const writer = this.#writers.get(streamId);
    if (writer === undefined) throw new Error(`This store does not write the stream ${streamId}.`);
    const reader = (async () => (await ask(writer.signal)).getReader())();
    const read = async () => (await reader).read();
    let last = "";
    return new ReadableStream(
      {
        async pull(controller) {
          try {
            const { done, value } = await unlessAborted(read(), writer.signal);
            if (done) return controller.close();
            last = value;
            controller.enqueue(value);
          } catch (error) {
            writer.fail(error);
            await writer.end();
            reader.then((source) => source.cancel()).catch(() => {});
            for (const event of lastEvents(last, writer.hasFailed ? broken : stopped))
              controller.enqueue(event);
            controller.close();
          }
        },
      },
      // Don't read ahead, so that every piece has reached the writer by the time we see a failure.
      { highWaterMark: 0 },
    );
  }

  async connect(): Promise<void> {}

  async get(key: string): Promise<string | null> {
    const state = await this.answer(parsed(key).id).state();
    return state === null ? null : state.closed ? DONE_VALUE : "1";
  }

  /** The caller that gets 1 becomes the stream's writer. */
  async incr(key: string): Promise<number> {
    const { id } = parsed(key);
    if (await this.#claim(id)) {
      this.#won.add(id);
      return 1;
    }
    // For a finished stream, the package expects the error that Redis gives for incrementing "DONE".
    if ((await this.get(key)) === DONE_VALUE) throw new Error("ERR value is not an integer or out of range");
    return 2;
  }

  async set(key: string, value: string): Promise<void> {
    if (value === DONE_VALUE) await this.#writers.get(parsed(key).id)?.end();
  }

  /** A writer subscribes to the requests for its stream, and a viewer to its own chunks. */
  async subscribe(channel: string, send: (message: string) => void): Promise<void> {
    const { kind, id } = parsed(channel);
    if (kind === "chunk") return void this.#viewers.set(id, { send, left: new AbortController() });
    if (!this.#won.delete(id) && !(await this.#claim(id)))
      throw new Error(`The stream ${id} exists already.`);
    const writer = this.answer(id).writer();
    this.#writers.set(id, writer);
    writer.signal.addEventListener("abort", () => this.#writers.delete(id));
    // Pose as a viewer that requests the stream, so that the package publishes each chunk to this store.
    send(JSON.stringify({ listenerId: id }));
  }

  async unsubscribe(channel: string): Promise<void> {
    const { kind, id } = parsed(channel);
    if (kind === "request") return void this.#writers.delete(id);
    this.#viewers.get(id)?.left.abort();
    this.#viewers.delete(id);
  }

  /** A writer publishes chunks, and a viewer its request for a stream. */
  async publish(channel: string, message: string): Promise<void> {
    const { kind, id } = parsed(channel);
    if (kind === "chunk") return message === "" ? undefined : this.#writers.get(id)?.write(message);
    const request = JSON.parse(message) as { readonly listenerId: string; readonly skipCharacters?: number };
    const viewer = this.#viewers.get(request.listenerId);
    if (viewer !== undefined) void show(this.answer(id), viewer, request.skipCharacters ?? 0);
  }

  async #claim(streamId: string): Promise<boolean> {
    const answer = this.answer(streamId);
    return claim(answer.log, await answer.create(), { json: null });
  }
}

interface Viewer {
  readonly send: (message: string) => void;
  readonly left: AbortController;
}

/** Parses a key or a channel name. The package's `keyPrefix` is ignored in favour of our `prefix`. */
function parsed(name: string): { readonly kind: string; readonly id: string } {
  const [, kind, id] = /:rs:(sentinel|request|chunk):(.*)$/s.exec(name) ?? [];
  if (kind === undefined || id === undefined) throw new Error(`${name} is not a resumable-stream 2 key.`);
  return { kind, id };
}

/** Sends a stream to a viewer, without its first `skip` characters. It never throws. */
async function show(answer: AnswerLog, { send, left }: Viewer, skip: number): Promise<void> {
  // The package waits only a second for the first message.
  send("");
  let last = "";
  let length = 0;
  try {
    const first = (await answer.state())?.earliest ?? 0;
    for await (const { json } of valuesIn(answer.follow(first, left.signal))) {
      if (typeof json === "string") {
        if (length + json.length > skip) send(json.slice(Math.max(0, skip - length)));
        length += json.length;
        last = json;
      } else if (json !== null) lastEvents(last, json).forEach(send);
    }
  } catch (error) {
    if (left.signal.aborted) return;
    console.error(`The stream in ${answer.log.name} can't be read.`, error);
    lastEvents(last, broken).forEach(send);
  }
  send(DONE_MESSAGE);
}

/**
 * The package has no way to make a viewer's stream fail. But if the last piece looks like an AI SDK event, we
 * can send one more event that says why the stream ends.
 */
function lastEvents(last: string, piece: unknown): string[] {
  return last.startsWith('data: {"type":') && last.endsWith("\n\n")
    ? [`data: ${JSON.stringify(piece)}\n\n`]
    : [];
}
