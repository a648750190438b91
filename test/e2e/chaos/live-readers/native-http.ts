import { type SentEvent, sentEvents } from "../../../../scripts/live-readers/events.ts";
import type { LiveReaderPlan } from "../world/plan.ts";
import type { Connect, Observer } from "./form.ts";
import { locationHeaders, type NativeRecord, recordsUrl, seenOf } from "./native-queries.ts";
import { textsOf } from "./texts-of.ts";

/** Follows by server-sent events, and continues after the last id, like an `EventSource`. */
export function followEvents(plan: LiveReaderPlan, observer: Observer): Connect {
  let lastId: string | null = null;
  observer.begins(0);
  const take = ({ id, name, data }: SentEvent): void => {
    lastId = id ?? lastId;
    if (name === "record") observer.see(seenOf(JSON.parse(data) as NativeRecord));
    if (name === "closed") observer.ends();
  };
  return async (url, signal) => {
    const last = lastId === null ? {} : { "Last-Event-ID": lastId };
    const headers = { Accept: "text/event-stream", ...locationHeaders(plan), ...last };
    const response = await fetch(recordsUrl(plan, url, { from: "earliest" }), { headers, signal });
    if (response.status === 204) return observer.ends();
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    for await (const event of sentEvents(textsOf(response))) {
      if (signal.aborted) return;
      take(event);
    }
  };
}

interface Page {
  readonly records: readonly NativeRecord[];
  readonly next: number;
  readonly complete: boolean;
  readonly closed: boolean;
}

/** How long to wait for a page. */
const waitMs = 5_000;

/** Follows page by page, and waits for the next one. A connection carries many pages. */
export function followPages(plan: LiveReaderPlan, observer: Observer): Connect {
  let next = 0;
  observer.begins(0);
  return async (url, signal) => {
    const headers = { Accept: "application/json", ...locationHeaders(plan) };
    while (!signal.aborted) {
      const query = { from: String(next), wait: String(waitMs), max_bytes: String(plan.credit) };
      const response = await fetch(recordsUrl(plan, url, query), { headers, signal });
      if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
      const page = (await response.json()) as Page;
      next = page.next;
      for (const record of page.records) observer.see(seenOf(record));
      if (page.closed && page.complete) return observer.ends();
    }
  };
}
