import { type ComponentChildren, createContext, type TargetedSubmitEvent } from "preact";
import { useContext, useEffect, useId, useRef, useState } from "preact/hooks";
import { distance } from "../wording/text.ts";
import { messageOf } from "./session.ts";

/** A change that a person confirms in a dialog. */
export interface Change {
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
  readonly run: (fields: FormData) => Promise<unknown>;
}

/** Opens the dialog of a change. */
const Confirm = createContext<(change: Change) => void>(() => undefined);

/**
 * Shows the dialogs of its children. A dialog that is rendered next to its button would get the style of a table cell, and would
 * vanish with the row.
 */
export function DialogHost({ children }: { readonly children: ComponentChildren }) {
  const [change, setChange] = useState<Change | null>(null);
  return (
    <Confirm.Provider value={setChange}>
      {children}
      {change && <Dialog {...change} onClose={() => setChange(null)} />}
    </Confirm.Provider>
  );
}

/** A button that opens the dialog of a change. */
export function ChangeButton({ change }: { readonly change: Change }) {
  const confirm = useContext(Confirm);
  return (
    <button type="button" aria-haspopup="dialog" disabled={change.isDisabled} onClick={() => confirm(change)}>
      {change.name}
    </button>
  );
}

function Dialog({ name, says, fields, isFinal, run, onClose }: Change & { readonly onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isRunning, setRunning] = useState(false);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const close = (): void => dialog.current?.close();
    dialog.current?.showModal();
    addEventListener("hashchange", close);
    return () => removeEventListener("hashchange", close);
  }, []);
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>): Promise<void> => {
    event.preventDefault();
    setRunning(true);
    setError(undefined);
    try {
      await run(new FormData(event.currentTarget));
      dialog.current?.close();
    } catch (failure) {
      setError(failure);
      setRunning(false);
    }
  };
  return (
    <dialog
      ref={dialog}
      aria-label={name}
      onClose={onClose}
      // The dialog stays open while the change runs, so that its outcome is seen.
      onCancel={(event) => isRunning && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2>{name}</h2>
        <p>{says}</p>
        {fields}
        <Failure of={error} />
        <div class="row end">
          <button type="button" disabled={isRunning} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" disabled={isRunning} class={isFinal ? "danger" : "primary"}>
            {isRunning ? "Wait …" : name}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface MenuProps {
  /** What the button says. */
  readonly label: string;
  /** What the menu belongs to, for screen readers. */
  readonly of: string;
  readonly changes: readonly Change[];
}

/** A button with a list of changes. Changes that can't be undone stand apart, at its end. */
export function Menu({ label, of, changes }: MenuProps) {
  const id = useId();
  const confirm = useContext(Confirm);
  if (changes.length === 0) return null;
  const itemsOf = (isFinal: boolean) =>
    changes
      .filter((change) => (change.isFinal ?? false) === isFinal)
      .map((change) => (
        <li key={change.name}>
          <button
            type="button"
            aria-haspopup="dialog"
            class={isFinal ? "danger" : undefined}
            disabled={change.isDisabled}
            // The dialog closes the list.
            onClick={() => confirm(change)}
          >
            {change.name} …
          </button>
        </li>
      ));
  return (
    <>
      <button type="button" class="opens" popovertarget={id} aria-label={`${label}: ${of}`}>
        {label}
      </button>
      <div id={id} popover="auto" class="menu">
        <ul>{itemsOf(false)}</ul>
        <ul>{itemsOf(true)}</ul>
      </div>
    </>
  );
}

/** Says what went wrong; nothing if nothing did. */
export function Failure({ of: error }: { readonly of: unknown }) {
  if (error === undefined) return null;
  return (
    <p role="alert" class="notice bad">
      {messageOf(error)}
    </p>
  );
}

/** A time, ms since the epoch, shown as its distance from now. The tooltip has the exact time. */
export function Time({ at }: { readonly at: number }) {
  const date = new Date(at);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {Math.abs(at - Date.now()) < 1_000 ? "now" : distance(at)}
    </time>
  );
}
