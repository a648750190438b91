/** The forms, dialogs, menus and tables that the dashboard's views share. */
import { type ComponentChildren, type ComponentProps, createContext, type TargetedSubmitEvent } from "preact";
import { useContext, useEffect, useId, useRef, useState } from "preact/hooks";
import { relativeTime } from "../wording/text.ts";
import type { QueryState } from "./hooks.ts";
import { errorMessage } from "./session.ts";

/** The values of a form, by the names of its fields. A box that is not checked is left out. */
export type FormValues = Readonly<Record<string, string>>;

type Submit = (fields: FormValues, form: HTMLFormElement) => unknown;

/** Creates an `onSubmit` handler that passes the form's values to `submit` instead of navigating. */
export const submitHandler = (submit: Submit) => (event: TargetedSubmitEvent<HTMLFormElement>) => {
  event.preventDefault();
  submit(Object.fromEntries(new FormData(event.currentTarget)) as FormValues, event.currentTarget);
};

/** Like `submitHandler`, for a form that waits for the API. `error` says why the last attempt failed. */
export function useSubmit(submit: Submit) {
  const [state, setState] = useState<{ readonly isRunning?: true; readonly error?: unknown }>({});
  const onSubmit = submitHandler(async (fields, form) => {
    setState({ isRunning: true });
    try {
      await submit(fields, form);
      setState({});
    } catch (error) {
      setState({ error });
    }
  });
  return { ...state, onSubmit };
}

type FieldProps = ComponentProps<"input"> & { readonly label: string };

/** An input below its label. */
export function Field({ label, ...input }: FieldProps) {
  return (
    <label>
      {label}
      <input autocomplete="off" {...input} />
    </label>
  );
}

/** A checkbox or a radio button, beside its label. */
export function CheckField({ label, ...input }: FieldProps) {
  return (
    <label class="check">
      <input {...input} /> {label}
    </label>
  );
}

/** The attributes of an input for a limit, entered in multiples of `unit`. Empty means no limit. */
export function limitField(limit: number | null | undefined, unit = 1) {
  const defaultValue = typeof limit === "number" ? String(limit / unit) : "";
  return { type: "number", min: 0, step: unit === 1 ? 1 : "any", defaultValue } as const;
}

/** Reads the value of a `limitField`. */
export const parseLimitField = (text = "", unit = 1): number | null =>
  text === "" ? null : Math.round(Number(text) * unit);

/** A change that the user confirms in a dialog. */
export interface ConfirmedAction {
  /** The text of the button that opens the dialog, and of the button that confirms. */
  readonly name: string;
  /** The text that says what will happen. */
  readonly says: ComponentChildren;
  /** Fields of the dialog's form. */
  readonly fields?: ComponentChildren;
  /** The change can't be undone. */
  readonly isFinal?: boolean;
  readonly isDisabled?: boolean;
  /** If it rejects, the dialog shows why, and stays open. */
  readonly run: (fields: FormValues) => Promise<unknown>;
}

/** Opens the dialog of a change. */
const Confirm = createContext<(change: ConfirmedAction) => void>(() => undefined);

/**
 * Shows the dialogs of its children. A dialog that is rendered next to its button would get the style of a
 * table cell, and would vanish with the row.
 */
export function DialogHost({ children }: { readonly children: ComponentChildren }) {
  const [change, setChange] = useState<ConfirmedAction | null>(null);
  return (
    <Confirm.Provider value={setChange}>
      {children}
      {change && <Dialog {...change} onClose={() => setChange(null)} />}
    </Confirm.Provider>
  );
}

interface ChangeButtonProps {
  readonly change: ConfirmedAction;
  /** Called when the change has succeeded. */
  readonly onDone?: () => void;
  readonly label?: string;
}

/** A button that opens the dialog of a change. */
export function ChangeButton({ change, onDone, label = change.name }: ChangeButtonProps) {
  const confirm = useContext(Confirm);
  const open = (): void => confirm({ ...change, run: (fields) => change.run(fields).then(onDone) });
  return (
    <button type="button" aria-haspopup="dialog" disabled={change.isDisabled} onClick={open}>
      {label}
    </button>
  );
}

