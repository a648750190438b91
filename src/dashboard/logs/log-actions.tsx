import type { Log } from "../../client/log.ts";
import type { LogDescription } from "../../client/log-description.ts";
import type { Retention } from "../../log/settings.ts";
import { FORCED_TRIM_WARNING } from "../../wording/handlers.ts";
import { largestExactUnit, timeUnits } from "../../wording/text.ts";
import { type Access, logHref } from "../session.ts";
import {
  CheckField,
  type ConfirmedAction,
  Field,
  type FormValues,
  limitField,
  parseLimitField,
} from "../widgets.tsx";

/** The actions on a log that the token allows. */
export function allowedLogActions(
  log: Log,
  description: LogDescription,
  { allows }: Access,
): readonly ConfirmedAction[] {
  return [
    ...(allows("append", log.name) ? [fence] : []),
    ...(allows("close", log.name) ? [close] : []),
    ...(allows("admin", log.name) ? [fork, retain, publish, trim, remove] : []),
  ].map((changeOf) => changeOf(log, description));
}

/** The attributes of a field for a position among the records of a log. */
const seqField = (min: number, max: number) =>
  ({ name: "position", type: "number", required: true, min, max }) as const;

const fork = (log: Log, { earliest, tail }: LogDescription): ConfirmedAction => ({
  name: "Fork",
  says:
    "Creates a new log that starts with this log's records, without copying them. " +
    "This log is not changed.",
  fields: (
    <>
      <Field label="Name of the new log" name="name" required />
      <Field label="With the records before" {...seqField(earliest, tail)} defaultValue={tail} />
    </>
  ),
  run: async ({ name = "", position }) => {
    await log.fork(name.trim(), { until: Number(position) });
    location.hash = logHref(name.trim());
  },
});

const fence = (log: Log, { fencingToken }: LogDescription): ConfirmedAction => ({
  name: "Fence",
  says:
    "From now on, only appends with this token, or with none, are accepted. " +
    "A writer that has another token is refused.",
  fields: (
    <Field label="Fencing token (leave empty to clear it)" name="token" defaultValue={fencingToken ?? ""} />
  ),
  run: ({ token }) => log.fence(token?.trim() || null, { expected: fencingToken }),
});

const retain = (log: Log, { retention }: LogDescription): ConfirmedAction => ({
  name: "Set retention",
  says:
    "The log automatically drops its oldest records once they exceed one of these limits. " +
    "Dropped records can't be recovered.",
  fields: <RetentionFields of={retention} />,
  run: (fields) => log.create({ retention: parseRetentionFields(fields) }),
});

const publish = (log: Log, { public: isPublic }: LogDescription): ConfirmedAction => ({
  name: isPublic ? "Make private" : "Make public",
  says: isPublic
    ? "Within two seconds, reading this log needs a token again."
    : "Everybody who knows its address can read this log's records and its snapshot, without a token.",
  run: () => log.create({ public: !isPublic }),
});

const trim = (log: Log, { earliest, tail }: LogDescription): ConfirmedAction => ({
  name: "Trim",
  says: "Permanently drops the oldest records. The others keep their numbers.",
  fields: (
    <>
      <Field label="Drop all records before" {...seqField(earliest, tail)} defaultValue={earliest} />
      <CheckField label={`Force the trim. ${FORCED_TRIM_WARNING}`} name="force" type="checkbox" />
    </>
  ),
  isFinal: true,
  isDisabled: earliest === tail,
  run: ({ position, force }) => log.trim(Number(position), { force: force !== undefined }),
});

const close = (log: Log, { closed }: LogDescription): ConfirmedAction => ({
  // A button labelled just "Close" would look as if it closed the dialog.
  name: "Close the log",
  says:
    "The log permanently stops accepting records, and readers are told that it has ended. " +
    "Existing records are kept.",
  isFinal: true,
  isDisabled: closed,
  run: () => log.close(),
});

const remove = (log: Log): ConfirmedAction => ({
  name: "Delete",
  says: `Deletes the log ${log.name} with all its records. This can't be undone.`,
  isFinal: true,
  run: async () => {
    await log.delete();
    location.hash = "#/logs";
  },
});

const MIB = 2 ** 20;

/** The limits of a log in a form. `parseRetentionFields` reads them. */
export function RetentionFields({ of: retention }: { readonly of?: Retention }) {
  const { ageMs, records, bytes } = retention ?? {};
  const [, unitMs] = largestExactUnit(ageMs ?? 0);
  return (
    <fieldset class="retention">
      <legend>Retention. Leave a field empty for no limit.</legend>
      <Field label="Age" name="age" {...limitField(ageMs, unitMs)} />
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
      <Field label="Records" name="records" {...limitField(records)} />
      <Field label="Size (MiB)" name="size" {...limitField(bytes, MIB)} />
    </fieldset>
  );
}

export function parseRetentionFields({ age, unit, records, size }: FormValues): Retention {
  return {
    ageMs: parseLimitField(age, Number(unit)),
    records: parseLimitField(records),
    bytes: parseLimitField(size, MIB),
  };
}
