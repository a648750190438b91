import { useEffect, useState } from "preact/hooks";
import { isProblem } from "../../client/errors.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { Position } from "../../client/reading.ts";
import { type ShownRecord, shownOf } from "./record-item.tsx";

/** How many records a page has, and how many older ones are shown with the live ones. */
export const PAGE_SIZE = 100;
/** The most live records and characters that are kept. The last record always stays. */
const live = { records: 250, characters: 16_777_216 };
/** About how many stored bytes are loaded when the person begins to follow a log. */
const BEGIN_BYTES = 2_097_152;
/** How long live records are collected before they appear, ms. */
const FLUSH_MS = 200;

/**
 * What is shown: the end of the log as it grows, that end while it is paused, or a page at another position.
 */
type Viewport = { readonly kind: "live" | "paused" } | PageViewport;

interface PageViewport {
  readonly kind: "page";
  readonly from: Position;
  readonly until?: number;
}

interface Shown {
  readonly records: readonly ShownRecord[];
  /** The answer to the last move has come. */
  readonly isLoaded: boolean;
  /** The log is closed, and all of it was read. */
  readonly isClosed: boolean;
  readonly error: unknown;
}

/** Shows a change of the records, or of their state. */
type Show = (part: Partial<Shown>) => void;

const notLoaded = { isLoaded: false, isClosed: false, error: undefined };

export interface RecordsView extends Shown {
  readonly kind: Viewport["kind"];
  /** The description of the log, updated from the live records. */
  readonly description: LogDescription;
  readonly go: (viewport: Viewport) => void;
}

/**
 * The records of a log that a person reads, and the moves to other records. Any node serves them, even
 * without a leader. They begin at the record `linked`, or else at the log's end.
 */
export function useRecords(log: Log, description: LogDescription, linked: number | null): RecordsView {
  const [viewport, setViewport] = useState<Viewport>(
    linked === null ? { kind: "live" } : { kind: "page", from: linked },
  );
  const [shown, setShown] = useState<Shown>({ records: [], ...notLoaded });
  useEffect(() => {
    if (viewport.kind === "paused") return;
    const stop = new AbortController();
    const show: Show = (part) => {
      if (!stop.signal.aborted) setShown((before) => ({ ...before, ...part, isLoaded: true }));
    };
    setShown((before) => ({ ...before, ...notLoaded }));
    const reading =
      viewport.kind === "page"
        ? readViewport(log, viewport, stop.signal, show)
        : followEnd(log, firstCount(description), stop.signal, show);
    reading.catch((error) => show({ error }));
    return () => stop.abort();
  }, [log.name, viewport]);
  return { ...shown, kind: viewport.kind, description: withUpdates(description, shown), go: setViewport };
}

/** Updates a description from the live records, which are newer than the last poll. */
function withUpdates(log: LogDescription, { records, isClosed }: Shown): LogDescription {
  const seq = records.at(-1)?.seq ?? -1;
  return {
    ...log,
    tail: Math.max(log.tail, seq + 1),
    closed: log.closed || isClosed,
  };
}

/**
 * How many of the last records are loaded when the person begins to follow a log: fewer if they are large.
 */
function firstCount({ bytes, earliest, tail }: LogDescription): number {
  const average = bytes / Math.max(1, tail - earliest);
  return Math.ceil(Math.min(PAGE_SIZE, BEGIN_BYTES / Math.max(1, average)));
}

async function followEnd(log: Log, length: number, signal: AbortSignal, show: Show): Promise<void> {
  const last: ShownRecord[] = [];
  let characters = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const flush = (): void => {
    timer = undefined;
    show({ records: [...last] });
  };
  try {
    for await (const record of log.tail({ from: { last: length }, consistency: "local", signal })) {
      const shown = shownOf(record);
      last.push(shown);
      characters += shown.text.length;
      while (last.length > 1 && (last.length > live.records || characters > live.characters))
        characters -= last.shift()?.text.length ?? 0;
      timer ??= setTimeout(flush, FLUSH_MS);
    }
    show({ records: last, isClosed: true });
  } finally {
    clearTimeout(timer);
  }
}

async function readViewport(
  log: Log,
  { from, until }: PageViewport,
  signal: AbortSignal,
  show: Show,
): Promise<void> {
  const range = until === undefined ? {} : { until };
  const options = { limit: PAGE_SIZE, consistency: "local", signal, ...range } as const;
  const page = await log.page({ ...options, from }).catch((error) => {
    // These records are trimmed, so show the earliest ones that remain.
    if (isProblem(error, "trimmed")) return log.page(options);
    throw error;
  });
  show({ records: page.records.map(shownOf) });
}
