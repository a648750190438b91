import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isProblem } from "../../client/errors.ts";
import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { Position } from "../../client/reading.ts";
import { count } from "../../client/wording/text.ts";
import { instantOf } from "../../protocol/http/instant.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useSession } from "../session.ts";
import { Check, Failure, submitTo } from "../widgets.tsx";
import { contains, RecordItem, type ShownRecord, shownOf } from "./record-item.tsx";

/** The records of a log: as they come, or from any position. */
export function RecordsPane(view: RecordsView) {
  const [filter, setFilter] = useState("");
  const [isOpen, setOpen] = useState(false);
  const { kind, records, error, isClosed, go } = view;
  const isLive = kind === "live";
  const shown = filter === "" ? records : records.filter((record) => contains(record, filter.toLowerCase()));
  const list = useScrolling(records, kind !== "page");
  return (
    <section class="box pane" aria-labelledby="records">
      <div class="row tools">
        <h2 id="records">Records</h2>
        <State {...view} />
        <button
          type="button"
          onClick={() => go({ kind: isLive ? "paused" : "live" })}
          disabled={isLive && isClosed}
        >
          {isLive ? "Pause" : "Follow"}
        </button>
        <Paging {...view} />
      </div>
      <div class="row tools">
        {" "}
        <input
          type="search"
          aria-label="Show only those of these records that contain"
          placeholder="Filter"
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <span class="soft" role="status">
          {filter !== "" && `${shown.length} of ${count(records.length, "record")}`}
        </span>
        <Check label="Open all" type="checkbox" checked={isOpen} onChange={() => setOpen(!isOpen)} />
        <GoTo {...view} />
      </div>
      <Failure of={error} />
      <div class="records" ref={list}>
        {shown.length > 0 ? (
          <ol>
            {shown.map((record) => (
              <RecordItem key={record.seq} record={record} isOpen={isOpen} />
            ))}
          </ol>
        ) : (
          <p class="soft">{emptyText(view, filter)}</p>
        )}
      </div>
    </section>
  );
}

/**
 * Scrolls the list. A page begins at its top. A followed log begins at its end, and stays there while it grows, unless the
 * person has scrolled away.
 */
function useScrolling(records: readonly unknown[], isFollowed: boolean) {
  const list = useRef<HTMLDivElement>(null);
  const wasFollowed = useRef(false);
  // The scroll position before this change is drawn.
  const { scrollHeight = 0, scrollTop = 0, clientHeight = 0 } = list.current ?? {};
  const isAtEnd = scrollHeight - scrollTop - clientHeight < 10;
  useLayoutEffect(() => {
    if (list.current === null) return;
    if (!isFollowed) list.current.scrollTop = 0;
    else if (isAtEnd || !wasFollowed.current) list.current.scrollTop = list.current.scrollHeight;
    wasFollowed.current = isFollowed;
  }, [records]);
  return list;
}

/** The buttons for earlier and later records. */
function Paging({ records, kind, description: { earliest, tail }, go }: RecordsView) {
  const first = records[0]?.seq ?? 0;
  const next = (records.at(-1)?.seq ?? tail) + 1;
  const goEarlier = (): void => go({ kind: "page", from: Math.max(0, first - pageSize), until: first });
  const goLater = (): void => go({ kind: "page", from: next });
  return (
    <>
      <button type="button" onClick={goEarlier} disabled={first <= earliest}>
        Earlier
      </button>
      <button type="button" onClick={goLater} disabled={kind === "live" || next >= tail}>
        Later
      </button>
    </>
  );
}

/** Whether new records appear by themselves, as far as the dashboard knows. */
function State({ kind, isClosed, isLoaded, description: { earliest, tail } }: RecordsView) {
  const { offlineSince } = useSession();
  const { isLeaderless } = useClusterState();
  if (isClosed) return <span class="state">closed</span>;
  if (kind !== "live") return <span class="state">{kind === "paused" ? "paused" : "not live"}</span>;
  if (offlineSince !== null) return <span class="state warning">not connected</span>;
  if (isLeaderless) return <span class="state warning">no leader: these may not be the newest</span>;
  if (!isLoaded && earliest < tail) return <span class="state">waiting for records</span>;
  return <span class="state live">live</span>;
}

