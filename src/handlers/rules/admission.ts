/**
 * Decides whether deployed code may take over what a shard has stored about its handlers (decision 49).
 *
 * A handler's name is its identity. Suppose that `booking` is renamed to `seats`. The new handler would find
 * every seat free, and would charge for every old record again. A shard can't tell a rename from a handler
 * that is really new, so that one waits until the old name comes back, or an operator deletes its data.
 */
import type { Declaration } from "./invocation.ts";
import { overlaps } from "./pattern.ts";
import type { Control } from "./state.ts";

/** The controls of the handlers that are no longer in the code. */
export type RemovedHandlers = readonly (readonly [name: string, control: Control])[];

/**
 * Why a handler must not begin with its declared pattern, or null if it may. One that has already run beside
 * the removed handler is not a rename: that is how a projection is replaced.
 */
export function whyNotAdmitted(
  { name, pattern, from }: Declaration,
  admitted: Control["pattern"],
  removed: RemovedHandlers,
): string | null {
  const [old] =
    removed.find(([, other]) => sharesLogs(other.pattern, pattern) && !sharesLogs(other.pattern, admitted)) ??
    [];
  if (old === undefined) return null;
  return (
    `The removed handler ${old} still has data for the logs of ${name}. If you renamed it, bring the old ` +
    `name back. To let ${name} start afresh, delete that data: \`timberline handlers rm ${old}\`.` +
    (from ? "" : ' It then handles all old records again, with their effects, unless it has from: "tail".')
  );
}

export const sharesLogs = (one: Control["pattern"], other: Control["pattern"]): boolean =>
  one !== null && other !== null && overlaps(one, other);

/** Code that was rolled back to before `state` would move past records without applying them. */
export function whyStateless({ name, hasState }: Declaration, control: Control | undefined): string | null {
  if (hasState || !control?.hasState) return null;
  return `The handler ${name} has stored state, but its code has no state option. Deploy that option again.`;
}
