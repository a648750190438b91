/**
 * Tells whether the code that runs now belongs to a handler's function. A flag would not do, because other
 * logs and ordinary requests share the isolate while that function awaits.
 *
 * This needs `AsyncLocalStorage`. A Worker without Node.js compatibility can't import it, so there the
 * function is only recognized up to its first `await`.
 */

/** A handler's job in one log. */
export interface RunningHandler {
  readonly handler: string;
  readonly isOver: boolean;
}

/**
 * Suppose that a function loops until the platform stops it. No `finally` runs, so other requests would count
 * as that function for good. The platform's clock stands still while code runs, so a live one never expires.
 */
const SYNC_RUN_MS_MAX = 1_000;

/** The part of `AsyncLocalStorage` that works without the runtime's help. */
class SyncStorage {
  #store: RunningHandler | undefined;
  #since = 0;

  run(store: RunningHandler, work: () => unknown): unknown {
    this.#since = Date.now();
    this.#store = store;
    try {
      return work();
    } finally {
      this.#store = undefined;
    }
  }

  getStore(): RunningHandler | undefined {
    return Math.abs(Date.now() - this.#since) < SYNC_RUN_MS_MAX ? this.#store : undefined;
  }
}

type ContextStorage = Pick<SyncStorage, "run" | "getStore">;

let storage: ContextStorage | undefined;

/**
 * Runs `work` in an async context that says which handler is running. Use this around a job, and again around
 * each call of the function. A new async context for each record would slow a backlog down, so the inner use
 * only has an effect without `AsyncLocalStorage`.
 */
export function runAsHandler(running: RunningHandler, work: () => unknown): unknown {
  storage ??= newStorage();
  return storage.getStore() === running ? work() : storage.run(running, work);
}

function newStorage(): ContextStorage {
  const hooks = Reflect.get(globalThis, "process")?.getBuiltinModule?.("node:async_hooks");
  return hooks?.AsyncLocalStorage ? new hooks.AsyncLocalStorage() : new SyncStorage();
}

/**
 * Explains why the code that runs now must not call a handler, or returns null if it may.
 *
 * Suppose that a function awaits a call. It holds its log and a runner, and the call may need either. And if
 * the function then fails, its caller is told that nothing has changed, although the inner call applies.
 */
export function whyNotCall(): string | null {
  const running = storage?.getStore();
  if (running === undefined || running.isOver) return null;
  return `The handler ${running.handler} can't make a call: it could wait for itself. Use emit instead.`;
}
