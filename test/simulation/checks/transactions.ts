import { continuesTransaction } from "../../../src/log/entry-codec.ts";
import type { Entry } from "../../../src/raft/types.ts";
import { require } from "./finding.ts";

/**
 * Checks two neighbours among the committed entries. If a transaction had lost its end, the no-op of a later
 * term would follow a marked entry.
 */
export function requireSuccessor(before: Entry | undefined, { index, term, kind }: Entry): void {
  if (before === undefined || !continuesTransaction(before)) return;
  require(kind === "command" && term === before.term, "all or none", () =>
    `a transaction of term ${before.term} continues with entry ${index}, a ${kind} of term ${term}`);
}

/** Checks a message or an atomic write. This reports a cut transaction even if no election follows. */
export function requireWhole(entries: readonly Entry[], what: string): void {
  const last = entries.at(-1);
  require(last === undefined || !continuesTransaction(last), "whole transactions", () =>
    `${what} ends inside a transaction, at entry ${last?.index}`);
}
