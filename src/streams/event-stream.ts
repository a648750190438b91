import { Problem } from "../http/problem.ts";
import type { LogId } from "../log/types.ts";
import { lastsWithin } from "../routing/visit.ts";
import { isEnd } from "../transport/answers.ts";
import type { Page } from "../transport/protocol.ts";

/** How long an event stream lasts, ms. Then its reader connects again, maybe to a nearer node (§10.2). */
export const STREAM_MS = 60_000;

/** How long it is silent before it sends a sign of life, ms. */
const QUIET_MS = 15_000;

/** The pages of one event stream. Each takes a few subrequests, and a request has 1,000 of them on the free plan. */
const PAGES_MAX = 250;

/** The parts of an event stream. */
export interface EventSource {
  /** When it must end, ms; null: when its time is over. */
  readonly expiresAt: number | null;
  /** The present time, ms. */
  now(): number;
  /** Reads the page from `seq` on, and waits up to `waitMs` if it is empty. It may return an empty page early. */
  follow(seq: number, waitMs: number): Promise<Page>;
  eventsOf(page: Page): string;
  /** No more pages are needed. */
  close(): void;
}

const utf8 = new TextEncoder();

/**
 * The pages of a stream from `first` on, as events. The next page is read only when the reader has taken the last one,
 * so that a slow reader costs no memory. It ends with a closed stream, when its time or its pages are used up,
 * when its token expires, when another life of the stream begins, and when a page can't be read: a new request then learns why.
 */
export function eventStream(first: Page, source: EventSource): ReadableStream<Uint8Array> {
  const deadline = Math.min(
    source.now() + lastsWithin(first.state, STREAM_MS),
    source.expiresAt ?? Number.POSITIVE_INFINITY,
  );
  // No page is kept once it is sent, so a waiting reader costs almost no memory.
  let ready: Page | null = first;
  let reading: Promise<Page | null> = Promise.resolve(null);
  let seq: number = first.next;
  const { log } = first;
  let pages = 0;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (ready === null) reading = nextPage(source, log, seq, deadline);
        const page = ready ?? (await reading);
        reading = Promise.resolve(null);
        ready = null;
        if (page !== null) controller.enqueue(utf8.encode(source.eventsOf(page)));
        seq = page?.next ?? seq;
        pages += 1;
        if (page !== null && !isEnd(page) && source.now() < deadline && pages < PAGES_MAX) return;
        source.close();
        controller.close();
      },
      // To close during a wait would look like a lost node, and the wait would go on at another.
      cancel: () => void reading.finally(() => source.close()).catch(() => {}),
    },
    { highWaterMark: 0 },
  );
}

/** Null if there is no next page, or if the time was over while the reader took the last one. */
async function nextPage(
  source: EventSource,
  log: LogId,
  seq: number,
  deadline: number,
): Promise<Page | null> {
  const leftMs = deadline - source.now();
  if (leftMs <= 0) return null;
  try {
    const page = await source.follow(seq, Math.min(QUIET_MS, leftMs));
    return page.log === log ? page : null;
  } catch (error) {
    if (error instanceof Problem) return null;
    throw error;
  }
}
