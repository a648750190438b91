// Calls a handler, exactly once. Every attempt has the same id, so asking again never applies a record twice.

import { type AppendOptions, randomId } from "./appending.ts";
import { aBoolean, aDuration, anId, aSignal, checkedOptions } from "./arguments.ts";
import { encodeRecord, type RecordInput } from "./codec.ts";
import type { Connection } from "./connection.ts";
import { isProblem, OutcomeUnknownError } from "./errors.ts";
import type { BufferedResponse } from "./failure.ts";
import { type Duration, type Signalled, toMs } from "./options.ts";

/** The options of a call. Aborting `signal` ends the wait, but the handler may still get the record. */
export interface CallOptions extends Signalled, Pick<AppendOptions, "create"> {
  /**
   * An idempotency key, in visible ASCII without commas. A repeat with the same record gets the first
   * result for at least a day, and is not applied again. Another record or handler gets `batch-mismatch`.
   * All callers of a log share its ids.
   * @default a random id
   */
  readonly id?: string | undefined;
  /** For how long to keep asking. A request that is in flight by then may take longer. @default "1m" */
  readonly timeout?: Duration | undefined;
}

/** A handler's state in one log. */
export interface StateAtPosition<State = unknown> {
  /** The state, migrated to the version of the deployed code. */
  readonly state: State;
  /** The state reflects the records before this sequence number. It is 0 if there is no such log. */
  readonly position: number;
}

/**
 * What `handle` and `handleBatch` return. Its methods take a log's name, or the parameters of the handler's
 * family of logs. For a handler of one log, `{}` will do. They need no token.
 */
export interface DeclaredHandler<
  In = unknown,
  State = unknown,
  Result = unknown,
  Param extends string = string,
> {
  /** The name under which the handler is declared. */
  readonly name: string;
  /**
   * Appends a record, and returns the function's result once it is committed. It throws the errors of
   * `Handler.call`, and a `TypeError` if the function calls the log that it is handling.
   * @example const { paid } = await ledger.call({ id: "anna" }, { json: { amount: -80 } }, { id: "pay-7" });
   */
  call(
    log: string | Readonly<Record<Param, string | number>>,
    record: RecordInput<In>,
    options?: CallOptions,
  ): Promise<Result>;
  /**
   * Returns a log's state, like `Handler.state`.
   * @example const { state, position } = await ledger.state({ id: "anna" });
   */
  state(
    log: string | Readonly<Record<Param, string | number>>,
    options?: Signalled,
  ): Promise<StateAtPosition<State>>;
}

/** The types of a `DeclaredHandler`. Any other type makes them `unknown`. */
export type TypesOf<Declared> =
  Declared extends DeclaredHandler<infer In, infer State, infer Result, infer _Param>
    ? { record: In; state: State; result: Result }
    : { record: unknown; state: unknown; result: unknown };

/** How long one request waits for the result, in milliseconds. */
const WAIT_MS = 10_000;

const callRules = { id: anId, create: aBoolean, timeout: aDuration, signal: aSignal };

export async function sendCall(
  connection: Connection,
  path: string,
  record: RecordInput,
  options: CallOptions,
): Promise<unknown> {
  const { id = randomId(), timeout = "1m", signal } = checkedOptions(options, callRules);
  const { create = connection.options.createsLogs } = options;
  const history = { isUncertain: false };
  const headers = { "Content-Type": "application/json", "Idempotency-Key": JSON.stringify(id) };
  const body = encodeRecord(undefined, record);
  const call = { method: "POST", path, headers, body, signal, history, isRepeatable: true };
  let leftMs = toMs(timeout);
  const deadline = performance.now() + leftMs;
  for (;;) {
    const query = { wait: Math.ceil(Math.min(leftMs, WAIT_MS)), create };
    const retryForMs = Math.min(leftMs, connection.options.retryForMs ?? leftMs);
    try {
      return await connection.request({ ...call, query, retryForMs }, resultIn);
    } catch (error) {
      if (!isProblem(error, "call-pending", "result-gone", "outcome-unknown")) throw error;
      // The record may be stored, so a later refusal must not suggest that nothing happened.
      history.isUncertain = true;
      const cause = error instanceof OutcomeUnknownError ? error.cause : error;
      leftMs = Math.min(leftMs - query.wait, deadline - performance.now());
      if (leftMs > 0 && isProblem(cause, "call-pending")) continue;
      const detail = isProblem(cause, "call-pending", "result-gone")
        ? cause.problem.detail
        : `This may have happened, or may still happen. To find out, repeat the call with the id ${id}.`;
      throw new OutcomeUnknownError(cause, { id, detail });
    }
  }
}

function resultIn({ text }: BufferedResponse): unknown {
  const { seq, result } = JSON.parse(text);
  // A wrong URL may lead to another server, which responds with some JSON but has stored nothing.
  if (!Number.isSafeInteger(seq)) throw new TypeError("The response is not the result of a call.");
  return result;
}
