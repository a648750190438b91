import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { LogRecord } from "../../client/codec.ts";
import { size, visible, visibleLines } from "../../wording/text.ts";

/** The most characters of a value in its line. */
const lineMax = 400;
/** The most characters of an open value. The rest is shown on demand, because browsers are slow with very long texts. */
const wholeMax = 20_000;

interface RecordItemProps {
  readonly record: ShownRecord;
  /** The whole record is shown from the start. */
  readonly isOpen: boolean;
}

/** A record as one line, which opens to show the whole record. */
export function RecordItem({ record, isOpen: isOpenAtFirst }: RecordItemProps) {
  const [isOpen, setOpen] = useState(isOpenAtFirst);
  // Hundreds of records are shown, so each one is drawn again only when it is opened or closed.
  return useMemo(() => {
    const date = new Date(record.timestamp);
    return (
      <li>
        <details open={isOpenAtFirst} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
          <summary>
            <span class="seq">{record.seq.toLocaleString("en")}</span>
            <time dateTime={date.toISOString()} title={date.toLocaleString()}>
              {clockOf(date)}
              <span class="minor">.{String(date.getMilliseconds()).padStart(3, "0")}</span>
            </time>
            <code>{record.text.slice(0, lineMax)}</code>
          </summary>
          {isOpen && <Whole record={record} comesIntoView={!isOpenAtFirst} />}
        </details>
      </li>
    );
  }, [record, isOpenAtFirst, isOpen]);
}

interface WholeProps {
  readonly record: ShownRecord;
  readonly comesIntoView: boolean;
}

function Whole({ record, comesIntoView }: WholeProps) {
  const place = useRef<HTMLDivElement>(null);
  const [isAll, setAll] = useState(false);
  const headers = Object.entries(record.headers);
  const text = useMemo(() => prettyText(record), [record]);
  useLayoutEffect(() => {
    if (comesIntoView) showFromStart(place.current?.closest("li"));
  }, []);
  return (
    <div class="whole" ref={place}>
      {headers.length > 0 && (
        <dl>
          {headers.map(([name, value]) => (
            <div key={name}>
              <dt>{visible(name)}</dt>
              <dd>{visible(value)}</dd>
            </div>
          ))}
        </dl>
      )}
      <pre>{isAll ? text : text.slice(0, wholeMax)}</pre>
      <div class="row">
        {!isAll && text.length > wholeMax && (
          <button type="button" onClick={() => setAll(true)}>
            Show all {text.length.toLocaleString("en")} characters
          </button>
        )}
        <button type="button" onClick={() => save(record)}>
          Save
        </button>
      </div>
    </div>
  );
}

/** Scrolls the list until a whole record is visible, but not beyond its beginning. */
function showFromStart(item: Element | null | undefined): void {
  const list = item?.closest(".records");
  if (!item || !list) return;
  const [inner, outer] = [item.getBoundingClientRect(), list.getBoundingClientRect()];
  list.scrollTop += Math.max(0, Math.min(inner.bottom - outer.bottom, inner.top - outer.top));
}

/** Gives the value to the person as a file, byte for byte. */
function save({ seq, json, data, bytes }: LogRecord): void {
  const ending = bytes !== undefined ? "bin" : data !== undefined ? "txt" : "json";
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([bytes ?? data ?? JSON.stringify(json)]));
  link.download = `record-${seq}.${ending}`;
  link.click();
  URL.revokeObjectURL(link.href);
}

/** The time of day, with the date unless it is today. */
function clockOf(date: Date): string {
  const two = (part: number): string => String(part).padStart(2, "0");
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(":");
  const day = `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} `;
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? clock : day + clock;
}

/** The most bytes of a value that are shown. */
const hexMax = 4_096;

/** A record with its value in one line. */
export interface ShownRecord extends LogRecord {
  /** The value as it was appended; bytes in hexadecimal. */
  readonly text: string;
}

export function shownOf(record: LogRecord): ShownRecord {
  const { json, data, bytes } = record;
  return {
    ...record,
    text: visibleLines(data ?? (bytes === undefined ? JSON.stringify(json) : hexOf(bytes))),
  };
}

/** The value for people: JSON in lines. */
function prettyText({ json, text }: ShownRecord): string {
  return json === undefined ? text : visibleLines(JSON.stringify(json, null, 2));
}

/** Whether a record's value, headers or number contain `part`, which is in lower case. */
export function contains({ seq, headers, text }: ShownRecord, part: string): boolean {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  return [String(seq), text, ...lines].some((line) => line.toLowerCase().includes(part));
}

function hexOf(bytes: Uint8Array): string {
  const shown = Array.from(bytes.subarray(0, hexMax), (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  return bytes.length > hexMax ? `${shown} … ${size(bytes.length)} in all` : shown;
}
