import type { LogRecord } from "../../client/codec.ts";
import { type CallParties, callIn } from "../../handlers/rules/call-header.ts";
import { sanitizeText } from "../../wording/text.ts";

type WithHeaders = Pick<LogRecord, "headers">;

/** Null if the record is not a call. */
export const partiesOf = ({ headers }: WithHeaders): CallParties | null => callIn(Object.entries(headers));

/**
 * Who made a call, in one line. Users may choose their own names, so a name must not turn around or cover
 * the text beside it.
 */
export function CallerName({ of, label }: { readonly of: WithHeaders; readonly label: string }) {
  const caller = partiesOf(of)?.caller;
  if (!caller) return null;
  return (
    <span class="caller" title={sanitizeText(caller)}>
      {label} <bdi>{sanitizeText(caller)}</bdi>
    </span>
  );
}
