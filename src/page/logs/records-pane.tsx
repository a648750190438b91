import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LogDescription } from "../../client/log-description.ts";
import { count } from "../../wording/text.ts";
import { useClusterNow } from "../cluster-now.tsx";
import { Failure } from "../failure.tsx";
import { GoTo } from "./go-to.tsx";
import { RecordItem } from "./record-item.tsx";
import { contains } from "./record-text.ts";
import type { Reading } from "./use-records.ts";

interface RecordsPaneProps {
  readonly reading: Reading;
  readonly description: LogDescription;
}

/** The records of a log: as they come, or from any place. */
export function RecordsPane({ reading, description }: RecordsPaneProps) {
  const [filter, setFilter] = useState("");
  const [isOpen, setOpen] = useState(false);
  const { kind, records, error } = reading;
  const shown = filter === "" ? records : records.filter((record) => contains(record, filter.toLowerCase()));
  const list = useScrolling(records, kind !== "page");
  return (
    <section aria-labelledby="records">
      <div class="row tools">
        <h2 id="records">Records</h2>
        <State reading={reading} description={description} />
        {kind === "live" ? (
          <button type="button" onClick={reading.pause} disabled={reading.isClosed}>
            Pause
          </button>
        ) : (
          <button type="button" onClick={reading.follow}>
            Follow
          </button>
        )}
        <Moves reading={reading} description={description} />
        <span class="soft grow" role="status">
          {filter !== "" && `${shown.length} of ${count(records.length, "record")}`}
        </span>
        <input
          type="search"
          aria-label="Show only those of these records that contain"
          placeholder="Filter"
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
        <label class="check">
          <input
            type="checkbox"
            checked={isOpen}
            onChange={({ currentTarget }) => setOpen(currentTarget.checked)}
          />
          Open all
        </label>
        <GoTo go={reading.goTo} />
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
          <p class="soft">{emptyText(reading, description, filter)}</p>
        )}
      </div>
    </section>
  );
}

/**
 * The list's own scrolling: a page begins at its top. What is followed begins at its end, and stays there while it grows, unless the
 * person looks at something else in it.
 */
function useScrolling(records: readonly unknown[], isFollowed: boolean) {
  const list = useRef<HTMLDivElement>(null);
  const wasFollowed = useRef(false);
  // As it is before this change is drawn.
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

/** The ways to the neighbours of what is shown. */
function Moves({ reading, description }: RecordsPaneProps) {
  const { records, kind } = reading;
  const first = records[0]?.seq ?? 0;
  const last = records.at(-1)?.seq ?? Number.POSITIVE_INFINITY;
  return (
    <>
      <button type="button" onClick={reading.goEarlier} disabled={first <= description.earliest}>
        Earlier
      </button>
      <button
        type="button"
        onClick={reading.goLater}
        disabled={kind === "live" || last + 1 >= description.tail}
      >
        Later
      </button>
    </>
  );
}

/** Whether new records appear by themselves, as far as the page knows. */
function State({ reading, description: { earliest, tail } }: RecordsPaneProps) {
  const { kind, isClosed, isLoaded } = reading;
  const { silentSince, isLeaderless } = useClusterNow();
  if (isClosed) return <span class="state">closed</span>;
  if (kind !== "live") return <span class="state">{kind === "paused" ? "paused" : "not live"}</span>;
  if (silentSince !== null) return <span class="state warning">not connected</span>;
  if (isLeaderless) return <span class="state warning">no leader: these may not be the newest</span>;
  if (!isLoaded && earliest < tail) return <span class="state">waiting for records</span>;
  return <span class="state live">live</span>;
}

function emptyText(reading: Reading, { earliest, tail }: LogDescription, filter: string): string {
  if (filter !== "" && reading.records.length > 0) return `None of these records contains “${filter}”.`;
  if (earliest === tail) return "The log has no records now.";
  return reading.isLoaded && reading.kind === "page" ? "There is no record from there on." : "";
}
