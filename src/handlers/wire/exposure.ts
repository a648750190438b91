// What a token may see of a handler's state (decision 66). The Worker and the nodes share this rule.

import { allows, type Grant } from "../../protocol/auth/grant.ts";

/** The top-level fields of a state that a reader gets. */
export type VisibleFields = "all" | readonly string[];

/** Whether a token may list each handler's states, results, errors and dead letters. */
export const mayInspectHandlers = (grant: Grant): boolean => allows(grant, "read", "");

/** Returns null if the token may not read the state at all. `exposed` is the handler's `expose.state`. */
export function visibleFields(
  grant: Grant,
  log: string,
  exposed: readonly string[] | null,
): VisibleFields | null {
  if (mayInspectHandlers(grant)) return "all";
  return allows(grant, "state", log) ? exposed : null;
}

export function visibleState(state: object, fields: VisibleFields): object {
  if (fields === "all") return state;
  return Object.fromEntries(Object.entries(state).filter(([field]) => fields.includes(field)));
}
