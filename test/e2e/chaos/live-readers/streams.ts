import { type SentEvent, sentEvents } from "../../../../scripts/live-readers/events.ts";
import type { LiveReaderPlan } from "../world/plan.ts";
import type { Connect, Observer } from "./form.ts";
import { locationHeaders } from "./native-queries.ts";
import { StreamRecords } from "./stream-records.ts";
import { textsOf } from "./texts-of.ts";

/** The position of a reader, as the server reported it. */
interface Position {
  offset: string;
  cursor: string | null;
}

interface Control {
  readonly streamNextOffset: string;
  readonly streamCursor?: string;
  readonly streamClosed?: boolean;
}

function streamUrl(plan: LiveReaderPlan, url: string, live: string, { offset, cursor }: Position): URL {
  const stream = new URL(`/v1/stream/${plan.log.name}`, url);
  const query = cursor === null ? { offset, live } : { offset, live, cursor };
  stream.search = String(new URLSearchParams(query));
  return stream;
}

/**
 * Follows a stream by server-sent events (Durable Streams §5.8). Data without a following control event does
 * not count.
 */
export function followStreamEvents(plan: LiveReaderPlan, observer: Observer): Connect {
  const at: Position = { offset: "-1", cursor: null };
  const records = new StreamRecords(plan.log.kind, observer);
  observer.begins(0);
  return async (url, signal) => {
    const headers = locationHeaders(plan);
    const response = await fetch(streamUrl(plan, url, "sse", at), { headers, signal });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    let unconfirmed: SentEvent[] = [];
    for await (const event of sentEvents(textsOf(response))) {
      if (signal.aborted) return;
      if (event.name === "data") unconfirmed.push(event);
      if (event.name !== "control") continue;
      const control = JSON.parse(event.data) as Control;
      at.offset = control.streamNextOffset;
      at.cursor = control.streamCursor ?? at.cursor;
      for (const { data } of unconfirmed) records.takeEvent(data);
      unconfirmed = [];
      if (control.streamClosed === true) return observer.ends();
    }
  };
}

/** Follows a stream by long polls (Durable Streams §5.7). */
export function followStreamPolls(plan: LiveReaderPlan, observer: Observer): Connect {
  const at: Position = { offset: "-1", cursor: null };
  const records = new StreamRecords(plan.log.kind, observer);
  observer.begins(0);
  return async (url, signal) => {
    while (!signal.aborted) {
      const headers = locationHeaders(plan);
      const response = await fetch(streamUrl(plan, url, "long-poll", at), { headers, signal });
      const text = await response.text();
      if (!response.ok) throw new Error(`${response.status} ${text}`);
      at.offset = response.headers.get("Stream-Next-Offset") ?? at.offset;
      at.cursor = response.headers.get("Stream-Cursor") ?? at.cursor;
      if (text !== "") records.takeBody(text);
      if (response.headers.get("Stream-Closed") === "true") return observer.ends();
    }
  };
}
