import { LOG } from "./cluster.ts";
import type { Work, Works } from "./contender.ts";
import { type LoadResult, loadResult } from "./load.ts";
import { RECORD } from "./works.ts";

/** Messages in flight at once: a session takes no more than 256, and 2 MB are enough for any. */
const windowMessages = 256;
const windowRecords = 16_000;

let producers = 0;

const session = (records: number): Work => ({
  records,
  run: ({ url }, seconds) => appendBySession(url, records, seconds),
});

/** With small messages, and with large ones. */
export const sessions: Works = {
  "session-1": session(1),
  "session-10": session(10),
  "session-1000": session(1_000),
};

/** Appends as fast as one session can, with no regard for failures: it throws at the first. */
async function appendBySession(url: string, recordsPerMessage: number, seconds: number): Promise<LoadResult> {
  const until = performance.now() + seconds * 1_000;
  const window = Math.min(windowMessages, windowRecords / recordsPerMessage);
  const producer = { id: `bench-${process.pid}-${producers++}`, epoch: 0 };
  const socket = new WebSocket(new URL("/v1/sessions", url.replace(/^http/, "ws")), "timberline.v1");
  const startedAt = performance.now();
  const sentAt: number[] = [];
  const latenciesMs: number[] = [];
  const send = (): void => {
    const id = sentAt.length;
    const records = Array.from({ length: recordsPerMessage }, () => ({ data: RECORD }));
    sentAt.push(performance.now());
    socket.send(
      JSON.stringify({ kind: "append", id, log: LOG, producer: { ...producer, seq: id }, records }),
    );
  };
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.addEventListener("message", ({ data }) => {
    const { kind, id = 0 } = JSON.parse(String(data)) as { readonly kind: string; readonly id?: number };
    if (kind === "appended") latenciesMs.push(performance.now() - (sentAt[id] ?? 0));
    else if (kind !== "welcome") reject(new Error(String(data)));
    // A slow start may use up all the time, but a result needs one message.
    if (sentAt.length === 0) send();
    while (sentAt.length < latenciesMs.length + window && performance.now() < until) send();
    if (latenciesMs.length === sentAt.length) resolve();
  });
  socket.addEventListener("close", ({ code }) => reject(new Error(`the session ended with ${code}`)));
  await promise.finally(() => socket.close());
  return loadResult(latenciesMs, performance.now() - startedAt);
}
