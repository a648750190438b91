import { useEffect, useRef, useState } from "preact/hooks";
import type { LogDescription } from "../../client/log-description.ts";
import type { LogsPage } from "../../client/timberline.ts";
import { retentionText } from "../../client/wording/settings.ts";
import { rounded, size } from "../../client/wording/text.ts";
import { type Query, useQuery } from "../hooks.ts";
import { logHref, url, useSession } from "../session.ts";
import { ChangeButton, Check, type Column, Failure, Field, type Fields, Table, Time } from "../widgets.tsx";
import { RetentionFields, retentionIn } from "./log-actions.tsx";
import { LogLink, LogView } from "./log-view.tsx";

export function Logs({ rest: name }: { readonly rest: string }) {
  return name === "" ? <LogList /> : <LogView name={name} />;
}

/** A search begins when nothing was typed for this long, ms. */
const typingMs = 200;

const pageSize = 50;
/** How many logs one answer has, if all logs are needed. */
const answerSize = 1_000;

/** The ways to sort the list, and what a person calls them. */
const orders = { name: "By name", size: "Largest first", change: "Last changed first" } as const;

type Order = keyof typeof orders;

/** How often a page is asked for, ms: less often if the order needs all logs. Asking wakes no node. */
const everyMs = { name: 5_000, size: 30_000, change: 30_000 } as const satisfies Record<Order, number>;

interface ListPosition {
  readonly order: Order;
  /** The prefix of the names; null: the token's prefix. */
  readonly prefix: string | null;
  readonly contains: string;
  /** The cursors of all pages up to the current page. The first page has no cursor. */
  readonly cursors: readonly string[];
}

const start: ListPosition = { order: "name", prefix: null, contains: "", cursors: [] };

interface ListedLog extends LogDescription {
  /** Records a second since the previous answer; null: that answer did not have this log. */
  readonly rate: number | null;
}

interface LogsAt extends LogsPage {
  readonly position: ListPosition;
  readonly logs: readonly ListedLog[];
}

/** All logs, a page at a time, found by their names, their size or their last change. */
function LogList() {
  // The browser's history keeps the position, so that Back from a log returns to it.
  const [position, setPosition] = useState<ListPosition>(history.state ?? start);
  const { value, error } = useLogs(position);
  const go = (next: ListPosition): void => {
    history.replaceState(next, "");
    setPosition(next);
  };
  return (
    <>
      <div class="row">
        <h1 class="grow">Logs</h1>
        <NewLog prefix={value?.prefix ?? ""} />
      </div>
      <Search position={position} prefix={position.prefix ?? value?.prefix ?? ""} go={go} />
      <Failure of={error} />
      {value && value.logs.length > 0 && <Table columns={columns} rows={value.logs} by="name" />}
      <div role="status" class="soft">
        {value?.position === position && value.logs.length === 0 && <NothingFound at={position} />}
      </div>
      {value && <Pager at={value} isCurrent={value.position === position} go={go} />}
    </>
  );
}

function NothingFound({ at: { prefix, contains, cursors } }: { readonly at: ListPosition }) {
  if (cursors.length > 0) return <p>There are no more logs.</p>;
  if (contains || prefix) return <p>No log has such a name.</p>;
  const target = `--url ${url.href.replace(/\/$/, "")}`;
  return (
    <div class="card stack first">
      <p>There are no logs yet. This makes one, with a first record:</p>
      <pre>{`echo 'first light' | npx timberline append hello ${target}`}</pre>
    </div>
  );
}

interface SearchProps {
  readonly position: ListPosition;
  readonly prefix: string;
  readonly go: (position: ListPosition) => void;
}

