/**
 * A bank, as in Jepsen's bank test. Each account is a log, and one handler keeps its balance. The state also
 * lists every command that it has applied, so that `checker.ts` can tell their order from the final states.
 */
import type { HandlerContext, HandlerRecord } from "../../../src/handlers/runner/definition.ts";
import { NonRetryableError } from "../../../src/handlers/runner/errors.ts";

/**
 * Only the handler sends a `credit` or a `release`. Those have the id of their transfer or hold. A
 * `correction` is no record: an operator adds it by setting the state.
 */
export type Command = {
  readonly id: string;
  readonly amount: number;
  /** Until this time, the handler fails after doing its work. A later retry would therefore succeed. */
  readonly failsUntil?: number;
} & (
  | { readonly kind: "deposit" | "withdrawal" | "credit" | "release" | "correction" }
  /** `to` is the log of an account. Unless `delayMs` is 0, the credit is a timer. */
  | { readonly kind: "transfer"; readonly to: string; readonly delayMs: number }
  | { readonly kind: "hold"; readonly delayMs: number }
);

export interface Account {
  /** The first command deletes this field. If it came back, the account would lose its money. */
  isNew?: true;
  balance: number;
  /** A state has room for about 3,000 lines with short ids. */
  statement: [kind: Command["kind"], id: string, timestamp: number][];
}

export interface Receipt {
  readonly isAccepted: boolean;
  readonly balance: number;
  /** Differs in each run of the function, so two equal receipts come from the same run. */
  readonly nonce: number;
}

const state: Account = { isNew: true, balance: 0, statement: [] };

/** The handler's options, except for `logs`. An outage must never cause a dead letter. */
export const bankOptions = { state, allowLoops: true, maxRetries: Number.POSITIVE_INFINITY };

/** The handler's function. It is not idempotent, so a command that is applied twice shows. */
export function applyCommand(
  { json, timestamp }: HandlerRecord,
  { state, emit, log }: HandlerContext<unknown, string, Account>,
): Receipt {
  const command = json as Command;
  const { kind, id, amount, failsUntil = 0 } = command;
  if (state.isNew) state.balance = 0;
  delete state.isNew;
  const change = kind === "deposit" || kind === "credit" || kind === "release" ? amount : -amount;
  const isAccepted = state.balance + change >= 0;
  state.statement.push([kind, id, timestamp]);
  if (isAccepted) state.balance += change;
  if (isAccepted && kind === "hold")
    emit(log, { json: { kind: "release", id, amount } }, { at: timestamp + command.delayMs });
  if (isAccepted && kind === "transfer") {
    const { to, delayMs: delay } = command;
    emit(to, { json: { kind: "credit", id, amount } }, delay > 0 ? { delay } : undefined);
  }
  if (Date.now() < failsUntil) throw new NonRetryableError("The command looks like fraud.");
  return { isAccepted, balance: state.balance, nonce: Math.random() };
}
