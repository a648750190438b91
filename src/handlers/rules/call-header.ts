/**
 * The header that makes a record a call (decisions 44 and 66). Its value is the handler's name, and then a
 * space and the caller, if there is one. Appends drop this header and `emit` refuses it, so whoever can't
 * forge a call can't forge a caller either.
 */

import { CALL_HEADER } from "../../log/limits.ts";
import type { RecordHeaders } from "../../log/records.ts";

export interface CallParties {
  readonly handler: string;
  readonly caller: string | null;
}

export function callHeader({ handler, caller }: CallParties): RecordHeaders[number] {
  return [CALL_HEADER, caller === null ? handler : `${handler} ${caller}`];
}

/** Returns null if the record is not a call. */
export function callIn(headers: RecordHeaders): CallParties | null {
  const value = headers.find(([name]) => name === CALL_HEADER)?.[1];
  if (value === undefined) return null;
  const space = value.indexOf(" ");
  if (space === -1) return { handler: value, caller: null };
  return { handler: value.slice(0, space), caller: value.slice(space + 1) };
}
