import { useEffect, useState } from "preact/hooks";
import { retentionText } from "../../wording/settings.ts";
import { rounded, size } from "../../wording/text.ts";
import { Failure } from "../failure.tsx";
import { url, useTimberline } from "../session.ts";
import { Time } from "../time.tsx";
import { LogLink } from "./log-name.tsx";
import { NewLog } from "./new-log.tsx";
import { type ListedLog, type ListPlace, type LogsAt, type Order, orders, useLogs } from "./use-logs.ts";

/** A search begins when nothing was typed for this long, ms. */
const typingMs = 200;

const start: ListPlace = { order: "name", prefix: null, contains: "", cursors: [] };

/** All logs, a page at a time, found by their names, their size or their last change. */
export function LogList() {
  // The browser keeps the place for the way back from a log.
  const [place, setPlace] = useState<ListPlace>(history.state ?? start);
  const { value, error } = useLogs(place);
  const go = (next: ListPlace): void => {
    history.replaceState(next, "");
    setPlace(next);
  };
  return (
    <>
      <div class="row">
        <h1 class="grow">Logs</h1>
        <NewLog prefix={value?.prefix ?? ""} />
      </div>
      <Search place={place} prefix={place.prefix ?? value?.prefix ?? ""} go={go} />
      <Failure of={error} />
      {value && value.logs.length > 0 && <LogTable logs={value.logs} />}
      <div role="status" class="soft">
        {value?.place === place && value.logs.length === 0 && <NothingFound at={place} />}
      </div>
      {value && <Pager at={value} isCurrent={value.place === place} go={go} />}
    </>
  );
}

function NothingFound({ at: { prefix, contains, cursors } }: { readonly at: ListPlace }) {
  const { name } = useTimberline().cluster();
  if (cursors.length > 0) return <p>There are no more logs.</p>;
  if (contains || prefix) return <p>No log has such a name.</p>;
  const target = `--url ${url.href.replace(/\/$/, "")}${name === "main" ? "" : ` --cluster ${name}`}`;
  return (
    <div class="card first">
      <p>There are no logs yet. This makes one, with a first record:</p>
      <pre>{`echo 'first light' | npx timberline append hello ${target}`}</pre>
    </div>
  );
}

interface SearchProps {
  readonly place: ListPlace;
  readonly prefix: string;
  readonly go: (place: ListPlace) => void;
}

function Search({ place, prefix, go }: SearchProps) {
  const [typed, setTyped] = useState<Partial<ListPlace>>({});
  useEffect(() => {
    if (Object.keys(typed).length === 0) return;
    const timer = setTimeout(() => go({ ...place, ...typed, cursors: [] }), typingMs);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <search class="row">
      <input
        type="search"
        class="grow"
        aria-label="Logs whose names contain"
        placeholder="Search names"
        value={typed.contains ?? place.contains}
        onInput={({ currentTarget }) => setTyped({ ...typed, contains: currentTarget.value.trim() })}
      />
      <input
        type="search"
        class="minor"
        aria-label="Logs whose names begin with"
        placeholder="Begins with"
        value={typed.prefix ?? prefix}
        onInput={({ currentTarget }) => setTyped({ ...typed, prefix: currentTarget.value.trim() })}
      />
      <select
        aria-label="Order"
        value={place.order}
        onChange={({ currentTarget }) => go({ ...place, order: currentTarget.value as Order, cursors: [] })}
      >
        {Object.entries(orders).map(([order, name]) => (
          <option key={order} value={order}>
            {name}
          </option>
        ))}
      </select>
    </search>
  );
}

function LogTable({ logs }: { readonly logs: readonly ListedLog[] }) {
  return (
    <div class="table">
      <table class="logs">
        <thead>
          <tr>
            <th>Name</th>
            <th class="number">Records</th>
            <th class="number minor">Per second</th>
            <th class="number">Size</th>
            <th class="minor">Keeps</th>
            <th>Last change</th>
          </tr>
        </thead>
        <tbody>
          {logs.map((log) => (
            <tr key={log.name}>
              <td class="head">
                <LogLink to={log.name} />
                {log.fork && <span class="tag">fork</span>}
                {log.closed && <span class="tag">closed</span>}
              </td>
              <td class="number" data-unit={log.tail - log.earliest === 1 ? "record" : "records"}>
                {(log.tail - log.earliest).toLocaleString("en")}
              </td>
              <td class="number minor">{log.rate === null ? "" : rounded(log.rate)}</td>
              <td class="number">{size(log.bytes)}</td>
              <td class="minor">{retentionText(log.retention)}</td>
              <td>
                <Time at={log.timestamp} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface PagerProps {
  readonly at: LogsAt;
  /** The page that was asked for last is there. */
  readonly isCurrent: boolean;
  readonly go: (place: ListPlace) => void;
}

function Pager({ at: { place, cursor }, isCurrent, go }: PagerProps) {
  const { cursors } = place;
  if (cursors.length === 0 && cursor === null) return null;
  const turn = (to: readonly string[]): void => {
    go({ ...place, cursors: to });
    scrollTo(0, 0);
  };
  return (
    <nav class="row" aria-label="Pages">
      <button
        type="button"
        disabled={!isCurrent || cursors.length === 0}
        onClick={() => turn(cursors.slice(0, -1))}
      >
        Previous
      </button>
      <button
        type="button"
        disabled={!isCurrent || cursor === null}
        onClick={() => cursor !== null && turn([...cursors, cursor])}
      >
        Next
      </button>
      <span class="soft">Page {cursors.length + 1}</span>
    </nav>
  );
}
