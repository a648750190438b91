// What a live reader needs without a session: event streams, and a limit on the requests that stay open.

import { startPlainTimer } from "../isolate/timers.ts";
import { parseRecord, type WireRecord } from "./codec.ts";
import type { Connection, QueryParameters } from "./connection.ts";
import { readTextChunks } from "./failure.ts";
import { pause, whenAborted } from "./pause.ts";
import type { LiveEnd, LiveUpdate, LiveUpdates } from "./reading.ts";
import type { Mailbox } from "./state-mailbox.ts";

/** Over HTTP/1.1 a browser opens six connections to a host, and the page needs some for its own requests. */
const HELD_MAX = 3;
/** The time between two short polls of one reader, and between those of any two readers. */
const shortPollMs = { reader: 1_000, page: 100 };

/** The event streams and long polls of all clients in this page, which share the browser's connections. */
const held = new Set<object>();

/** The latest turn that a short poll has got, by `performance.now()`. A simulated clock must reset it. */
export const shortPolls = { lastAt: 0 };

/** Tries to take a permit for an event stream or a long poll. It lasts until the signal aborts. */
export function tryReserveConnection(connection: Connection, signal: AbortSignal): boolean {
  if (Reflect.get(globalThis, "location") === undefined) return true;
  if (held.size >= HELD_MAX && !isMultiplexed(connection)) return false;
  held.add(signal);
  whenAborted(signal, () => held.delete(signal));
  return true;
}

/** Whether the browser reports HTTP/2 or later, where requests share a connection (W3C Resource Timing). */
function isMultiplexed(connection: Connection): boolean {
  const root = connection.url("");
  const last = performance.getEntriesByType("resource").findLast(({ name }) => name.startsWith(root));
  return /^h[23]/.test(Object(last).nextHopProtocol);
}

/** Waits until a reader without a permit may ask for new records. */
export function shortPollTurn(signal: AbortSignal): Promise<void> {
  const now = performance.now();
  shortPolls.lastAt = Math.max(now + shortPollMs.reader, shortPolls.lastAt + shortPollMs.page);
  return pause(shortPolls.lastAt - now, signal);
}

/** The keep-alive interval that we request for an idle event stream. The server may take twice as long. */
const BEAT_MS = 10_000;
/** An event stream that is silent for this long has been lost, or is being buffered by a proxy. */
const SILENCE_MS = 25_000;

/** Follows a log by server-sent events (HTML Standard §9.2). The events are read at the caller's pace. */
export async function* followEvents(
  connection: Connection,
  path: string,
  query: QueryParameters,
  signal: AbortSignal,
): LiveUpdates {
  try {
    for await (const events of eventTexts(connection, path, query, signal)) yield* updatesOf(events);
  } catch {
    // The connection is lost.
  }
}

/** Fills a mailbox from a state's event stream. It never waits for the reader, so no old states queue up. */
export async function receiveStateEvents(
  connection: Connection,
  path: string,
  mailbox: Mailbox,
): Promise<void> {
  let isOpen = false;
  try {
    for await (const events of eventTexts(connection, path, {}, mailbox.ended)) {
      let name = "";
      for (const line of events.split("\n")) {
        if (line.startsWith("event: ")) name = line.slice(7);
        else if (line.startsWith("data: ") && name === "state") mailbox.put(JSON.parse(line.slice(6)));
        isOpen ||= name === "state";
        if (line === "event: deleted") mailbox.end("deleted");
      }
    }
    // The server ends the stream whenever the state needs a read, for example after a deployment.
    mailbox.end(isOpen ? "done" : "unopened");
  } catch {
    mailbox.end(isOpen ? "lost" : "unopened");
  }
}

/** Yields the text of complete events, or nothing after a refusal. Throws if the stream breaks. */
async function* eventTexts(
  connection: Connection,
  path: string,
  query: QueryParameters,
  signal: AbortSignal,
): AsyncGenerator<string, void, undefined> {
  const lost = new AbortController();
  const lose = (): void => lost.abort();
  const release = whenAborted(signal, lose);
  const releaseLogin = connection.login.whenEnded(lose);
  const request = { path, query: { ...query, wait: BEAT_MS }, headers: { Accept: "text/event-stream" } };
  // The server sends its first bytes immediately, so the first timeout can be shorter.
  let cancelTimer = startPlainTimer(BEAT_MS, lose);
  try {
    const init = connection.initOf(request, await connection.token(lost.signal));
    const { ok, body } = await connection.send(request, init, lost.signal);
    let rest = "";
    for await (const piece of readTextChunks(ok ? body : null, lost.signal)) {
      cancelTimer();
      const text = rest + piece;
      // Only whole events are used. If the connection breaks within an event, that event is read again later.
      const end = text.lastIndexOf("\n\n") + 1;
      // No blank line follows a keep-alive comment, so those of a quiet log would pile up here.
      rest = text.slice(end).replace(/^\n?(:.*\n)+/, "");
      yield text.slice(0, end);
      cancelTimer = startPlainTimer(SILENCE_MS, lose);
    }
  } finally {
    cancelTimer();
    release();
    releaseLogin();
    lose();
  }
}

/**
 * Parses complete events into records, followed by the end of the log if it has come. This relies on our
 * server giving each event a name and a single data line.
 */
function updatesOf(events: string): readonly (LiveUpdate | LiveEnd)[] {
  const records: WireRecord[] = [];
  let name = "";
  let id = "";
  for (const line of events.split("\n")) {
    if (line.startsWith("event: ")) name = line.slice(7);
    else if (line.startsWith("id: ")) id = line;
    else if (name === "closed" || name === "deleted") break;
    else if (line.startsWith("data: ") && name === "record") records.push(parseRecord(line.slice(6)));
  }
  const [, epoch] = id.split("@");
  const update = { records, ...(epoch && { epoch: Number(epoch) }) };
  return name === "closed" || name === "deleted" ? [update, name] : [update];
}
