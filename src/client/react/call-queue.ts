// Keeps the calls of `useHandler` in order. A page calls on each key, and does not await the results.
//
// Invariant: a call is only sent once each earlier one is stored or refused. The log recognizes a late copy
// of a stored call by its id, and the handler gets the records in the log's order.

import { startPlainTimer } from "../../isolate/timers.ts";
import { type CallOptions, callQueue, type PreparedCall, type QueuedCallOptions } from "../calls.ts";
import type { Connection } from "../connection.ts";
import { isProblem, isRefusal, OutcomeUnknownError, TimberlineError } from "../errors.ts";
import { isConclusive } from "../failure.ts";
import { unlessAborted } from "../pause.ts";

/** Makes a call wait for the earlier ones with this option, to the same handler and log. */
export const inOrder = (options?: CallOptions): QueuedCallOptions => ({ ...options, [callQueue]: enqueue });

/** Each user's queues, by path. They outlive components, so one that mounts again overtakes nothing. */
const queuesOf = new WeakMap<Connection, Map<string, CallQueue>>();

async function enqueue(call: PreparedCall, timeoutMs: number, signal?: AbortSignal): Promise<unknown> {
  const queues = queuesOf.get(call.connection) ?? new Map<string, CallQueue>();
  const queue = queues.get(call.path) ?? new CallQueue(() => queues.delete(call.path));
  queuesOf.set(call.connection, queues.set(call.path, queue));
  return queue.add(call, performance.now() + timeoutMs, signal);
}

/**
 * For how long a call may be repeated. Suppose that a payment's answer is lost, and the tab then sleeps for a
 * week. The log may have forgotten that id, and would apply it again. No late copy is on its way by then.
 */
const REPEATABLE_MS = 86_400_000;

class CallQueue {
  readonly #onEmpty: () => void;
  /** Resolves when all calls so far have returned or thrown. */
  #tail: Promise<void> = Promise.resolve();
  /** A call that has thrown, but may still reach the log. */
  #inDoubt: PreparedCall | null = null;
  /** When the newest call was first sent. Unlike `performance.now`, the wall clock counts a sleep. */
  #sentAt = 0;

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty;
  }

  add(call: PreparedCall, deadline: number, signal?: AbortSignal): Promise<unknown> {
    const result = awaitTurn(this.#tail, deadline, signal).then(async () => {
      await this.#resolveDoubt(deadline, signal);
      this.#sentAt = Date.now();
      return this.#send(call, deadline, signal);
    });
    const tail = Promise.allSettled([this.#tail, result]).then(() => {
      if (this.#tail === tail && this.#inDoubt === null) this.#onEmpty();
    });
    this.#tail = tail;
    return result;
  }

  /**
   * Suppose that "hell" times out while its request is stuck in a proxy. If "hello" were sent now, "hell"
   * could still arrive after it. Nothing can recall that request, so "hell" is repeated first.
   */
  async #resolveDoubt(deadline: number, signal?: AbortSignal): Promise<void> {
    if (Date.now() - this.#sentAt > REPEATABLE_MS) return;
    try {
      if (this.#inDoubt !== null) await this.#send(this.#inDoubt, deadline, signal);
    } catch (error) {
      signal?.throwIfAborted();
      const cause = causeOf(error);
      if (this.#inDoubt !== null) throw isRefusal(cause) ? cause : notSent(cause);
    }
  }

  async #send(call: PreparedCall, deadline: number, signal?: AbortSignal): Promise<unknown> {
    this.#inDoubt = null;
    try {
      return await call.send(msUntil(deadline), signal);
    } catch (error) {
      if (call.history.isUncertain && !endsDoubt(causeOf(error))) this.#inDoubt = call;
      throw error;
    }
  }
}

async function awaitTurn(turn: Promise<void>, deadline: number, signal?: AbortSignal): Promise<void> {
  let cancelTimer: (() => void) | undefined;
  const late = new Promise<never>((_, reject) => {
    cancelTimer = startPlainTimer(msUntil(deadline), () => reject(notSent()));
  });
  await unlessAborted(Promise.race([turn, late]), signal).finally(() => cancelTimer?.());
}

/**
 * Whether the call is stored, or its late copy would be refused too. That could change with a deployment or a
 * new log. But to wait for it would let one invalid call hold up all others for good.
 */
function endsDoubt(cause: unknown): boolean {
  if (isConclusive(cause) || isProblem(cause, "call-pending", "result-gone")) return true;
  return isRefusal(cause) && !isProblem(cause, ...passingRefusals);
}

/**
 * Refusals that may be temporary: a delayed copy of the call could have another token, or find room. While
 * they last, the next call would be refused too.
 */
const passingRefusals = [
  "unauthorized",
  "overtaken",
  "quota-exceeded",
  "handler-behind",
  "handler-blocked",
  "log-incomplete",
] as const;

const causeOf = (error: unknown): unknown => (error instanceof OutcomeUnknownError ? error.cause : error);

const msUntil = (deadline: number): number => Math.max(0, deadline - performance.now());

function notSent(cause?: unknown): TimberlineError {
  const detail = "An earlier call to this log has no answer yet, so this one was not sent.";
  return new TimberlineError({ kind: "unreachable", status: 0, detail }, cause);
}
