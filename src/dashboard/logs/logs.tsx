/** The Logs view, which presents names with slashes as folders that can be searched and sorted. */
import { useEffect, useRef, useState } from "preact/hooks";
import { retentionText } from "../../wording/settings.ts";
import { formatBytes, formatCount, formatRounded } from "../../wording/text.ts";
import { useQuery } from "../hooks.ts";
import { apiUrl, logHref, useSession } from "../session.ts";
import {
  ChangeButton,
  CheckField,
  type Column,
  ErrorNotice,
  Fact,
  Field,
  type FormValues,
  Refresh,
  Table,
  Time,
} from "../widgets.tsx";
import { fetchListing, type Listing, type ListingRow } from "./listing.ts";
import { parseRetentionFields, RetentionFields } from "./log-actions.tsx";
import { LogDetails } from "./log-view.tsx";
import { LogLink, Title } from "./names.tsx";

export function LogsView({ rest }: { readonly rest: string }) {
  const [name = "", query = ""] = rest.split("?");
  const record = /^record=(\d{1,15})$/.exec(query);
  return name === "" || name.endsWith("/") ? (
    <Folder name={name} />
  ) : (
    <LogDetails name={name} linked={record && Number(record[1])} />
  );
}

/** The debounce delay of the search field. */
const TYPING_MS = 200;
const PAGE_SIZE = 50;
/** The polling interval. Each listed log costs billed rows, so folders above `POLLED_MAX` aren't polled. */
const EVERY_MS = 5_000;
const POLLED_MAX = 100;

/** The ways to sort the list. The highest rank comes first, and equal ranks keep the order of the names. */
const ranks = {
  "By name": ({ log }: ListingRow) => (log ? 0 : 1),
  "Largest first": ({ bytes }: ListingRow) => bytes,
  "Newest first": ({ timestamp }: ListingRow) => timestamp,
};

type Order = keyof typeof ranks;

const start = { order: "By name" as Order, search: "", page: 0 };

