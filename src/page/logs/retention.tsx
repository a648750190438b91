import type { Retention } from "../../client/log-description.ts";
import { timeUnits, unitOf } from "../../wording/text.ts";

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
