/** Passes the errors of handlers to the application. The runner catches them, so no error tracker would. */

import { aFunction, checkedValue } from "../../client/arguments.ts";

/** Where a handler failed. It has nothing of the record's content, or of the state. */
export interface HandlerErrorSource {
  readonly handler: string;
  readonly log: string;
  /** The record's sequence number. For a batch, that of its first record. */
  readonly seq: number;
  /** The number of this attempt, from 1. */
  readonly attempts: number;
}

let current: Parameters<typeof onHandlerError>[0] | undefined;

/**
 * Sets the function that hears of each failed attempt of any handler: a thrown value, a timeout, an invalid
 * record or a failed migration. Call it at the top level of your Worker. A later call replaces the function.
 *
 * The listener shares the runner's connections and subrequests with your handlers, so give its requests a
 * timeout. It must not call a handler. It gets the error as it was thrown, so a message that quotes a record
 * reaches your tracker. A report is lost if the runner is reset first, for example because it runs out of
 * memory, so monitor dead letters too.
 *
 * This API may change before 1.0.
 * @param listener runs in a `TimberlineRunner`, and may be async. No record waits for its promise, and what
 * it throws is only logged
 * @throws TypeError if `listener` is not a function
 * @example
 * onHandlerError((error, { handler, log, seq }) => console.warn({ handler, log, seq, error: `${error}` }));
 */
export function onHandlerError(listener: (error: unknown, source: HandlerErrorSource) => unknown): void {
  checkedValue("the listener", listener, aFunction);
  current = listener;
}

/**
 * Calls the listener of `onHandlerError`. Never rejects, because a broken error tracker must not change what
 * happens to a record.
 */
export async function notifyListener(error: unknown, source: HandlerErrorSource): Promise<void> {
  try {
    await current?.(error, source);
  } catch (thrown) {
    console.error("The listener of onHandlerError failed:", thrown);
  }
}
