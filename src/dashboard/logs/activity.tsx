/** Shows what became of each call in a log, and which records a handler emitted. */
import { useRef, useState } from "preact/hooks";
import type { LogRecord } from "../../client/codec.ts";
import type { RecordActivity } from "../../client/handler-status.ts";
import { sanitizeLines } from "../../wording/text.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useQuery } from "../hooks.ts";
import { handlerHref, useSession } from "../session.ts";
import { formatJson } from "./format-json.ts";

/** How often new records and waiting calls are looked up. Without any, no request is sent. */
const EVERY_MS = 2_000;
/** The most requests in one round. The matches of a search can be far apart. */
const REQUESTS_MAX = 10;

/**
 * Looks up the records that are shown. It does so at once when `view` changes, and never if the status lists
 * no handlers, as with a token for only some logs.
 */
export function useActivity(log: string, records: readonly LogRecord[], view: unknown) {
  const { client } = useSession();
  const hasHandlers = Boolean(useClusterState().value?.handlers?.length);
  // Null stands for a plain append.
  const [known] = useState(() => new WeakMap<LogRecord, RecordActivity | null>());
  const shown = useRef(records);
  shown.current = hasHandlers ? records : [];
  const lookUp = async (signal: AbortSignal): Promise<void> => {
    const sorted = shown.current.toSorted((a, b) => a.seq - b.seq);
    // New records come first, so that the calls of a paused handler can't use up every round.
    const open = new Set(sorted.filter((record) => !known.has(record)));
    for (const record of sorted) if (known.get(record)?.status === "pending") open.add(record);
    let requests = 0;
    for (const { seq: from } of open) {
      const page = await client.handlerActivity(log, { from, signal });
      for (const record of open) {
        if (record.seq < from || record.seq >= page.next) continue;
        known.set(record, page.records.find(({ seq }) => seq === record.seq) ?? null);
        open.delete(record);
      }
      requests += 1;
      if (requests === REQUESTS_MAX || page.next === from) return;
    }
  };
  const { error } = useQuery(lookUp, shown.current.length > 0 && view, hasHandlers ? EVERY_MS : undefined);
  return { of: (record: LogRecord) => known.get(record) ?? undefined, error };
}

const looks: Record<RecordActivity["status"], { label: string; tone: string; sentence: string }> = {
  emitted: { label: "emitted", tone: "", sentence: "emitted this record." },
  returned: { label: "call returned", tone: "well", sentence: "returned:" },
  failed: { label: "call failed", tone: "bad", sentence: "gave up on this call:" },
  pending: { label: "call waiting", tone: "warning", sentence: "has not answered this call yet." },
  gone: { label: "call, result gone", tone: "", sentence: "was called. The outcome is no longer known." },
};

export function ActivityBadge({ status, handler }: RecordActivity) {
  const { label, tone } = looks[status];
  return <span class={`badge ${tone}`}>{status === "emitted" ? `${label} by ${handler}` : label}</span>;
}

export function ActivityDetail({ status, handler, detail }: RecordActivity) {
  const result = () => (detail === null ? "undefined" : formatJson(detail, "  "));
  const text = status === "returned" ? result() : detail;
  return (
    <div class="activity">
      <p>
        <a href={handlerHref(handler)}>{handler}</a> {looks[status].sentence}
      </p>
      {text !== null && <pre>{sanitizeLines(text)}</pre>}
    </div>
  );
}
