import type { TargetedSubmitEvent } from "preact";
import { useState } from "preact/hooks";
import type { AppendOptions } from "../../client/appending.ts";
import type { RecordInput } from "../../client/codec.ts";
import type { Log } from "../../client/log.ts";
import { useClusterNow } from "../cluster-now.tsx";
import { Failure } from "../widgets.tsx";

/** What became of the last append; null: there was none, or it is not over. */
type Outcome = { readonly seq: number } | { readonly error: unknown } | null;

/** Appends one record. */
export function AppendForm({ log }: { readonly log: Log }) {
  const [outcome, setOutcome] = useState<Outcome>(null);
  const [isRunning, setRunning] = useState(false);
  const waiting = useWaiting();
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>): Promise<void> => {
    event.preventDefault();
    const form = event.currentTarget;
    setOutcome(null);
    setRunning(true);
    try {
      const fields = new FormData(form);
      const { start } = await log.append(recordIn(fields), conditionsIn(fields));
      (form.elements.namedItem("value") as HTMLTextAreaElement).value = "";
      setOutcome({ seq: start });
    } catch (error) {
      setOutcome({ error });
    } finally {
      setRunning(false);
    }
  };
  return (
    <form class="card append" onSubmit={submit} aria-labelledby="append">
      <div class="row">
        <h2 id="append" class="grow">
          Append a record
        </h2>
        <label class="check">
          <input type="radio" name="form" value="json" defaultChecked /> JSON
        </label>
        <label class="check">
          <input type="radio" name="form" value="text" /> Text
        </label>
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
            Headers, one on each line
            <textarea name="headers" rows={2} spellcheck={false} placeholder="name: value" />
          </label>
          <label>
            Only if the next number is
            <input name="expected" inputMode="numeric" pattern="[0-9]+" />
          </label>
          <label>
            Fencing token
            <input name="fencing" autocomplete="off" />
          </label>
          <label class="check wide">
            <input name="close" type="checkbox" /> Close the log with this record. That can't be undone.
          </label>
        </div>
      </details>
      {outcome !== null && "error" in outcome && <Failure of={outcome.error} />}
      <div class="row">
        <button type="submit" class="primary" disabled={isRunning}>
          Append
        </button>
        <span role="status" class="soft">
          {isRunning && waiting}
          {outcome !== null && "seq" in outcome && `It is record ${outcome.seq.toLocaleString("en")}.`}
        </span>
      </div>
    </form>
  );
}

/** What an append waits for, as far as the page knows. The client retries the append for a minute. */
function useWaiting(): string {
  const { silentSince, isLeaderless } = useClusterNow();
  if (silentSince !== null) return "Not confirmed yet: the API does not answer. The page tries again.";
  if (isLeaderless) return "Not confirmed yet: the cluster has no leader. The page tries again.";
  return "Waiting until a majority of the nodes has it …";
}

/** Throws if the value is not JSON, or a line is not a header. */
function recordIn(fields: FormData): RecordInput {
  const value = String(fields.get("value"));
  const headers = headersIn(String(fields.get("headers")));
  return fields.get("form") === "json" ? { json: jsonIn(value), headers } : { data: value, headers };
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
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
function conditionsIn(fields: FormData): AppendOptions {
  const [expected, fencing] = [String(fields.get("expected")), String(fields.get("fencing"))];
  return {
    ...(expected === "" ? {} : { expectedSeq: Number(expected) }),
    ...(fencing === "" ? {} : { fencingToken: fencing }),
    ...(fields.has("close") ? { close: true } : {}),
  };
}