function Search({ position, prefix, go }: SearchProps) {
  const [typed, setTyped] = useState<Partial<ListPosition>>({});
  useEffect(() => {
    if (Object.keys(typed).length === 0) return;
    const timer = setTimeout(() => go({ ...position, ...typed, cursors: [] }), typingMs);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <search class="row">
      <input
        type="search"
        class="grow"
        aria-label="Logs whose names contain"
        placeholder="Search names"
        value={typed.contains ?? position.contains}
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
        value={position.order}
        onChange={({ currentTarget }) =>
          go({ ...position, order: currentTarget.value as Order, cursors: [] })
        }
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

const nameOf = ({ name, fork, closed, public: isPublic }: ListedLog) => (
  <>
    <LogLink to={name} />
    {fork && <span class="tag">fork</span>}
    {closed && <span class="tag">closed</span>}
    {isPublic && <span class="tag">public</span>}
  </>
);

const columns: readonly Column<ListedLog>[] = [
  { title: "Name", class: "head", cell: nameOf },
  {
    title: "Records",
    class: "number",
    cell: ({ earliest, tail }) => (tail - earliest).toLocaleString("en"),
    unit: ({ earliest, tail }) => (tail - earliest === 1 ? "record" : "records"),
  },
  { title: "Per second", class: "number minor", cell: ({ rate }) => rate !== null && rounded(rate) },
  { title: "Size", class: "number", cell: ({ bytes }) => size(bytes) },
  { title: "Keeps", class: "minor", cell: ({ retention }) => retentionText(retention) },
  { title: "Last change", cell: ({ timestamp }) => <Time at={timestamp} /> },
];

interface PagerProps {
  readonly at: LogsAt;
  /** The page that was asked for last has arrived. */
  readonly isCurrent: boolean;
  readonly go: (position: ListPosition) => void;
}

function Pager({ at: { position, cursor }, isCurrent, go }: PagerProps) {
  const { cursors } = position;
  if (cursors.length === 0 && cursor === null) return null;
  const turn = (to: readonly string[]): void => {
    go({ ...position, cursors: to });
    scrollTo(0, 0);
  };
  const button = (label: string, to: readonly string[] | null) => (
    <button type="button" disabled={!isCurrent || to === null} onClick={() => to && turn(to)}>
      {label}
    </button>
  );
  return (
    <nav class="row" aria-label="Pages">
      {button("Previous", cursors.length === 0 ? null : cursors.slice(0, -1))}
      {button("Next", cursor === null ? null : [...cursors, cursor])}
      <span class="soft">Page {cursors.length + 1}</span>
    </nav>
  );
}

/** `prefix`: what the names of the listed logs begin with. */
function NewLog({ prefix }: { readonly prefix: string }) {
  const { client, allows } = useSession();
  const create = {
    name: "New log",
    says: "Makes an empty log. Slashes may group the names: users/42.",
    fields: (
      <>
        <Field label="Name" name="name" required defaultValue={prefix} />
        <Check label="Only JSON values (application/json)" type="checkbox" name="json" defaultChecked />
        <RetentionFields />
      </>
    ),
    run: async (fields: Fields) => {
      const name = String(fields.name).trim();
      const log = client.log(name);
      // The limits are set in a second request, because they would drop records if the log exists.
      if (!(await log.create(fields.json ? { contentType: "application/json" } : {})).created)
        throw new Error(`There is a log ${name} already. Choose another name.`);
      await log.create({ retention: retentionIn(fields) });
      location.hash = logHref(name);
    },
  };
  return allows("admin", prefix) ? <ChangeButton change={create} /> : null;
}

type PageAt = (cursor: string | undefined, limit: number) => Promise<LogsPage>;

/** Polls a page of the list. */
function useLogs(position: ListPosition): Query<LogsAt> {
  const { client } = useSession();
  const before = useRef(new Map<string, { readonly tail: number; readonly at: number }>());
  const { order, prefix, contains, cursors } = position;
  const filter = prefix === null ? { contains } : { contains, prefix };
  const ask = async (signal: AbortSignal): Promise<LogsAt> => {
    const pageAt: PageAt = (cursor, limit) =>
      client.logsPage({ ...filter, cursor, limit, consistency: "local", signal });
    const page =
      order === "name"
        ? await pageAt(cursors.at(-1), pageSize)
        : await sortedPage(pageAt, order, Number(cursors.at(-1) ?? 0));
    const at = performance.now();
    const rateOf = ({ name, tail }: LogDescription): number | null => {
      const last = before.current.get(name);
      // This answer may come from a node that is behind.
      return last === undefined ? null : (Math.max(0, tail - last.tail) / (at - last.at)) * 1_000;
    };
    const logs = page.logs.map((log) => ({ ...log, rate: rateOf(log) }));
    before.current = new Map(logs.map(({ name, tail }) => [name, { tail, at }]));
    return { ...page, logs, position };
  };
  return useQuery(ask, position, everyMs[order]);
}

/**
 * The page that begins at the offset `start` in this order. Its cursor is the offset at which the next page begins. It needs all
 * logs, because the API sorts only by name.
 */
async function sortedPage(pageAt: PageAt, order: "size" | "change", start: number): Promise<LogsPage> {
  let page = await pageAt(undefined, answerSize);
  const logs = [...page.logs];
  while (page.cursor !== null) {
    page = await pageAt(page.cursor, answerSize);
    logs.push(...page.logs);
  }
  const rankOf = ({ bytes, timestamp }: LogDescription): number => (order === "size" ? bytes : timestamp);
  logs.sort((a, b) => rankOf(b) - rankOf(a));
  const end = start + pageSize;
  return { ...page, logs: logs.slice(start, end), cursor: end < logs.length ? String(end) : null };
}
