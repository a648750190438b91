import { useState } from "preact/hooks";
import type { AppendOptions } from "../../client/appending.ts";
import type { RecordInput } from "../../client/codec.ts";
import type { Log } from "../../client/log.ts";
import { useClusterState } from "../cluster-state.tsx";
import { useSession } from "../session.ts";
import { CheckField, ErrorNotice, Field, type FormValues, useSubmit } from "../widgets.tsx";

export function AppendForm({ log }: { readonly log: Log }) {
  const [outcome, setOutcome] = useState("");
  const waiting = useWaiting();
  const { onSubmit, isRunning, error } = useSubmit(async (fields, form) => {
    setOutcome("");
    const { start } = await log.append(recordIn(fields), conditionsIn(fields));
    (form.elements.namedItem("value") as HTMLTextAreaElement).value = "";
    setOutcome(`Appended as record ${start.toLocaleString("en")}.`);
  });
  return (
    <form class="card stack append" onSubmit={onSubmit} aria-labelledby="append">
      <div class="row">
        <h2 id="append" class="grow">
          Append a record
        </h2>
        <CheckField label="JSON" type="radio" name="form" value="json" defaultChecked />
        <CheckField label="Text" type="radio" name="form" value="text" />
      </div>
      <textarea
        name="value"
        aria-label="Value"
        rows={3}
        spellcheck={false}
        placeholder='{"event": "sunrise"}'
      />
      <details>
        <summary>Headers and conditions</summary>
        <div class="fields">
          <label class="wide">
            Headers, one per line
            <textarea name="headers" rows={2} spellcheck={false} placeholder="name: value" />
          </label>
          <Field label="Only if the next number is" name="expected" inputMode="numeric" pattern="[0-9]+" />
          <Field label="Fencing token" name="fencing" />
          <CheckField
            label="Close the log with this record. This can't be undone."
            type="checkbox"
            name="close"
          />
        </div>
      </details>
      <ErrorNotice of={error} />
      <div class="row">
        <button type="submit" class="primary" disabled={isRunning}>
          Append
        </button>
        <span role="status" class="soft">
          {isRunning ? waiting : outcome}
        </span>
      </div>
    </form>
  );
}

/** What an append waits for, as far as the dashboard knows. The client retries the append for a minute. */
function useWaiting(): string {
  const { offlineSince } = useSession();
  const { isLeaderless } = useClusterState();
  if (offlineSince !== null) return "Not confirmed yet: the API does not answer. Retrying …";
  if (isLeaderless) return "Not confirmed yet: the cluster has no leader. Retrying …";
  return "Waiting for a majority of the nodes …";
}

/** Throws if the value is not JSON, or a line is not a header. */
function recordIn({ form, value = "", headers = "" }: FormValues): RecordInput {
  return {
    headers: headersIn(headers),
    ...(form === "json" ? { jsonText: checkedJson(value) } : { data: value }),
  };
}

/** Returns the text itself, because parsing and serializing it again would round very large numbers. */
function checkedJson(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch (error) {
    throw new Error(`This is not JSON. ${error instanceof Error ? error.message : ""}`);
  }
}

function headersIn(text: string): Readonly<Record<string, string>> {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  return Object.fromEntries(
    lines.map((line) => {
      const colon = line.indexOf(":");
      if (colon < 1) throw new Error(`“${line}” is not a header: write name: value.`);
      return [line.slice(0, colon).trim(), line.slice(colon + 1).trim()];
    }),
  );
}

/** An empty field sets no condition. */
function conditionsIn({ expected, fencing, close }: FormValues): AppendOptions {
  return {
    ...(expected && { expectedSeq: Number(expected) }),
    ...(fencing && { fencingToken: fencing }),
    ...(close && { close: true }),
  };
}
