import { type LoadResult, loadResult } from "./load.ts";

/** Messages in flight at once: a session takes no more than 256, and 2 MB are enough for any. */
const windowMessages = 256;
const windowRecords = 16_000;

let sessions = 0;

export interface SessionLoad {
  readonly url: string;
  readonly log: string;
  /** Makes a new record each time. */
  readonly record: () => object;
  readonly recordsPerMessage: number;
  /** Whether there is more to send after the given number of messages. */
  readonly hasMore: (sent: number) => boolean;
}

/** Appends as fast as one session can, with no regard for failures: it throws at the first. */
export async function appendBySession(load: SessionLoad): Promise<LoadResult> {
  const { url, log, record, recordsPerMessage, hasMore } = load;
  const window = Math.min(windowMessages, windowRecords / recordsPerMessage);
  const producer = { id: `bench-${process.pid}-${sessions++}`, epoch: 0 };
  const socket = new WebSocket(new URL("/v1/sessions", url.replace(/^http/, "ws")), "timberline.v1");
  const startedAt = performance.now();
  const sentAt: number[] = [];
  const latenciesMs: number[] = [];
  const send = (): void => {
    const id = sentAt.length;
    const records = Array.from({ length: recordsPerMessage }, record);
    sentAt.push(performance.now());
    socket.send(JSON.stringify({ kind: "append", id, log, producer: { ...producer, seq: id }, records }));
  };
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.addEventListener("message", ({ data }) => {
    const { kind, id = 0 } = JSON.parse(String(data)) as { readonly kind: string; readonly id?: number };
    if (kind === "appended") latenciesMs.push(performance.now() - (sentAt[id] ?? 0));
    else if (kind !== "welcome") reject(new Error(String(data)));
    // A slow start may use up all the time, but a result needs one message.
    if (sentAt.length === 0) send();
    while (sentAt.length < latenciesMs.length + window && hasMore(sentAt.length)) send();
    if (latenciesMs.length === sentAt.length) resolve();
  });
  socket.addEventListener("close", ({ code }) => reject(new Error(`the session ended with ${code}`)));
  await promise.finally(() => socket.close());
  return loadResult(latenciesMs, performance.now() - startedAt);
}
