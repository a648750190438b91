/**
 * Decides whether deployed code may take over what a shard has stored about its handlers (decision 49).
 *
 * A handler's name is its identity. Suppose that `booking` is renamed to `seats`. The new handler would find
 * every seat free, and would charge for every old record again. A shard can't tell a rename from a handler
 * that is really new, so that one waits until the old name comes back, or an operator deletes its data. The
 * same holds if `booking` stays, and only leaves some of its logs to `seats` (decision 63).
 */
import type { Declaration } from "./invocation.ts";
import { somePathMatches } from "./pattern.ts";
import { handlesLog } from "./plan.ts";
import type { HandlerControl } from "./state.ts";

type Patterns = Pick<HandlerControl, "pattern" | "formerPatterns">;

/** A handler with a control. `declared` is undefined if it is no longer in the code. */
export interface KnownHandler {
  readonly name: string;
  readonly control: Patterns;
  readonly declared: Declaration | undefined;
}

/** The patterns of all logs in which a handler may have data. */
export const storedPatterns = ({ pattern, formerPatterns }: Patterns): readonly string[] =>
  pattern === null ? formerPatterns : [...formerPatterns, pattern];

export const mayHaveData = (control: Patterns, log: string): boolean =>
  storedPatterns(control).some((pattern) => handlesLog({ pattern }, log));

/** The stored patterns that match logs which `declared` does not. */
export const uncoveredPatterns = (control: Patterns, declared: string | null): readonly string[] =>
  storedPatterns(control).filter(
    (one) => declared === null || (one !== declared && somePathMatches([one], [declared])),
  );

/** Whether a pattern has logs that another handler has left, apart from those in `known`. */
export function takesOverLogs(pattern: string, known: readonly string[], other: KnownHandler): boolean {
  const outside = other.declared ? [...known, other.declared.pattern] : known;
  return storedPatterns(other.control).some(
    (one) => !outside.includes(one) && somePathMatches([pattern, one], outside),
  );
}

/** The command that deletes the data which a handler's code does not cover. */
export const removalCommand = ({ name, declared }: KnownHandler): string =>
  `\`timberline handlers rm ${name}${declared ? " --uncovered" : ""}\``;

/**
 * Why a handler must not begin with its declared pattern, or null if it may. Logs in which it has already run
 * beside the other handler don't count: that is how a projection is replaced.
 */
export function whyNotAdmitted(
  { name, pattern, from }: Declaration,
  all: readonly KnownHandler[],
): string | null {
  const known = all.flatMap((one) => (one.name === name ? storedPatterns(one.control) : []));
  const old = all.find((other) => takesOverLogs(pattern, known, other));
  if (old === undefined) return null;

  const cause = old.declared
    ? `The handler ${old.name} still has data for logs that it has left to ${name}. Give them back to it.`
    : `The removed handler ${old.name} still has data for the logs of ${name}. If you renamed it, bring ` +
      "the old name back.";
  const repeats =
    " It then handles all old records again with their effects, even failed calls, " +
    'unless it has from: "tail".';
  const remedy = `To let ${name} start afresh, delete that data: ${removalCommand(old)}.`;
  return `${cause} ${remedy}${from ? "" : repeats}`;
}

/**
 * Says why code without `state` must not run a handler that has states, or returns null. Code that was rolled
 * back to before `state` would move past records without applying them.
 */
export function whyStateless(
  { name, hasState }: Declaration,
  control: HandlerControl | undefined,
): string | null {
  if (hasState || !control?.hasState) return null;
  return `The handler ${name} has stored state, but its code has no state option. Deploy that option again.`;
}
