import { useState } from "preact/hooks";
import type { Handler, ReplayOptions } from "../../client/handler.ts";
import type { HandlerError } from "../../client/handler-status.ts";
import { replaySize, SKIP_WARNING } from "../../wording/handlers.ts";
import { useQuery } from "../hooks.ts";
import { CheckField, type ConfirmedAction, ErrorNotice, Field } from "../widgets.tsx";

/** Replays one log or all of them. It can only be confirmed once the dialog shows the number of records. */
export const replayAction = (handler: Handler, log: string | undefined): ConfirmedAction => ({
  name: "Replay",
  says: (
    <>
      The handler {handler.name} gets the records of {log ?? "all its logs"} again, with the same ids.
      {log && " A later number skips records."} Leave the field empty to start from the earliest record.
    </>
  ),
  fields: <ReplayFields handler={handler} log={log} />,
  isFinal: true,
  async run({ from = "", counted, emit }) {
    if (counted !== from) throw new Error("The records are still being counted.");
    await handler.replay({ ...rangeOf(log, from), emit: emit !== undefined });
  },
});

/** The only replay that a handler with state allows. Null if there is nothing to skip. */
export function skipFailureAction(handler: Handler, error: HandlerError | null): ConfirmedAction | null {
  if (error === null || error.skipTo === null) return null;
  const { log, seq, skipTo } = error;
  const records = skipTo === seq + 1 ? `record ${seq}` : `the trimmed records ${seq}–${skipTo - 1}`;
  return {
    name: "Skip",
    says: `The handler ${handler.name} skips ${records} of ${log}. ${SKIP_WARNING}`,
    isFinal: true,
    run: () => handler.replay({ log, from: skipTo }),
  };
}

function rangeOf(log: string | undefined, from: string): ReplayOptions {
  if (from === "") return { log };
  return { log, from: log === undefined ? new Date(from) : Number(from) };
}

function ReplayFields({ handler, log }: { readonly handler: Handler; readonly log: string | undefined }) {
  const [from, setFrom] = useState("");
  const { value, error } = useQuery(
    async (signal) => ({ from, size: await handler.replay({ ...rangeOf(log, from), dryRun: true, signal }) }),
    from,
  );
  const field =
    log === undefined
      ? ({ label: "Since", type: "datetime-local" } as const)
      : ({ label: "From record", type: "number", min: 0 } as const);
  return (
    <>
      <Field {...field} name="from" onInput={({ currentTarget }) => setFrom(currentTarget.value)} />
      <CheckField label="Emit the outputs again" name="emit" type="checkbox" />
      {value && <input type="hidden" name="counted" value={value.from} />}
      <ErrorNotice of={error} />
      {error === undefined && (
        <p role="status" class="notice">
          {value?.from === from ? `This repeats ${replaySize(value.size)}.` : "Counting the records …"}
        </p>
      )}
    </>
  );
}
