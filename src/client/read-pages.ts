// Reads a range of a log page by page. Many loops leave within their first page, and cost one small request.
// The others get larger pages, and stay one page ahead of their caller (decision 79).

import type { Connection } from "./connection.ts";
import { eitherSignal } from "./pause.ts";
import {
  fetchLinesPage,
  type LinesPage,
  type PageOptions,
  type PageRequest,
  type ProgressOptions,
  parsePageHeaders,
  positionAfter,
  type ResumePoint,
} from "./reading.ts";

/** The most records that the API puts into a page. Its limit of a mebibyte still applies. */
const LATER_RECORDS = 10_000;

type PageAt<Found> = (request: PageRequest) => Promise<Found>;

/**
 * Yields pages up to `until`, but not beyond the tail reported by the first page. So the loop ends even if
 * writers are faster than the reader. Pages after the first get `laterOptions` too.
 */
export async function* readPages<Found extends ResumePoint & { readonly tail: number }>(
  options: PageOptions & ProgressOptions,
  pageAt: PageAt<Found>,
  laterOptions: PageOptions = { limit: LATER_RECORDS },
): AsyncGenerator<Found, void, undefined> {
  let page = await pageAt(options);
  const until = Math.min(options.until ?? page.tail, page.tail);
  const later = new LaterPages({ ...laterOptions, ...options, until }, pageAt);
  try {
    for (;;) {
      yield page;
      options.onProgress?.({ seq: page.next, epoch: page.epoch });
      if (page.next >= until) return;
      page = await later.after(page);
    }
  } finally {
    later.end();
  }
}

/** All records as lines, page by page. `limit` applies to each page. */
export function readLines(
  connection: Connection,
  path: string,
  options: PageOptions,
): AsyncGenerator<LinesPage, void, undefined> {
  // We add no limit of our own, because the route `export` would refuse it.
  return readPages(options, (range) => fetchLinesPage(connection, path, range), {});
}

interface PageInFlight<Found> {
  readonly start: ResumePoint;
  /** Where the page ends, as soon as its headers say so. Null if they never do. */
  readonly end: Promise<ResumePoint | null>;
  readonly page: Promise<Found>;
}

/** Asks for the next page when the headers of one arrive, so the server works while the client parses. */
class LaterPages<Found> {
  readonly #range: PageOptions & { readonly until: number };
  readonly #pageAt: PageAt<Found>;
  #ahead: (PageInFlight<Found> & { readonly stop: AbortController }) | null = null;

  constructor(range: PageOptions & { readonly until: number }, pageAt: PageAt<Found>) {
    this.#range = range;
    this.#pageAt = pageAt;
  }

  async after(start: ResumePoint): Promise<Found> {
    const ahead = this.#ahead;
    // Suppose that a page broke off after its headers. Its retry may have ended at another record.
    if (ahead?.start.next === start.next && ahead.start.epoch === start.epoch) {
      // Suppose that the caller needs ten minutes for a page, and the cluster is down for two of them. That
      // must not end the loop. So an early request is only tried once, and is repeated when its turn comes.
      const page = await this.#receive(ahead).catch(() => null);
      if (page !== null) return page;
    }
    this.end();
    return this.#receive(this.#request(start));
  }

  /** Aborts the request that is ahead. */
  end(): void {
    this.#ahead?.stop.abort();
    this.#ahead = null;
  }

  async #receive({ end, page }: PageInFlight<Found>): Promise<Found> {
    const next = await end;
    this.#ahead = next !== null && next.next < this.#range.until ? this.#requestEarly(next) : null;
    return page;
  }

  #requestEarly(start: ResumePoint) {
    const stop = new AbortController();
    const signal = eitherSignal(this.#range.signal, stop.signal);
    return { ...this.#request(start, { signal, retryForMs: 0 }), stop };
  }

  #request(start: ResumePoint, overrides?: PageRequest): PageInFlight<Found> {
    let found: (end: ResumePoint | null) => void = () => {};
    const end = new Promise<ResumePoint | null>((resolve) => {
      found = resolve;
    });
    const onHeaders = (headers: Headers): void => {
      const next = headers.get("Timberline-Next");
      if (next !== null) found({ next: Number(next), ...parsePageHeaders(headers) });
    };
    const page = this.#pageAt({ ...this.#range, from: positionAfter(start), onHeaders, ...overrides });
    const settled = (): void => found(null);
    page.then(settled, settled);
    return { start, end, page };
  }
}