function emptyText({ kind, records, isLoaded, description }: RecordsView, filter: string): string {
  if (filter !== "" && records.length > 0) return `None of these records contains “${filter}”.`;
  if (description.earliest === description.tail) return "The log has no records now.";
  return isLoaded && kind === "page" ? "There is no record from there on." : "";
}

/** Goes to a record by its number, or to the first record since a given time. */
function GoTo({ go }: RecordsView) {
  const check = (input: HTMLInputElement): void =>
    input.setCustomValidity(
      positionIn(input.value) === null ? "A number, or a time like 2026-01-31 08:00" : "",
    );
  const submit = submitTo(({ position = "" }) => go({ kind: "page", from: positionIn(position) ?? 0 }));
  return (
    <form class="row go-to" onSubmit={submit}>
      <input
        name="position"
        aria-label="Go to a record number, or a time"
        placeholder="Number or time"
        required
        enterkeyhint="go"
        onInput={({ currentTarget }) => check(currentTarget)}
      />
      <button type="submit">Go to</button>
    </form>
  );
}

/** Parses a record number or a time; null if the text is neither. A time without a zone is local. */
function positionIn(text: string): Position | null {
  const number = text.replace(/[\s,]/g, "");
  if (/^\d+$/.test(number)) return Number(number);
  const [, date, clock = "00:00"] = /^([\d-]+)(?:[ T]([\d:]+))?$/.exec(text.trim()) ?? [];
  const time = instantOf(date === undefined ? text.trim() : `${date}T${clock}Z`);
  if (time === null) return null;
  return { time: date === undefined ? time : Date.parse(`${date}T${clock}`) };
}

/** How many records a page has, and how many older ones are shown with the live ones. */
const pageSize = 100;
/** The most live records and characters that are kept. The last record always stays. */
const live = { records: 250, characters: 16_777_216 };
/** About how many stored bytes are loaded when the person begins to follow a log. */
const beginBytes = 2_097_152;
/** How long live records are collected before they appear, ms. */
const flushMs = 200;

/** What is shown: the end of the log as it grows, that end while it is paused, or a page at another position. */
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

interface RecordsView extends Shown {
  readonly kind: Viewport["kind"];
  /** The description of the log, updated from the live records. */
  readonly description: LogDescription;
  readonly go: (viewport: Viewport) => void;
}

/** The records of a log that a person reads, and the moves to other records. Any node serves them, even without a leader. */
export function useRecords(log: Log, description: LogDescription): RecordsView {
  const [viewport, setViewport] = useState<Viewport>({ kind: "live" });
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
  const { seq, timestamp } = records.at(-1) ?? { seq: -1, timestamp: 0 };
  return {
    ...log,
    tail: Math.max(log.tail, seq + 1),
    timestamp: Math.max(log.timestamp, timestamp),
    closed: log.closed || isClosed,
  };
}

/** How many of the last records are loaded when the person begins to follow a log: fewer if they are large. */
function firstCount({ bytes, earliest, tail }: LogDescription): number {
  const average = bytes / Math.max(1, tail - earliest);
  return Math.ceil(Math.min(pageSize, beginBytes / Math.max(1, average)));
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
      timer ??= setTimeout(flush, flushMs);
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
  const options = { limit: pageSize, consistency: "local", signal, ...range } as const;
  const page = await log.page({ ...options, from }).catch((error) => {
    // These records are trimmed, so show the earliest ones that remain.
    if (isProblem(error, "trimmed")) return log.page(options);
    throw error;
  });
  show({ records: page.records.map(shownOf) });
}