function Dialog({
  name,
  says,
  fields,
  isFinal,
  run,
  onClose,
}: ConfirmedAction & { readonly onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const close = (): void => dialog.current?.close();
  const { onSubmit, isRunning, error } = useSubmit((values) => run(values).then(close));
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog
      ref={dialog}
      aria-label={name}
      onClose={onClose}
      // The dialog stays open while the change runs, so that its outcome is seen.
      onCancel={(event) => isRunning && event.preventDefault()}
    >
      <form class="stack" onSubmit={onSubmit}>
        <h2>{name}</h2>
        <p>{says}</p>
        {fields}
        <ErrorNotice of={error} />
        <div class="row end">
          <button type="button" disabled={isRunning} onClick={close}>
            Cancel
          </button>
          <button type="submit" disabled={isRunning} class={isFinal ? "danger" : "primary"}>
            {isRunning ? "Working …" : name}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface MenuProps {
  /** What the menu belongs to, for screen readers. */
  readonly of: string;
  readonly changes: readonly ConfirmedAction[];
  readonly onDone: () => void;
}

/** A drop-down menu of actions, with the irreversible ones in a separate group at the end. */
export function Menu({ of, changes, onDone }: MenuProps) {
  const id = useId();
  if (changes.length === 0) return null;
  const itemsOf = (isFinal: boolean) =>
    changes
      .filter((change) => (change.isFinal ?? false) === isFinal)
      .map((change) => (
        <li key={change.name}>
          <ChangeButton change={change} onDone={onDone} label={`${change.name} …`} />
        </li>
      ));
  return (
    <>
      <button type="button" class="opens" popovertarget={id} aria-label={`Change: ${of}`}>
        Change
      </button>
      <div id={id} popover="auto" class="box menu">
        <ul>{itemsOf(false)}</ul>
        <ul>{itemsOf(true)}</ul>
      </div>
    </>
  );
}

export interface Column<Row> {
  /** The last column of a table may hold buttons, and has no title then. */
  readonly title?: string;
  /** The classes of its cells. The style sheet explains them. */
  readonly class?: string;
  /** Marks the cells as row headers for screen readers. */
  readonly isHeader?: true;
  readonly cell: (row: Row) => ComponentChildren;
}

interface TableProps<Row> {
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** The property that uniquely identifies a row. */
  readonly by: keyof Row;
}

export function Table<Row>({ columns, rows, by }: TableProps<Row>) {
  const titleOf = ({ title, class: classes }: Column<Row>) =>
    title ? <th class={classes}>{title}</th> : <td />;
  const cellOf = (row: Row, { class: classes, isHeader, cell, title }: Column<Row>) =>
    isHeader ? (
      <th scope="row" data-title={title}>
        {cell(row)}
      </th>
    ) : (
      <td class={classes} data-title={title}>
        {cell(row)}
      </td>
    );
  return (
    <div class="box table">
      <table>
        <thead>
          <tr>{columns.map(titleOf)}</tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row[by]}>{columns.map((column) => cellOf(row, column))}</tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A name and its value, within a `dl`. */
export function Fact({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

interface ReaderCardProps {
  readonly kind: "Handler" | "Consumer";
  readonly name: string;
  readonly state: string;
  /** The link on the name. */
  readonly href?: string;
  readonly children: ComponentChildren;
}

const stateTones: Readonly<Record<string, string>> = {
  active: "well",
  idle: "",
  removed: "",
  paused: "warning",
};

/** The card of a handler or a consumer, with a badge for its state. */
export function ReaderCard({ kind, name, state, href, children }: ReaderCardProps) {
  return (
    <article class="card stack reader" aria-label={`${kind} ${name}`}>
      <div class="row">
        <h2 class="grow">
          <small class="state">{kind}</small> {href ? <a href={href}>{name}</a> : name}
        </h2>
        <span class={`badge ${stateTones[state] ?? "bad"}`}>{state}</span>
      </div>
      {children}
    </article>
  );
}

/** Shows when a result was fetched, with a button to reload it. Used for queries that don't poll. */
export function Refresh({ of: { at, refetch } }: { readonly of: QueryState<unknown> }) {
  return (
    <div class="row end">
      {at && <span class="state">As of {formatTimeOfDay(at)}</span>}
      <button type="button" onClick={refetch}>
        Refresh
      </button>
    </div>
  );
}

/** Shows an error, if there is one. */
export function ErrorNotice({ of: error }: { readonly of: unknown }) {
  if (error === undefined) return null;
  return (
    <p role="alert" class="notice bad">
      {errorMessage(error)}
    </p>
  );
}

/**
 * Shows a timestamp in milliseconds, relative to now unless children are given. The tooltip has the exact
 * time.
 */
export function Time({ at, children }: { readonly at: number; readonly children?: ComponentChildren }) {
  const date = new Date(at);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {children ?? <Distance to={at} />}
    </time>
  );
}

/** A relative time with its own timer, because the view around it may not re-render for minutes. */
function Distance({ to: at }: { readonly to: number }) {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return Math.abs(at - Date.now()) < 1_000 ? "now" : relativeTime(at);
}

/** Formats a timestamp in milliseconds as a time of day: `08:00:00`. */
export const formatTimeOfDay = (at: number): string => new Date(at).toLocaleTimeString("en-GB");