/** The contents and totals of a folder. The empty name stands for everything that the token may read. */
function Folder({ name }: { readonly name: string }) {
  // The browser's history keeps the position, so that Back from a log returns to it.
  const [position, setPosition] = useState<typeof start>(history.state ?? start);
  const { order, search } = position;
  const [typed, setTyped] = useState(search);
  const [effort, setEffort] = useState(1);
  const go = (change: Partial<typeof start>): void => setPosition((now) => ({ ...now, page: 0, ...change }));
  useEffect(() => history.replaceState(position, ""), [position]);
  useEffect(() => {
    if (typed.trim() === search) return;
    const timer = setTimeout(() => {
      go({ search: typed.trim() });
      setEffort(1);
    }, TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const query = useListing(name, search, effort);
  const { value, error } = query;
  const rows = [...(value?.entries.values() ?? [])].sort((a, b) => ranks[order](b) - ranks[order](a));
  const pages = Math.ceil(rows.length / PAGE_SIZE);
  const page = Math.min(position.page, pages - 1);
  const shown = rows.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE);
  return (
    <>
      <Title name={name}>
        {value && isCostly(value) && <Refresh of={query} />}
        {value && <NewLog prefix={value.total.name} />}
      </Title>
      {value && <Totals of={value.total} />}
      <search class="row">
        <input
          type="search"
          class="grow"
          aria-label="Search names"
          placeholder="Search names"
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
        <select
          aria-label="Order"
          value={order}
          onChange={({ currentTarget }) => go({ order: currentTarget.value as Order })}
        >
          {Object.keys(ranks).map((title) => (
            <option key={title}>{title}</option>
          ))}
        </select>
      </search>
      <ErrorNotice of={error} />
      {value?.total.isPartial && (
        <div class="row notice">
          <span class="grow">{PARTIAL_TEXT}</span>
          <button type="button" disabled={value.effort < effort} onClick={() => setEffort(effort * 4)}>
            Count more
          </button>
        </div>
      )}
      {value && pages > 0 && <Table columns={columnsOf(name, value)} rows={shown} by="name" />}
      {value && pages === 0 && !value.total.isPartial && <NoLogs {...value} />}
      {pages > 1 && <Pager page={page} pages={pages} onTurn={(page) => go({ page })} />}
    </>
  );
}

const PARTIAL_TEXT =
  "Not all logs are counted and listed. Search for abc* to go straight to names that begin with abc.";

interface Found extends Listing {
  readonly search: string;
  readonly effort: number;
  /** The listing before this one, for the rates. */
  readonly before: Listing | undefined;
}

const isCostly = ({ total, search }: Found): boolean => total.logs > POLLED_MAX || search !== "";

function useListing(folder: string, search: string, effort: number) {
  const { client } = useSession();
  const last = useRef<Listing>(undefined);
  const filter = search.endsWith("*")
    ? { prefix: folder + search.slice(0, -1) }
    : { prefix: folder, contains: search };
  const ask = async (signal: AbortSignal): Promise<Found> => {
    const before = last.current;
    last.current = await fetchListing(client, { ...filter, signal }, effort);
    return { ...last.current, search, effort, before };
  };
  return useQuery(ask, `${effort} ${search}`, EVERY_MS, isCostly);
}

/** Formats a total, with "≥" if it is only a lower bound. */
const sum = ({ isPartial }: ListingRow, value: number | string): string =>
  `${isPartial ? "≥ " : ""}${value.toLocaleString("en")}`;

/** A partial count shows no time, because the newest write may be in a log that was skipped. */
const lastActivityOf = ({ isPartial, logs, timestamp }: ListingRow) =>
  isPartial || logs === 0 ? "–" : <Time at={timestamp} />;

function Totals({ of: total }: { readonly of: ListingRow }) {
  return (
    <dl class="totals card">
      <Fact name="Logs">{sum(total, total.logs)}</Fact>
      <Fact name="Records">{sum(total, total.records)}</Fact>
      <Fact name="Size">{sum(total, formatBytes(total.bytes))}</Fact>
      <Fact name="Last activity">{lastActivityOf(total)}</Fact>
    </dl>
  );
}

function NoLogs({ search, total }: Found) {
  const { allows } = useSession();
  if (search !== "") return <p class="card empty">No logs match your search.</p>;
  if (!allows("append", total.name) || !allows("create", total.name))
    return <p class="card empty">There are no logs yet.</p>;
  const target = `--url ${apiUrl.href.replace(/\/$/, "")}`;
  return (
    <div class="card stack empty">
      <h2>There are no logs yet.</h2>
      <p>Append a record to create one:</p>
      <pre>{`echo 'first light' | npx timberline append ${target} -- '${total.name}hello'`}</pre>
    </div>
  );
}

function columnsOf(folder: string, { before, at }: Found): readonly Column<ListingRow>[] {
  const nameOf = (entry: ListingRow) => (
    <span class={entry.log ? "entry" : "entry folder"}>
      <LogLink to={entry.name} within={folder} />
      {!entry.log && <span class="tag">{sum(entry, formatCount(entry.logs, "log"))}</span>}
      {(["fork", "closed", "public"] as const).map(
        (tag) => entry.log?.[tag] && <span class="tag">{tag}</span>,
      )}
    </span>
  );
  const rateOf = ({ name, appended, isPartial }: ListingRow): string => {
    const earlier = before?.entries.get(name);
    if (!before || !earlier || earlier.isPartial || isPartial) return "–";
    // The difference can be negative, if this listing came from a node that is lagging.
    return formatRounded((Math.max(0, appended - earlier.appended) / (at - before.at)) * 1_000);
  };
  return [
    { title: "Name", class: "head", cell: nameOf },
    { title: "Retention", class: "minor soft", cell: ({ log }) => log && retentionText(log.retention) },
    { title: "Records", class: "number", cell: (entry) => sum(entry, entry.records) },
    { title: "Per second", class: "number minor", cell: rateOf },
    { title: "Size", class: "number", cell: (entry) => sum(entry, formatBytes(entry.bytes)) },
    { title: "Last activity", class: "number", cell: lastActivityOf },
  ];
}

function Pager({ page, pages, onTurn }: { page: number; pages: number; onTurn: (page: number) => void }) {
  const turn = (to: number): void => {
    onTurn(to);
    scrollTo(0, 0);
  };
  const button = (label: string, to: number) => (
    <button type="button" disabled={to < 0 || to === pages} onClick={() => turn(to)}>
      {label}
    </button>
  );
  return (
    <nav class="row" aria-label="Pages">
      {button("Previous", page - 1)}
      {button("Next", page + 1)}
      <span class="soft">
        Page {page + 1} of {pages}
      </span>
    </nav>
  );
}

/** The "New log" button. The name field starts out as `prefix`, the current folder. */
function NewLog({ prefix }: { readonly prefix: string }) {
  const { client, allows } = useSession();
  const isAdmin = allows("admin", prefix);
  const create = {
    name: "New log",
    says: "Creates an empty log. Use slashes to group logs into folders, as in users/42.",
    fields: (
      <>
        <Field label="Name" name="name" required defaultValue={prefix} />
        <CheckField label="Only JSON values (application/json)" type="checkbox" name="json" defaultChecked />
        {isAdmin && <RetentionFields />}
      </>
    ),
    run: async (fields: FormValues) => {
      const name = String(fields.name).trim();
      const log = client.log(name);
      // Retention is set in a second request. If the name were already taken, it would trim that log.
      if (!(await log.create(fields.json ? { contentType: "application/json" } : {})).created)
        throw new Error(`There is a log ${name} already. Choose another name.`);
      if (isAdmin) await log.create({ retention: parseRetentionFields(fields) });
      location.hash = logHref(name);
    },
  };
  return allows("create", prefix) ? <ChangeButton change={create} /> : null;
}
