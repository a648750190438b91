import type { Log } from "../../client/log.ts";
import type { LogDescription, Retention } from "../../client/log-description.ts";
import { timeUnits, unitOf } from "../../wording/text.ts";
import { logAddress, useAllows } from "../session.ts";
import { type Change, Menu } from "../widgets.tsx";

interface LogActionsProps {
  readonly log: Log;
  readonly description: LogDescription;
  /** The log has changed. */
  readonly onDone: () => void;
}

/** What can be done to a whole log, as far as the token allows it. */
export function LogActions({ log, description, onDone }: LogActionsProps) {
  const allows = useAllows();
  const changes = [
    ...(allows("append", log.name) ? [fence, close] : []),
    ...(allows("admin", log.name) ? [fork, retain, trim, remove] : []),
  ].map((changeOf): Change => {
    const change = changeOf(log, description);
    return { ...change, run: (fields) => change.run(fields).then(onDone) };
  });
  return <Menu label="Change" of={log.name} changes={changes} />;
}

const field = (fields: FormData, name: string): string => String(fields.get(name)).trim();

const fork = (log: Log, { earliest, tail }: LogDescription): Change => ({
  name: "Fork",
  says: "Makes a new log that begins with this log's records, without copying them. This log stays as it is.",
  fields: (
    <>
      <label>
        Name of the new log
        <input name="name" required autocomplete="off" />
      </label>
      <label>
        With the records before
        <input name="until" type="number" required min={earliest} max={tail} defaultValue={String(tail)} />
      </label>
    </>
  ),
  run: async (fields) => {
    const name = field(fields, "name");
    await log.fork(name, { until: Number(field(fields, "until")) });
    location.hash = logAddress(name);
  },
});

const fence = (log: Log, { fencingToken }: LogDescription): Change => ({
  name: "Fence",
  says: "From now on, only appends with this token, or with none, are accepted. A writer that has another token is refused.",
  fields: (
    <label>
      Fencing token; empty: none
      <input name="token" defaultValue={fencingToken ?? ""} autocomplete="off" />
    </label>
  ),
  run: (fields) => log.fence(field(fields, "token") || null, { expected: fencingToken }),
});

const retain = (log: Log, { retention }: LogDescription): Change => ({
  name: "Limit what it keeps",
  says: "The log drops its oldest records by itself once they exceed one of these limits. Dropped records can't be brought back.",
  fields: <RetentionFields of={retention} />,
  run: (fields) => log.create({ retention: retentionIn(fields) }),
});

const trim = (log: Log, { earliest, tail }: LogDescription): Change => ({
  name: "Trim",
  says: "Drops the oldest records for good. The others keep their numbers.",
  fields: (
    <label>
      Drop all records before
      <input name="before" type="number" required min={earliest} max={tail} defaultValue={String(earliest)} />
    </label>
  ),
  isFinal: true,
  isDisabled: earliest === tail,
  run: (fields) => log.trim(Number(field(fields, "before"))),
});

const close = (log: Log, { closed }: LogDescription): Change => ({
  // In a dialog, a button "Close" seems to close the dialog.
  name: "Close the log",
  says: "The log never takes records again, and its readers learn that it ends. Its records stay.",
  isFinal: true,
  isDisabled: closed,
  run: () => log.close(),
});

const remove = (log: Log): Change => ({
  name: "Delete",
  says: `Deletes the log ${log.name} with all its records. They can't be brought back.`,
  isFinal: true,
  run: async () => {
    await log.delete();
    location.hash = "#/logs";
  },
});

const mib = 2 ** 20;

/** The limits of a log in a form. `retentionIn` reads them. */
export function RetentionFields({ of: retention }: { readonly of?: Retention }) {
  const { ageMs = null, records = null, bytes = null } = retention ?? {};
  const [, unitMs] = unitOf(ageMs ?? 0);
  return (
    <fieldset class="retention">
      <legend>How much the log keeps. An empty field sets no limit.</legend>
      <label>
        Age
        <input {...{ name: "age", ...number }} defaultValue={ageMs === null ? "" : String(ageMs / unitMs)} />
      </label>
      <label>
        Unit
        <select name="unit">
          {timeUnits.map(([name, length]) => (
            <option key={name} value={length} selected={length === unitMs}>
              {name}s
            </option>
          ))}
        </select>
      </label>
      <label>
        Records
        <input {...{ name: "records", ...number, step: 1 }} defaultValue={String(records ?? "")} />
      </label>
      <label>
        Size, MiB
        <input {...{ name: "size", ...number }} defaultValue={bytes === null ? "" : String(bytes / mib)} />
      </label>
    </fieldset>
  );
}

const number = { type: "number", min: 0, step: "any" } as const;

export function retentionIn(fields: FormData): Retention {
  const bound = (name: string, unit: number): number | null => {
    const text = String(fields.get(name));
    return text === "" ? null : Math.round(Number(text) * unit);
  };
  return {
    ageMs: bound("age", Number(fields.get("unit"))),
    records: bound("records", 1),
    bytes: bound("size", mib),
  };
}
