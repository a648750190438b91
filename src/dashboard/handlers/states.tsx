// The list of a handler's states. Reading it wakes every shard, so it only loads on request.

import { useRef, useState } from "preact/hooks";
import type { Handler } from "../../client/handler.ts";
import type { ListedState } from "../../client/states.ts";
import { statePreview, unmigratedText } from "../../wording/handlers.ts";
import { sanitizeLines } from "../../wording/text.ts";
import { useQuery } from "../hooks.ts";
import { LogLink } from "../logs/names.tsx";
import { useSession } from "../session.ts";
import { type Column, ErrorNotice, Refresh, Table } from "../widgets.tsx";

const PAGE_ROWS = 25;

export function States({ of: name }: { readonly of: string }) {
  const handler = useSession().client.handler(name);
  const [isOpen, setOpen] = useState(false);
  return (
    <section>
      <div class="row">
        <h2 class="grow">States</h2>
        <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          {isOpen ? "Hide states" : "Show states"}
        </button>
      </div>
      {isOpen && <Pages of={handler} />}
    </section>
  );
}

function Pages({ of: handler }: { readonly of: Handler }) {
  const [wanted, setWanted] = useState(0);
  const query = usePage(handler, wanted);
  const { start = 0, rows = [], hasMore = false } = query.value ?? {};
  return (
    <>
      <ErrorNotice of={query.error} />
      {rows.length > 0 && <Table columns={columns} rows={rows} by="log" />}
      {query.value && rows.length === 0 && <p class="soft">There are no {start > 0 && "more "}states.</p>}
      <div class="row">
        <div class="row grow">
          <button type="button" disabled={start === 0} onClick={() => setWanted(start - PAGE_ROWS)}>
            Previous
          </button>
          <button type="button" disabled={!hasMore} onClick={() => setWanted(start + PAGE_ROWS)}>
            Next
          </button>
        </div>
        <Refresh of={query} />
      </div>
    </>
  );
}

/** Reads the list only as far as the page at `start`. The next page continues from there. */
function usePage(handler: Handler, start: number) {
  const kept = useRef<{ read: ListedState[]; rest: AsyncIterator<ListedState> } | null>(null);
  const query = useQuery(async (signal) => {
    const { read, rest } = kept.current ?? { read: [], rest: handler.states() };
    // A generator that has thrown looks like the end of the list. So it is only kept after a success.
    kept.current = null;
    const end = start + PAGE_ROWS;
    while (read.length <= end) {
      const next = await rest.next();
      signal.throwIfAborted();
      if (next.done) break;
      read.push(next.value);
    }
    kept.current = { read, rest };
    return { start, rows: read.slice(start, end), hasMore: read.length > end };
  }, start);
  const refetch = (): void => {
    kept.current = null;
    query.refetch();
  };
  return { ...query, refetch };
}

const columns: readonly Column<ListedState>[] = [
  { title: "Log", class: "head", cell: ({ log }) => <LogLink to={log} /> },
  { title: "Next record", class: "number", cell: ({ position }) => position.toLocaleString("en") },
  { title: "Version", class: "number", cell: ({ version }) => version },
  { title: "State", class: "wraps wide", cell: (listed) => <StateCell of={listed} /> },
];

function StateCell({ of: { state, unmigrated } }: { readonly of: ListedState }) {
  const shown = unmigrated?.state ?? state;
  return (
    <>
      <details>
        <summary>
          <code>{statePreview(shown)}</code>
        </summary>
        <pre>{sanitizeLines(JSON.stringify(shown, null, 2))}</pre>
      </details>
      {unmigrated && (
        <p>
          <span class="badge warning">not migrated</span> {unmigratedText(unmigrated)}
        </p>
      )}
    </>
  );
}
